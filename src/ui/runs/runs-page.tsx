import type { ListedExecution, PaginatedResponse } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert, ProblemAlert } from '../components/alert.tsx';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { pluralize } from '../components/numbers.ts';
import { PageHeader } from '../components/page-header.tsx';
import { getPagePosition, Pagination } from '../components/pagination.tsx';
import { EmptyState, Skeleton } from '../components/placeholders.tsx';
import { LiveBadge } from '../live/live-badge.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { type PageCursors, type RunListFilter, runsUrl } from '../route.ts';
import { useQueuedOccurrences } from './queued-occurrences.ts';
import { RunFilters } from './run-filters.tsx';
import { IN_PROGRESS_STATES, isValidTargetFilter, QUEUED_STATE, toRunQuery } from './run-query.ts';
import { RunTable } from './run-table.tsx';

const PAGE_SIZE = 50;
/** The list is also polled, because no event reports that a run has left a queue. */
const POLL_INTERVAL_MS = 5_000;
const RELOAD_THROTTLE_MS = 2_000;

interface RunsPageProps {
  readonly page: PageContext;
  readonly filter: RunListFilter;
  readonly cursors: PageCursors;
}

export function RunsPage({ page, filter, cursors }: RunsPageProps) {
  const listUrl = runsUrl(filter);
  const position = getPagePosition(listUrl, cursors);
  const query = { ...toRunQuery(filter, useSelectedNamespace()), limit: PAGE_SIZE, cursor: position.cursor ?? '' };
  const path = isValidTargetFilter(filter.target) ? 'v1/executions' : null;
  const fetched = useFetch<PaginatedResponse<ListedExecution>>(page.client, path, query, POLL_INTERVAL_MS);
  const { problem, current } = fetched;
  const showsQueued = ['', QUEUED_STATE, IN_PROGRESS_STATES].includes(filter.state);
  const listsOccurrences = showsQueued && path !== null && position.cursor === null;
  const occurrences = useQueuedOccurrences(page.client, filter, listsOccurrences, POLL_INTERVAL_MS);
  const reload = (): void => {
    fetched.reload();
    occurrences.reload();
  };
  // The rows of the previous filter stay visible only while those of the new filter are loading.
  const value = current || (path !== null && problem === null) ? fetched.value : null;
  const executions = (value?.items ?? []).filter(({ queued }) => filter.state !== QUEUED_STATE || queued != null);
  // An occurrence that gets its execution between the two responses is in both.
  const unstarted = occurrences.items.filter(
    (one) => !value?.items.some((run) => run.task_id === one.task_id && run.scheduled_at === one.scheduled_at),
  );
  const runs = [...unstarted.toReversed(), ...executions];
  const isPartial = value !== null && value.next_cursor !== null && executions.length < PAGE_SIZE;
  const isLoading = value === null ? problem === null && path !== null : runs.length === 0 && occurrences.isLoading;
  const shownProblem = problem ?? occurrences.problem;
  // A partial page may have used the node's whole scan budget, so it is only polled.
  useReloadOnEvent(page.events, ({ task_id }) => task_id !== undefined && !isPartial, reload, RELOAD_THROTTLE_MS);
  const isFiltered = listUrl !== runsUrl({});
  const targets = [...new Set(fetched.value?.items.map(({ target }) => target))];
  return (
    <>
      <PageHeader title="Runs" status={<LiveBadge events={page.events} />}>
        {isFiltered ? (
          <a class="button" href={runsUrl({})}>
            Clear filters
          </a>
        ) : undefined}
      </PageHeader>
      <RunFilters client={page.client} filter={filter} targets={targets} />
      <ProblemAlert problem={shownProblem} />
      {isLoading ? <Skeleton lines={8} /> : null}
      {occurrences.hasMore ? (
        <Alert kind="quiet" title={`${pluralize(unstarted.length, 'queued run', 'queued runs')} and more`}>
          Only the oldest runs that have not started are listed. The <a href="#/targets">Targets page</a> shows the
          depth of each queue.
        </Alert>
      ) : null}
      {value === null || isLoading || (isPartial && runs.length === 0) ? null : (
        <div class="card" aria-busy={!current}>
          {runs.length > 0 ? (
            <RunTable runs={runs} />
          ) : (
            <EmptyState
              title={position.cursor !== null ? 'No older runs' : isFiltered ? 'No matching runs' : 'No runs'}
            >
              <p>
                A run is listed from when it is queued or starts until retention removes it. The calendar on the page of
                a task counts a whole year, including skipped and missed due times.
              </p>
            </EmptyState>
          )}
        </div>
      )}
      {isPartial ? (
        <Alert kind="quiet" title={`Partial result: ${pluralize(runs.length, 'run', 'runs')} found so far`}>
          The node scans a limited number of runs for each page. Select Older to continue, or narrow the time range.
        </Alert>
      ) : null}
      <Pagination position={position} next={value?.next_cursor ?? null} busy={!current} />
    </>
  );
}
