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
import { RunFilters } from './run-filters.tsx';
import { isValidTargetFilter, toRunQuery } from './run-query.ts';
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
  const { problem, current, reload } = fetched;
  // The rows of the previous filter stay visible only while those of the new filter are loading.
  const value = current || (path !== null && problem === null) ? fetched.value : null;
  const runs = value?.items ?? [];
  const isPartial = value !== null && value.next_cursor !== null && runs.length < PAGE_SIZE;
  // A partial page has used the node's whole scan budget, so it is only polled.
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
      {problem === null ? null : <ProblemAlert problem={problem} />}
      {value === null && problem === null && path !== null ? <Skeleton lines={8} /> : null}
      {value === null || (isPartial && runs.length === 0) ? null : (
        <div class="card" aria-busy={!current}>
          {runs.length > 0 ? (
            <RunTable runs={runs} />
          ) : (
            <EmptyState
              title={position.cursor !== null ? 'No older runs' : isFiltered ? 'No matching runs' : 'No runs'}
            >
              <p>
                A due time is listed once its run has started, and until retention removes the run. The calendar on the
                page of a task counts a whole year, including skipped and missed due times.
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
