import type { CauseKind } from '../../../tasks/health/health-states.ts';
import type { TaskWithRuns } from '../../api/responses.ts';
import { TaskStateBadge } from '../../components/badge.tsx';
import { HealthBadge } from '../../components/health-badge.tsx';
import { escapeBidiOverrides, formatTaskLabel, isolateBidi } from '../../components/names.ts';
import { type Column, Table } from '../../components/table.tsx';
import { TaskLink } from '../../components/task-name.tsx';
import { limitUrl, type TaskListFilter, targetUrl, taskListUrl } from '../../route.ts';
import { countsAsFailed, NewestRun, RunMarks } from '../../runs/run-marks.tsx';
import { seemsToAwaitUpstream } from '../../runs/upstream-wait.ts';
import { NextRun } from '../next-run.tsx';
import { ScheduleText } from '../schedule-views.tsx';
import type { TaskSelection } from './bulk.ts';

interface TaskTableProps {
  readonly label: string;
  readonly tasks: readonly TaskWithRuns[];
  readonly filter: TaskListFilter;
  /** The row selection, or null if the user may not edit tasks. */
  readonly selection: TaskSelection | null;
  readonly menuOf?: (task: TaskWithRuns) => preact.JSX.Element;
}

export function TaskTable(props: TaskTableProps) {
  return (
    <div class="task-table">
      <Table label={props.label} columns={columnsOf(props)} rows={props.tasks} keyOf={(task) => task.id} />
    </div>
  );
}

const columnsOf = ({ tasks, filter, selection, menuOf }: TaskTableProps): readonly Column<TaskWithRuns>[] => [
  {
    title: 'Task',
    head:
      selection === null ? undefined : (
        <label class="check">
          <input
            type="checkbox"
            aria-label="Select this page"
            checked={selection.isPageSelected}
            indeterminate={!selection.isPageSelected && tasks.some(({ id }) => selection.ids.has(id))}
            onClick={selection.togglePage}
          />
          Task
        </label>
      ),
    cell: (task) => (
      <div class="task-cell check">
        {selection === null ? null : (
          <input
            type="checkbox"
            aria-label={`Select ${isolateBidi(formatTaskLabel(task))}`}
            checked={selection.ids.has(task.id)}
            onClick={(event) => selection.toggle(task.id, event.shiftKey)}
          />
        )}
        <div>
          <div class="task-name">
            <TaskLink task={task} />
            {task.tags.map((tag) => (
              <a key={tag} class="tag" href={taskListUrl({ tag })}>
                {tag}
              </a>
            ))}
          </div>
          <span class="small quiet task-url" title={task.callback.url}>
            <bdi dir="ltr">{(task.name ?? task.key) === null ? task.id : task.callback.url}</bdi>
          </span>
          {task.payload_match && <code class="small task-match">{escapeBidiOverrides(task.payload_match)}</code>}
        </div>
      </div>
    ),
  },
  {
    title: 'Health',
    cell: (task) => (
      <span class="health-cell">
        {task.health === 'healthy' && task.finished_at !== null ? (
          <TaskStateBadge task={task} />
        ) : (
          <HealthBadge health={task.health} />
        )}
        {task.health_cause === null ? null : (
          <span class="small quiet">
            <HealthCause task={task} />
            {task.state === 'paused' ? ' while paused' : ''}
          </span>
        )}
      </span>
    ),
  },
  { title: 'Schedule', cell: (task) => <ScheduleText task={task} words={task.schedule_text} /> },
  {
    title: 'Last runs',
    cell: (task) => (
      <span class="runs-cell">
        <RunMarks task={task} />
        <NewestRun
          task={task}
          isPaused={task.state === 'paused'}
          isTargetDown={task.health_cause?.kind === 'target_down'}
          awaitsUpstream={seemsToAwaitUpstream(task)}
          isQueued={task.health === 'blocked' && task.queued == null}
        />
      </span>
    ),
  },
  {
    title: 'Next',
    serverSort: {
      direction: filter.order === 'next' ? 'ascending' : null,
      onSort: () => {
        location.hash = taskListUrl({ ...filter, order: filter.order === 'next' ? '' : 'next' });
      },
    },
    cell: (task) => (
      <span class="state-cell">
        <NextRun task={task} />
        {selection === null ? null : menuOf?.(task)}
      </span>
    ),
  },
];

const CAUSE_LABELS: Readonly<Record<CauseKind, string>> = {
  missed_deadline: 'missed its deadline',
  target_down: 'target down',
  no_worker: 'no worker',
  failed_runs: 'last run failed',
  notification_failed: 'notification failed',
  scheduling_paused: 'scheduling paused',
  no_leader: 'no leader',
  no_sender: 'no node can send',
  limit: 'limit',
  target_concurrency: 'no slot at target',
  node_concurrency: 'no slot on a node',
  namespace_quota: 'in-flight quota reached',
  queued: 'queued, reason not known',
};

/** Names the cause of a task's health state, and links to the limit or target behind it. */
function HealthCause({ task }: { readonly task: TaskWithRuns }) {
  const { health_cause: cause, recent_runs: runs } = task;
  if (cause == null) return null;
  const { kind, name, upstream } = cause;
  if (upstream !== undefined) return <>by upstream task</>;
  if (cause.missing_upstream !== undefined) return <>upstream task missing</>;
  let label = CAUSE_LABELS[kind];
  if (kind === 'target_concurrency' && cause.long_requests) label = 'behind long requests';
  // A run that is still being retried, or that was stopped, has not failed.
  const lastEnded = runs.find(({ ended_at }) => ended_at !== null);
  if (kind === 'failed_runs' && (lastEnded === undefined || !countsAsFailed(lastEnded))) label = 'attempt failed';
  if (kind === 'failed_runs' && lastEnded?.state === 'unknown') label = 'outcome unknown';
  if (name === null) return <>{kind === 'limit' ? 'group concurrency' : label}</>;
  if (kind === 'scheduling_paused') return <a href="#/jobs">job type paused</a>;
  return kind === 'limit' ? <a href={limitUrl(name)}>{`${label} ${name}`}</a> : <a href={targetUrl(name)}>{label}</a>;
}
