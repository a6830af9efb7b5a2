import { CirclePlay, ListOrdered } from 'lucide-preact';
import type { ActiveRunsResponse, Execution, QueueResponse, RunOfTask, TargetStatsResponse } from '../api/responses.ts';
import { escapeBidiOverrides } from '../components/names.ts';
import { formatCount, pluralize } from '../components/numbers.ts';
import { Panel } from '../components/panel.tsx';
import { SkeletonLines } from '../components/placeholders.tsx';
import { formatDuration } from '../components/relative-time.ts';
import { type Column, Table } from '../components/table.tsx';
import { TaskName } from '../components/task-name.tsx';
import { Timestamp } from '../components/timestamp.tsx';
import { mergeQueues } from '../resources/merge-queues.ts';
import { formatTarget } from '../resources/resource-labels.ts';
import { Blocker } from '../resources/resource-parts.tsx';
import { runUrl, targetUrl } from '../route.ts';
import { MissingData } from './missing-data.tsx';

const ROWS_MAX = 5;
/** The response also lists the runs that are queued on a node, so it needs more items than are shown. */
export const ACTIVE_RUNS_QUERY = { limit: 2 * ROWS_MAX, notifications: 'false' };

interface RunPanelProps {
  readonly runs: ActiveRunsResponse | null;
  readonly isStale: boolean;
}

/** Lists the runs whose request is in flight, longest running first. */
export function RunningPanel({ runs, isStale }: RunPanelProps) {
  const rows = (runs?.items ?? []).filter(({ execution }) => execution.queued === null).slice(0, ROWS_MAX);
  const count = isStale ? null : (runs?.running_count ?? null);
  return (
    <Panel title="Running" icon={CirclePlay} note={formatCountNote(rows.length, count)}>
      {count && rows.length > 0 ? (
        <Table label="Running" columns={RUNNING_COLUMNS} rows={rows} keyOf={({ execution }) => execution.id} />
      ) : (
        <CountText count={count} isLoading={runs === null && !isStale} state="running" />
      )}
    </Panel>
  );
}

type KeyedQueue = QueueResponse & { readonly key: string; readonly hasNoWorker: boolean };

/** Lists the queues of due runs with what blocks them, oldest first. */
export function QueuedPanel({
  runs,
  isStale,
  targets,
}: RunPanelProps & { readonly targets: TargetStatsResponse | null }) {
  const rows = (targets?.items ?? [])
    .flatMap(({ queues, connected_since }) =>
      mergeQueues(queues).map((queue) => ({ ...queue, hasNoWorker: connected_since === null })),
    )
    .toSorted((one, other) => Date.parse(one.oldest_scheduled_at) - Date.parse(other.oldest_scheduled_at))
    .slice(0, ROWS_MAX);
  const count = isStale ? null : (runs?.queued_count ?? null);
  const listed = rows.reduce((sum, { depth }) => sum + depth, 0);
  return (
    <Panel title="Queued" icon={ListOrdered} note={formatCountNote(listed, count)}>
      {count && rows.length > 0 ? (
        <Table label="Queued" columns={QUEUE_COLUMNS} rows={rows} keyOf={({ key }) => key} />
      ) : (
        <CountText count={count} isLoading={runs === null && !isStale} state="queued" />
      )}
    </Panel>
  );
}

function formatCountNote(listed: number, count: number | null): string | undefined {
  if (count === null || count === 0 || listed === 0) return undefined;
  return count > listed ? `${formatCount(listed)} of ${formatCount(count)}` : formatCount(count);
}

interface CountTextProps {
  readonly count: number | null;
  readonly isLoading: boolean;
  readonly state: 'running' | 'queued';
}

/** The content of a panel that has no rows. */
function CountText({ count, isLoading, state }: CountTextProps) {
  if (isLoading) return <SkeletonLines lines={1} />;
  if (count === null) return <MissingData />;
  return (
    <p class="card-body quiet">{`${count === 0 ? 'No runs are' : pluralize(count, 'run is', 'runs are')} ${state}.`}</p>
  );
}

const formatElapsed = (atMs: number, nowMs: number): string => formatDuration(Math.max(0, nowMs - atMs));

const RUNNING_COLUMNS: readonly Column<RunOfTask>[] = [
  {
    title: 'Task',
    cell: ({ task, execution }) => (
      <a class="row-link" href={runUrl(task.id, execution.run)}>
        <TaskName task={task} />
      </a>
    ),
  },
  { title: 'Progress', cell: ({ execution }) => <span class="quiet">{describeProgress(execution)}</span> },
  {
    title: 'Duration',
    isNumeric: true,
    cell: ({ execution }) => <Timestamp at={startTimeOf(execution)} format={formatElapsed} />,
  },
];

const QUEUE_COLUMNS: readonly Column<KeyedQueue>[] = [
  {
    title: 'Target',
    cell: ({ target }) =>
      target === null ? (
        'several'
      ) : (
        <a class="row-link" href={targetUrl(target)}>
          {formatTarget(target)}
        </a>
      ),
  },
  { title: 'Blocked by', cell: (queue) => <Blocker queue={queue} hasNoWorker={queue.hasNoWorker} /> },
  { title: 'Runs', isNumeric: true, cell: ({ depth }) => formatCount(depth) },
  {
    title: 'Oldest',
    isNumeric: true,
    cell: (queue) => <Timestamp at={queue.oldest_scheduled_at} format={formatElapsed} />,
  },
];

/**
 * Describes a run's progress, such as "run 3, attempt 2, 40 %: copying files". The target reports the percentage and
 * the message.
 */
function describeProgress({ run, attempts }: Execution): string {
  const last = attempts.at(-1);
  const { progress = null, message = null } = last?.report ?? {};
  const parts = [
    `run ${run}`,
    last === undefined || last.number < 2 ? null : `attempt ${last.number}`,
    progress === null ? null : `${formatCount(progress)} %`,
  ];
  return `${parts.filter((part) => part !== null).join(', ')}${message === null ? '' : `: ${escapeBidiOverrides(message)}`}`;
}

const startTimeOf = ({ attempts, created_at }: Execution): string => {
  const last = attempts.at(-1);
  return last?.started_at ?? last?.claimed_at ?? created_at;
};
