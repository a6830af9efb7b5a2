import { SkipForward } from 'lucide-preact';
import type { ApiClient, QueryParams } from '../api/client.ts';
import type { MissedRuns, ResponseOf } from '../api/responses.ts';
import { type FetchState, useFetch } from '../api/use-fetch.ts';
import { StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Fetched } from '../components/fetched.tsx';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { useNamespacedPath } from '../components/namespace.tsx';
import { formatCount } from '../components/numbers.ts';
import { getPagePosition, Pagination } from '../components/pagination.tsx';
import { Panel } from '../components/panel.tsx';
import { useHasRole } from '../components/permission.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { type Column, Table } from '../components/table.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import type { PageContext } from '../page.ts';
import { type RunListFilter, runsUrl } from '../route.ts';
import { describeSkipReason, FAILED_RANGE_LABEL, formatDueTimeRange } from '../tasks/history-labels.ts';
import { BackfillDialog } from './backfill-dialog.tsx';
import type { RunListProps } from './run-list.tsx';
import { toSharedQuery } from './run-query.ts';
import { TASK_COLUMN } from './run-table.tsx';

const PAGE_SIZE = 100;
/** The list is also polled, because the live event stream may disconnect. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;
const RELOAD_THROTTLE_MS = 5_000;

const canBackfill = ({ task }: MissedRuns): boolean => task.state !== 'paused' && task.state !== 'cancelled';

export function useMissedRuns(
  { client, events }: PageContext,
  filter: RunListFilter,
  paging: QueryParams,
  intervalMs: number,
) {
  const { from, to, ...shared } = toSharedQuery({ ...filter, reason: '', error_type: '' }, Date.now());
  // The Failures list has the dead letters.
  const query = { ...shared, since: from, until: to, dead_letters: 'false', ...paging };
  const fetched = useFetch<ResponseOf<'listMissed'>>(client, useNamespacedPath('v1/missed'), query, intervalMs);
  useReloadOnEvent(events, ({ kind }) => kind === 'DueTimesSkipped', fetched.reload, RELOAD_THROTTLE_MS);
  return fetched;
}

interface BackfillButtonProps {
  readonly client: ApiClient;
  readonly fetched: Pick<FetchState<unknown>, 'current' | 'reload'>;
  readonly rows: readonly MissedRuns[];
  readonly label?: string;
  readonly children: string;
}

export function BackfillButton({ client, fetched, rows: all, label, children }: BackfillButtonProps) {
  const rows = all.filter(canBackfill);
  if (!useHasRole('editor') || rows.length === 0) return null;
  const open = (): void =>
    openDialog((close) => <BackfillDialog client={client} rows={rows} onQueued={fetched.reload} onClose={close} />);
  return (
    <Button label={label} disabled={!fetched.current} onClick={open}>
      {children}
    </Button>
  );
}

/** Lists the due times that are still missed. */
export function MissedList({ page, filter, cursors }: RunListProps) {
  const position = getPagePosition(runsUrl(filter, 'missed'), cursors);
  const fetched = useMissedRuns(page, filter, { limit: PAGE_SIZE, cursor: position.cursor }, FALLBACK_POLL_INTERVAL_MS);
  const { value, current } = fetched;
  const backfill = { client: page.client, fetched };
  const columns: readonly Column<MissedRuns>[] = [
    TASK_COLUMN,
    { title: 'Due', cell: (row) => formatDueTimeRange(Date.parse(row.from), Date.parse(row.last ?? row.through)) },
    { title: 'Runs', isNumeric: true, cell: ({ count }) => count && formatCount(count) },
    { title: 'Reason', cell: (row) => (row.has_failed_run ? FAILED_RANGE_LABEL : describeSkipReason(row.reason)) },
    { title: 'Recorded', cell: ({ at }) => <Timestamp at={at} /> },
    {
      title: 'Actions',
      cell: (row) =>
        canBackfill(row) ? (
          <BackfillButton {...backfill} rows={[row]} label={`Backfill: ${isolateBidi(formatTaskLabel(row.task))}`}>
            Backfill
          </BackfillButton>
        ) : (
          <StateBadge state={row.task.state} />
        ),
    },
  ];
  const next = value?.next_cursor ?? null;
  const isOnlyPage = next === null && position.cursor === null;
  return (
    <>
      <Panel
        title="Missed runs"
        icon={SkipForward}
        note="The range of an outage can include runs that reached the target and failed"
        actions={
          <BackfillButton {...backfill} rows={value?.items ?? []}>
            {isOnlyPage ? 'Backfill all' : 'Backfill this page'}
          </BackfillButton>
        }
      >
        <div class="run-table" aria-busy={!current}>
          <Fetched
            state={fetched}
            empty={({ items }) =>
              items.length === 0 && (
                <EmptyState title={isOnlyPage ? 'No missed runs' : 'No missed runs on this page'}>
                  <p>Missed due times appear here, from the last 50 history records of each task.</p>
                </EmptyState>
              )
            }
          >
            {({ items }) => <Table label="Missed runs" columns={columns} rows={items} keyOf={keyOf} />}
          </Fetched>
        </div>
      </Panel>
      <Pagination position={position} next={next} busy={!current} />
    </>
  );
}

const keyOf = ({ task, at, from }: MissedRuns): string => `${task.id} ${at} ${from}`;
