import { SkipForward } from 'lucide-preact';
import type { MissedRuns, ResponseOf } from '../api/responses.ts';
import { useFetch } from '../api/use-fetch.ts';
import { StateBadge } from '../components/badge.tsx';
import { Button } from '../components/button.tsx';
import { openDialog } from '../components/dialog.tsx';
import { Fetched } from '../components/fetched.tsx';
import { formatTaskLabel, isolateBidi } from '../components/names.ts';
import { scopePath, useSelectedNamespace } from '../components/namespace.tsx';
import { getPagePosition, Pagination } from '../components/pagination.tsx';
import { Panel } from '../components/panel.tsx';
import { useHasRole } from '../components/permission.tsx';
import { EmptyState } from '../components/placeholders.tsx';
import { type Column, Table } from '../components/table.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { useReloadOnEvent } from '../live/live-events.ts';
import { runsUrl } from '../route.ts';
import { describeSkipReason, FAILED_RANGE_LABEL, formatDueTimeRange } from '../tasks/history-labels.ts';
import { BackfillDialog } from './backfill-dialog.tsx';
import type { RunListProps } from './run-list.tsx';
import { toSharedQuery } from './run-query.ts';
import { TASK_COLUMN } from './run-table.tsx';

const PAGE_SIZE = 100;
/** The list is also polled, because the live event stream may disconnect. */
const FALLBACK_POLL_INTERVAL_MS = 15_000;

const canBackfill = ({ task }: MissedRuns): boolean => task.state !== 'paused' && task.state !== 'cancelled';

/** Lists the due times that are still missed. */
export function MissedList({ page: { client, events }, filter, cursors }: RunListProps) {
  const position = getPagePosition(runsUrl(filter, 'missed'), cursors);
  const { from, to, ...shared } = toSharedQuery(filter, Date.now());
  const query = { ...shared, since: from, until: to, limit: PAGE_SIZE, cursor: position.cursor };
  const path = scopePath(useSelectedNamespace(), 'v1/missed');
  const fetched = useFetch<ResponseOf<'listMissed'>>(client, path, query, FALLBACK_POLL_INTERVAL_MS);
  const { value, current, reload } = fetched;
  useReloadOnEvent(events, ({ kind }) => kind === 'DueTimesSkipped', reload);
  const isEditor = useHasRole('editor');
  const renderBackfill = (rows: readonly MissedRuns[], text: string, label?: string) => {
    const open = (): void =>
      openDialog((close) => <BackfillDialog client={client} rows={rows} onQueued={reload} onClose={close} />);
    return isEditor && rows.length > 0 ? (
      <Button label={label} disabled={!current} onClick={open}>
        {text}
      </Button>
    ) : null;
  };
  const columns: readonly Column<MissedRuns>[] = [
    TASK_COLUMN,
    { title: 'Due', cell: (row) => formatDueTimeRange(Date.parse(row.from), Date.parse(row.through)) },
    { title: 'Reason', cell: (row) => (row.has_failed_run ? FAILED_RANGE_LABEL : describeSkipReason(row.reason)) },
    { title: 'Recorded', cell: ({ at }) => <Timestamp at={at} /> },
    {
      title: 'Actions',
      cell: (row) =>
        canBackfill(row) ? (
          renderBackfill([row], 'Backfill', `Backfill: ${isolateBidi(formatTaskLabel(row.task))}`)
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
        actions={renderBackfill(
          value?.items.filter(canBackfill) ?? [],
          isOnlyPage ? 'Backfill all' : 'Backfill this page',
        )}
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
