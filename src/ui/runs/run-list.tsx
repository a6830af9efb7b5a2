import type { ResponseOf } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { Alert } from '../components/alert.tsx';
import { Fetched } from '../components/fetched.tsx';
import { useSelectedNamespace } from '../components/namespace.tsx';
import { pluralize } from '../components/numbers.ts';
import { getPagePosition, Pagination } from '../components/pagination.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { type PageCursors, type RunListFilter, runsUrl } from '../route.ts';
import { useQueuedOccurrences } from './queued-occurrences.ts';
import { IN_PROGRESS_STATES, isOneJobType, QUEUED_STATE, toRunQuery } from './run-query.ts';
import { RunTable } from './run-table.tsx';

const PAGE_SIZE = 50;
/** The list is also polled, because no event reports that a run has left a queue. */
const POLL_INTERVAL_MS = 5_000;
const RELOAD_THROTTLE_MS = 2_000;

export interface RunListProps {
  readonly page: PageContext;
  readonly filter: RunListFilter;
  readonly cursors: PageCursors;
}

export function RunList({ page, filter, cursors }: RunListProps) {
  const listUrl = runsUrl(filter);
  const position = getPagePosition(listUrl, cursors);
  const query = {
    ...toRunQuery(filter, useSelectedNamespace(), Date.now()),
    limit: PAGE_SIZE,
    cursor: position.cursor ?? '',
  };
  const fetched = useFetch<ResponseOf<'listAllExecutions'>>(page.client, 'v1/executions', query, POLL_INTERVAL_MS);
  const { problem, current } = fetched;
  const showsQueued = ['', QUEUED_STATE, IN_PROGRESS_STATES].includes(filter.state);
  const listsOccurrences = showsQueued && filter.reason === '' && filter.error_type === '' && position.cursor === null;
  const occurrences = useQueuedOccurrences(page.client, filter, listsOccurrences, POLL_INTERVAL_MS);
  const reload = (): void => {
    fetched.reload();
    occurrences.reload();
  };
  // The rows of the previous filter stay visible only while those of the new filter are loading.
  const value = current || problem === null ? fetched.value : null;
  const executions = (value?.items ?? []).filter(({ queued }) => filter.state !== QUEUED_STATE || queued != null);
  // An occurrence that gets its execution between the two responses is in both.
  const unstarted = occurrences.items.filter(
    (one) => !value?.items.some((run) => run.task_id === one.task_id && run.scheduled_at === one.scheduled_at),
  );
  const runs = [...unstarted.toReversed(), ...executions];
  const isPartial = value !== null && value.next_cursor !== null && executions.length < PAGE_SIZE;
  const isLoading = value === null || (runs.length === 0 && occurrences.isLoading);
  // A partial page may have used the node's whole scan budget, so it is only polled.
  useReloadOnEvent(page.events, ({ task_id }) => task_id !== undefined && !isPartial, reload, RELOAD_THROTTLE_MS);
  const emptyTitle =
    position.cursor !== null ? 'No older runs' : listUrl === runsUrl({}) ? 'No runs' : 'No matching runs';
  return (
    <>
      {occurrences.hasMore ? (
        <p class="quiet">
          Of the runs that have not started, only the oldest are listed.{' '}
          {filter.state === QUEUED_STATE ? (
            <a href="#/targets">Show the depth of each queue</a>
          ) : (
            <a href={runsUrl({ ...filter, state: QUEUED_STATE })}>Show queued runs</a>
          )}
        </p>
      ) : null}
      <div class="card" aria-busy={!current} hidden={isPartial && runs.length === 0 && problem === null}>
        <Fetched
          state={{ value: isLoading ? null : runs, problem: problem ?? occurrences.problem }}
          empty={() =>
            runs.length === 0 &&
            !isPartial && (
              <EmptyState title={emptyTitle}>
                <p>A run is listed from when it is queued or starts until retention removes it.</p>
              </EmptyState>
            )
          }
        >
          {() => <RunTable runs={runs} isOneJobType={isOneJobType(filter)} />}
        </Fetched>
      </div>
      {isPartial ? (
        <Alert kind="quiet" title={`Partial result: ${pluralize(runs.length, 'run', 'runs')} found so far`}>
          The node scans a limited number of runs for each page. Select Older to continue, or narrow the time range.
        </Alert>
      ) : null}
      <Pagination position={position} next={value?.next_cursor ?? null} busy={!current} />
    </>
  );
}
