import { ChevronRight, CircleX } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import type { FailureCause, FailureCausesResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Fetched } from '../components/fetched.tsx';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { pluralize } from '../components/numbers.ts';
import { getPagePosition, Pagination } from '../components/pagination.tsx';
import { Panel } from '../components/panel.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { formatStartTime } from '../components/relative-time.ts';
import { Timestamp } from '../components/timestamp.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import { failuresUrl, paginatedUrl } from '../route.ts';
import { describeFailureCause, formatCauseId, sortByFirstFailure } from './causes.ts';
import { FailureActions } from './failure-actions.tsx';
import { ExampleMessage, FailureGroups } from './failure-groups.tsx';
import type { RunListProps } from './run-list.tsx';
import { toSharedQuery } from './run-query.ts';
import { UnknownRuns } from './unknown-runs.tsx';

const PAGE_SIZE = 50;
/** The list is also polled, because the live event stream may disconnect. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;
const RELOAD_THROTTLE_MS = 3_000;

/** Lists the causes of permanently failed runs: one row per cause, which expands to show its tasks. */
export function FailureList(props: RunListProps) {
  const { page, filter, cursors } = props;
  const apiFilter = toSharedQuery(filter, Date.now());
  const position = getPagePosition(failuresUrl({ ...filter, open: '' }), cursors);
  const query = { ...apiFilter, limit: PAGE_SIZE, cursor: position.cursor };
  const path = scopePath(useSelectedNamespace(), 'v1/dead-letters/causes');
  const fetched = useFetch<FailureCausesResponse>(page.client, path, query, FALLBACK_POLL_INTERVAL_MS);
  const { value, current, reload } = fetched;
  useReloadOnEvent(
    page.events,
    ({ kind }) => kind === 'ExecutionFailed' || kind === 'ExecutionRevived',
    reload,
    RELOAD_THROTTLE_MS,
  );
  const next = value?.next_cursor ?? null;
  const isFiltered = Object.keys(apiFilter).length > 0;
  const emptyTitle = next !== null ? 'No match on this page' : isFiltered ? 'No matching failures' : 'No failures';
  const actions = <FailureActions client={page.client} filter={apiFilter} description={null} onDone={reload} />;
  return (
    <>
      <UnknownRuns page={page} filter={filter} />
      <Panel title="Failures by cause" icon={CircleX} actions={value?.items.length ? actions : undefined}>
        <div aria-busy={!current}>
          <Fetched
            state={fetched}
            empty={({ items }) =>
              items.length === 0 && (
                <EmptyState title={emptyTitle}>
                  <p>
                    Runs that have failed their last attempt stay here until they are retried, discarded or too old.
                  </p>
                </EmptyState>
              )
            }
          >
            {({ items }) => <Causes {...props} causes={items} apiFilter={apiFilter} onDone={reload} />}
          </Fetched>
        </div>
      </Panel>
      <Pagination position={position} next={next} busy={!current} />
    </>
  );
}

/** The value of `open` when the user has collapsed the row. An empty value would expand a lone row automatically. */
const ALL_COLLAPSED = 'none';

interface CausesProps extends RunListProps {
  readonly causes: readonly FailureCause[];
  readonly apiFilter: Readonly<Record<string, string>>;
  readonly onDone: () => void;
}

function Causes({ page, causes, filter, cursors, apiFilter, onDone }: CausesProps) {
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
    <ul aria-label="Failures">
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
          onDone={onDone}
        />
      ))}
    </ul>
  );
}

interface CauseProps extends Pick<CausesProps, 'page' | 'apiFilter' | 'onDone'> {
  readonly cause: FailureCause;
  readonly isOpen: boolean;
  readonly toggle: () => void;
}

function Cause({ page, cause, isOpen, toggle, apiFilter, onDone }: CauseProps) {
  const description = describeFailureCause(cause);
  const { runs, tasks, first_at, last_at } = cause;
  return (
    <li class="cause">
      <div class="cause-head">
        <button type="button" class="cause-name" aria-expanded={isOpen} onClick={toggle}>
          <ChevronRight size={14} aria-hidden="true" />
          <span>
            <strong>{description}</strong>
            {(cause.error_type ?? cause.job) === undefined ? null : (
              <ExampleMessage client={page.client} filter={apiFilter} cause={cause} />
            )}
          </span>
          <span class="number">
            {cause.job === undefined ? `${pluralize(tasks, 'task', 'tasks')}, ` : ''}
            {pluralize(runs, 'run', 'runs')}
          </span>
          <span class="quiet">
            since <Timestamp at={first_at} format={formatStartTime} />, latest <Timestamp at={last_at} />
          </span>
        </button>
        <FailureActions client={page.client} filter={apiFilter} description={description} onDone={onDone} />
      </div>
      {isOpen ? <FailureGroups client={page.client} filter={apiFilter} cause={cause} onDone={onDone} /> : null}
    </li>
  );
}
