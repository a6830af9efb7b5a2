import { formatWaitDuration } from '../../tasks/waits.ts';
import type { Execution, ListedExecution } from '../api/responses.ts';
import { Badge, StateBadge } from '../components/badge.tsx';
import { formatDateTime } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { TaskName } from '../components/task-name.tsx';
import { formatDisplayZoneName } from '../components/time-zone.ts';
import { useNow } from '../components/timestamp.tsx';
import { runUrl, targetUrl } from '../route.ts';
import { describeResult, lastAttemptDurationMs, summarizeWait } from './run-summary.ts';
import { WaitCause } from './wait-cause.tsx';

/** Lists runs of several tasks. */
export function RunTable({ runs }: { readonly runs: readonly ListedExecution[] }) {
  const columns = [TASK_COLUMN, ...buildRunColumns(useNow()), TARGET_COLUMN];
  return (
    <div class="run-table">
      <Table<ListedExecution> label="Runs" columns={columns} rows={runs} keyOf={keyOf} />
    </div>
  );
}

/** Lists runs of one task. */
export function TaskRunTable({ runs }: { readonly runs: readonly Execution[] }) {
  return (
    <div class="run-table">
      <Table label="Runs" columns={buildRunColumns(useNow())} rows={runs} keyOf={keyOf} />
    </div>
  );
}

const keyOf = ({ task_id, run }: Execution): string => `${task_id}/${run}`;

const TASK_COLUMN: Column<ListedExecution> = {
  title: 'Task',
  cell: ({ task }) => (
    <a class="run-table-task" href={`#/tasks/${task.id}`}>
      <TaskName task={task} />
    </a>
  ),
};

const TARGET_COLUMN: Column<ListedExecution> = {
  title: 'Target',
  cell: ({ target }) => (
    <a class="run-table-target" href={targetUrl(target)} title={target}>
      {target.replace(/^https?:\/\//, '')}
    </a>
  ),
};

const buildRunColumns = (nowMs: number): readonly Column<Execution>[] => [
  {
    title: 'Run',
    cell: ({ task_id, run, trigger }) => (
      <span class="run-table-run">
        <a class="number" href={runUrl(task_id, run)}>
          Run {run}
        </a>
        {trigger === 'schedule' ? null : <span class="quiet small"> {trigger}</span>}
      </span>
    ),
  },
  { title: 'State', cell: (execution) => <RunStateBadge execution={execution} /> },
  {
    title: 'Due',
    head: `Due (${formatDisplayZoneName(nowMs)})`,
    cell: ({ scheduled_at }) => (
      <time class="number" dateTime={scheduled_at} title={scheduled_at}>
        {formatDateTime(Date.parse(scheduled_at))}
      </time>
    ),
  },
  { title: 'Wait', cell: (execution) => <WaitCell execution={execution} nowMs={nowMs} /> },
  {
    title: 'Duration',
    isNumeric: true,
    cell(execution) {
      const durationMs = lastAttemptDurationMs(execution, nowMs);
      return durationMs === null ? null : formatWaitDuration(durationMs);
    },
  },
  { title: 'Attempts', isNumeric: true, cell: ({ attempts }) => attempts.at(-1)?.number ?? 0 },
  { title: 'Result', cell: describeResult },
];

/** The state `attempting` includes runs that wait in the queue of their sender, so `queued` takes precedence. */
function RunStateBadge({ execution: { state, queued, attempts } }: { readonly execution: Execution }) {
  if (queued !== null) return <Badge tone="warn">queued</Badge>;
  return <StateBadge state={state === 'attempting' ? 'running' : state} attempts={attempts.length} />;
}

function WaitCell({ execution, nowMs }: { readonly execution: Execution; readonly nowMs: number }) {
  const wait = summarizeWait(execution, nowMs);
  if (wait === null) return null;
  const { durationMs, cause, otherReasons } = wait;
  return (
    <span>
      <span class="number">{formatWaitDuration(durationMs)}</span>
      <span class="quiet">
        {otherReasons === 0 ? ' ' : ', longest '}
        {cause === null ? '(reason not recorded)' : <WaitCause reason={cause.reason} name={cause.name} />}
      </span>
    </span>
  );
}
