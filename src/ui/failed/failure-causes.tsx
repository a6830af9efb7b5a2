import { ChevronRight, CircleX } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import type { FailureCause, FailureCausesResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { ProblemAlert } from '../components/alert.tsx';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { pluralize } from '../components/numbers.ts';
import { PageHeader } from '../components/page-header.tsx';
import { getPagePosition, Pagination } from '../components/pagination.tsx';
import { Panel } from '../components/panel.tsx';
import { EmptyState, Skeleton } from '../components/placeholders.tsx';
import { formatStartTime } from '../components/relative-time.ts';
import { Timestamp, useNow } from '../components/timestamp.tsx';
import { LiveBadge } from '../live/live-badge.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { type FailureFilter, failuresUrl, type PageCursors, paginatedUrl, targetUrl } from '../route.ts';
import { describeFailureCause, formatCauseId, formatCauseTotals, sortByFirstFailure } from '../runs/causes.ts';
import { FailureActions } from '../runs/failure-actions.tsx';
import { FailureFilters } from './failure-filters.tsx';
import { FailureGroups } from './failure-groups.tsx';
import { FailureTabs } from './failure-tabs.tsx';
import { resolveRangeStart } from './time-ranges.ts';

const PAGE_SIZE = 50;
/** The list is also polled, because the live event stream may disconnect. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;
const RELOAD_THROTTLE_MS = 3_000;

interface FailureCausesProps {
  readonly page: PageContext;
  readonly filter: FailureFilter;
  readonly cursors: PageCursors;
}

/** Lists the causes of permanently failed runs: one row per cause, which expands to show its tasks. */
export function FailureCauses({ page, filter, cursors }: FailureCausesProps) {
  const { client, events } = page;
  const nowMs = useNow();
  const { open: _, ...search } = filter;
  const { name, tag, target, to } = filter;
  const apiFilter = omitEmpty({ name, tag, target, to, from: resolveRangeStart(filter, nowMs) });
  const position = getPagePosition(failuresUrl(search), cursors);
  const query = { ...apiFilter, limit: PAGE_SIZE, cursor: position.cursor };
  const { value, problem, current, reload } = useFetch<FailureCausesResponse>(
    client,
    scopePath(useSelectedNamespace(), 'v1/dead-letters/causes'),
    query,
    FALLBACK_POLL_INTERVAL_MS,
  );
  useReloadOnEvent(
    events,
    ({ kind }) => kind === 'ExecutionFailed' || kind === 'ExecutionRevived',
    reload,
    RELOAD_THROTTLE_MS,
  );
  const isFiltered = failuresUrl(search) !== '#/failed';
  const mayRetry = value !== null && value.items.length > 0;
  return (
    <>
      <PageHeader title="Failures" status={<LiveBadge events={events} />}>
        {mayRetry ? <FailureActions client={client} filter={apiFilter} description={null} onDone={reload} /> : null}
      </PageHeader>
      <FailureTabs current="failed" />
      <FailureFilters filter={filter} />
      <ProblemAlert problem={problem} />
      {value === null ? (
        problem === null && <Skeleton lines={6} />
      ) : (
        <Panel title="Dead letters by cause" icon={CircleX} note={formatCauseTotals(value)}>
          <div aria-busy={!current}>
            {value.items.length === 0 ? (
              <NoFailures isFiltered={isFiltered} hasMore={value.next_cursor !== null} />
            ) : (
              <Causes
                page={page}
                causes={value.items}
                filter={filter}
                cursors={cursors}
                apiFilter={apiFilter}
                onRetry={reload}
              />
            )}
          </div>
        </Panel>
      )}
      <Pagination position={position} next={value?.next_cursor ?? null} busy={!current} />
    </>
  );
}

const omitEmpty = (filter: Readonly<Record<string, string>>): Readonly<Record<string, string>> =>
  Object.fromEntries(Object.entries(filter).filter(([, value]) => value !== ''));

function NoFailures({ isFiltered, hasMore }: { readonly isFiltered: boolean; readonly hasMore: boolean }) {
  const title = hasMore
    ? 'No match among the newest failures'
    : isFiltered
      ? 'No matching failures'
      : 'No dead letters';
  return (
    <EmptyState title={title}>
      <p>
        Runs that have failed their last attempt appear here, with the target’s response. By default they are retained
        for 30 days, up to 1,000 for each task.
      </p>
      {isFiltered ? (
        <a class="button" href="#/failed">
          Show all failures
        </a>
      ) : null}
    </EmptyState>
  );
}

/** The value of `open` when the user has collapsed the row. An empty value would expand a lone row automatically. */
const ALL_COLLAPSED = 'none';

interface CausesProps extends FailureCausesProps {
  readonly causes: readonly FailureCause[];
  readonly apiFilter: Readonly<Record<string, string>>;
  readonly onRetry: () => void;
}

function Causes({ page, causes, filter, cursors, apiFilter, onRetry }: CausesProps) {
  const [open, setOpen] = useState(filter.open);
  useEffect(() => setOpen(filter.open), [filter.open]);
  const [only] = causes.length === 1 ? causes : [];
  const shown = open === '' && only !== undefined ? formatCauseId(only) : open;
  const toggle = (id: string): void => {
    const next = shown === id ? ALL_COLLAPSED : id;
    setOpen(next);
    // Stores the expanded row in the URL, so that back navigation restores it. A real navigation would scroll to the
    // top.
    history.replaceState(history.state, '', paginatedUrl(failuresUrl({ ...filter, open: next }), cursors));
  };
  return (
    <ul class="causes" aria-label="Failures">
      {sortByFirstFailure(causes).map((cause) => (
        <Cause
          key={formatCauseId(cause)}
          page={page}
          cause={cause}
          isOpen={shown === formatCauseId(cause)}
          toggle={() => toggle(formatCauseId(cause))}
          apiFilter={{
            ...apiFilter,
            origin: cause.target,
            reason: cause.reason,
            job: cause.job ?? '-',
            error_type: cause.error_type ?? '-',
          }}
          onRetry={onRetry}
        />
      ))}
    </ul>
  );
}

interface CauseProps extends Pick<CausesProps, 'page' | 'apiFilter' | 'onRetry'> {
  readonly cause: FailureCause;
  readonly isOpen: boolean;
  readonly toggle: () => void;
}

function Cause({ page, cause, isOpen, toggle, apiFilter, onRetry }: CauseProps) {
  const description = describeFailureCause(cause);
  const { runs, tasks, first_at, last_at } = cause;
  return (
    <li class="cause">
      <div class="cause-head">
        <button type="button" class="cause-name" aria-expanded={isOpen} onClick={toggle}>
          <ChevronRight size={14} aria-hidden="true" />
          <strong>{description}</strong>
          <span class="number">
            {pluralize(tasks, 'task', 'tasks')}, {pluralize(runs, 'run', 'runs')}
          </span>
          <span class="quiet">
            since <Timestamp at={first_at} format={formatStartTime} />, latest <Timestamp at={last_at} />
          </span>
        </button>
        <a class="button button-plain" href={targetUrl(cause.target)} aria-label={`Target: ${description}`}>
          Target
        </a>
        <FailureActions client={page.client} filter={apiFilter} description={description} onDone={onRetry} />
      </div>
      {isOpen ? <FailureGroups page={page} filter={apiFilter} tasks={tasks} /> : null}
    </li>
  );
}
