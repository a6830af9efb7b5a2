import { formatDuration } from '../../lib/text/format-duration.ts';
import { parseWorkerTarget } from '../../tasks/callbacks/receiver.ts';
import type { Execution, ListedExecution } from '../api/responses.ts';
import { Badge } from '../components/badge.tsx';
import { escapeBidiOverrides } from '../components/names.ts';
import { formatDateTime } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { TaskLink } from '../components/task-name.tsx';
import { formatDisplayZoneName } from '../components/time-zone.ts';
import { useNow } from '../components/timestamp.tsx';
import { runUrl, targetUrl } from '../route.ts';
import { RunBadge } from '../tasks/executions.tsx';
import type { QueuedOccurrence } from './queued-occurrences.ts';
import { describeResult, lastAttemptDurationMs, summarizeQueuedWait, summarizeWait } from './run-summary.ts';
import { WaitCause } from './wait-cause.tsx';

type ListedRun = ListedExecution | QueuedOccurrence;
type Run = Execution | ListedRun;

interface RunTableProps {
  readonly runs: readonly ListedRun[];
  readonly isOneJobType: boolean;
}

/** Lists runs of several tasks. */
export function RunTable({ runs, isOneJobType }: RunTableProps) {
  const shared = buildRunColumns(useNow(), null);
  const columns = isOneJobType ? [...JOB_COLUMNS, ...shared] : [TASK_AND_TARGET_COLUMN, ...shared];
  return (
    <div class="run-table">
      <Table<ListedRun> label="Runs" columns={columns} rows={runs} keyOf={keyOf} />
    </div>
  );
}

/** Lists runs of one task. */
export function TaskRunTable({ runs, target }: { readonly runs: readonly Execution[]; readonly target: string }) {
  return (
    <div class="run-table">
      <Table<Run> label="Runs" columns={buildRunColumns(useNow(), target)} rows={runs} keyOf={keyOf} />
    </div>
  );
}

const keyOf = ({ task_id, run }: Run): string => `${task_id}/${run}`;

/** Shows the start of a user's text on one line. */
export const Excerpt = ({ text }: { readonly text: string | null | undefined }) =>
  text ? (
    <bdi class="run-table-excerpt mono small" title={text}>
      {escapeBidiOverrides(text)}
    </bdi>
  ) : null;

type TaskRow = Pick<ListedExecution, 'task' | 'job'>;

export const TASK_COLUMN: Column<TaskRow> = {
  title: 'Task',
  cell: ({ task, job }) => (
    <>
      <TaskLink class="run-table-task" task={task} />
      <Excerpt text={job?.key ?? job?.payload} />
    </>
  ),
};

/** These replace the task's name in a list of one job type. A job without a key shows its ID. */
export const JOB_COLUMNS: readonly Column<TaskRow>[] = [
  {
    title: 'Key',
    cell: ({ task, job }) => (
      <a class="run-table-task" href={`#/tasks/${task.id}`}>
        <bdi>{escapeBidiOverrides(job?.key ?? task.id)}</bdi>
      </a>
    ),
  },
  { title: 'Payload', cell: ({ job }) => <Excerpt text={job?.payload} /> },
];

export const RunLink = ({ run: { task_id, run, trigger, repaired } }: { readonly run: Execution }) => (
  <span class="run-table-run">
    <a class="number" href={runUrl(task_id, run)}>
      Run {run}
    </a>
    {trigger === 'schedule' ? null : <span class="quiet small"> {trigger}</span>}
    {repaired ? <span class="quiet small"> repaired</span> : null}
  </span>
);

const TASK_AND_TARGET_COLUMN: Column<ListedRun> = {
  title: 'Task',
  cell: (row) => (
    <>
      {TASK_COLUMN.cell(row)}
      <a class="run-table-target" href={targetUrl(row.target)} title={row.target}>
        {row.target.replace(/^https?:\/\//, '')}
      </a>
    </>
  ),
};

/** `target` is for rows that do not name their own. */
const buildRunColumns = (nowMs: number, target: string | null): readonly Column<Run>[] => [
  { title: 'Run', cell: (row) => (row.run === null ? <span class="quiet">not started</span> : <RunLink run={row} />) },
  { title: 'State', cell: (row) => (row.run === null ? <Badge tone="warn">queued</Badge> : <RunBadge run={row} />) },
  {
    title: 'Due',
    head: `Due (${formatDisplayZoneName(nowMs)})`,
    cell: ({ scheduled_at }) => (
      <time class="number" dateTime={scheduled_at} title={scheduled_at}>
        {formatDateTime(Date.parse(scheduled_at))}
      </time>
    ),
  },
  { title: 'Wait', cell: (row) => <WaitCell row={row} nowMs={nowMs} /> },
  {
    title: 'Duration',
    isNumeric: true,
    cell(row) {
      const durationMs = row.run === null ? null : lastAttemptDurationMs(row, nowMs);
      return durationMs === null ? null : formatDuration(durationMs);
    },
  },
  { title: 'Attempts', isNumeric: true, cell: (row) => (row.run === null ? 0 : (row.attempts.at(-1)?.number ?? 0)) },
  {
    title: 'Outcome',
    cell: (row) =>
      row.run === null
        ? null
        : describeResult(
            row,
            'target' in row ? row.target : target,
            parseWorkerTarget(target) !== null || 'job' in row,
          ),
  },
];

function WaitCell({ row, nowMs }: { readonly row: Run; readonly nowMs: number }) {
  const wait = row.run === null ? summarizeQueuedWait(row.queued, row.scheduled_at, nowMs) : summarizeWait(row, nowMs);
  if (wait === null) return null;
  const { durationMs, cause, isPartlyExplained } = wait;
  const isSnooze =
    cause?.reason === 'backoff' && row.run !== null && row.attempts.some((one) => one.deferred === 'snoozed');
  return (
    <span>
      <span class="number">{formatDuration(durationMs)}</span>
      <span class="quiet">
        {isPartlyExplained ? ', partly ' : ' '}
        {cause === null ? (
          '(reason not recorded)'
        ) : cause.reason === 'upstream' ? (
          'for upstream tasks'
        ) : cause.reason === 'manual_retry' ? (
          'for a manual retry'
        ) : isSnooze ? (
          'snoozed'
        ) : (
          <WaitCause reason={cause.reason} name={cause.name} />
        )}
      </span>
    </span>
  );
}
