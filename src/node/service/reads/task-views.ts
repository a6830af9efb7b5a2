import type { Projection } from '../../../store/state/projection.ts';
import type { Execution } from '../../../tasks/execution.ts';
import type { TaskHealth } from '../../../tasks/health/health.ts';
import { deriveJobState, type JobState, selectJobRun } from '../../../tasks/jobs/job-state.ts';
import type { EntityRef } from '../../../tasks/log/entry.ts';
import { isVisibleToClients } from '../../../tasks/runs/preclaim.ts';
import type { QueuedStatus } from '../../../tasks/runs/waits.ts';
import type { Task } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import type { ReadSources } from './definition.ts';

/** A task as clients see it: runs that were claimed ahead of their due time are hidden until they are due. */
export interface TaskView<T extends TaskSummary = Task> {
  readonly task: T;
  /** The retained runs, newest first. */
  readonly runs: readonly Execution[];
  readonly health: TaskHealth;
  /** Why the next occurrence is queued, if it is due. */
  readonly queued?: QueuedStatus | null;
  readonly jobState?: JobState | undefined;
}

export interface JobView {
  readonly task: TaskSummary;
  readonly run: number;
  readonly state: JobState;
  /** Undefined before the run starts. */
  readonly execution: Execution | undefined;
}

/** Whether an unfinished job has no attempt in progress: it has not started, or it waits for a retry. */
export const isQueued = ({ task, runs: [newest] }: TaskView<TaskSummary>): boolean =>
  task.openRuns.every((run) => run === newest?.run && newest.state === 'waiting');

type StoredTaskView<T extends TaskSummary> = Pick<TaskView<T>, 'task' | 'runs'>;

/**
 * How many of a task's newest open runs are scanned for preclaimed runs. Only manual runs can be newer than a
 * preclaimed run.
 */
const OPEN_RUNS_SCAN_MAX = 10;

/**
 * Returns each task with up to `count` of its newest runs. A run is in the state as soon as it is claimed, which may be
 * seconds before its due time. Clients see it only from its due time on.
 */
export async function readTaskViews<T extends TaskSummary>(
  { tasks, runs: count }: { readonly tasks: readonly T[]; readonly runs: number },
  { projection, clock, taskHealth, queues }: ReadSources,
): Promise<readonly TaskView<T>[]> {
  const nowMs = clock.nowMs();
  // Load all rows by key in one request. This needs no extra write when a task fires, and a list reads only what it
  // shows.
  const refs = tasks.flatMap((task): readonly EntityRef[] =>
    [...new Set([...newestRunsOf(task, count), ...newestOpenRunsOf(task)])].map((run) => ({
      kind: 'execution',
      taskId: task.taskId,
      run,
    })),
  );
  if (refs.length > 0) await projection.load(refs, false);
  const views = await Promise.all(tasks.map((task) => readTaskView(projection, task, count, nowMs)));
  const visible = views.map(({ task }) => task);
  const jobs = await Promise.all(views.map((view) => toJobView(projection, view, nowMs)));
  const [healths, queued] = await Promise.all([taskHealth.assess(visible), queues.statusOf(visible)]);
  return views.map((view, at) => ({
    ...view,
    health: healths[at] as TaskHealth,
    queued: queued[at] ?? null,
    jobState: jobs[at]?.state,
  }));
}

/** Resolves to undefined if the task is no job, or if the run is unknown. */
export async function readJobView(task: TaskSummary, { projection, clock }: ReadSources, run?: number) {
  const nowMs = clock.nowMs();
  return toJobView(projection, await readTaskView(projection, task, 1, nowMs), nowMs, run);
}

async function toJobView(
  projection: Projection,
  { task, runs: [newest] }: StoredTaskView<TaskSummary>,
  nowMs: number,
  run = selectJobRun(task),
): Promise<JobView | undefined> {
  let execution = run === newest?.run ? newest : undefined;
  if (run <= task.runCount) execution ??= await projection.readExecution(task.taskId, run);
  const state = deriveJobState(task, run, execution, nowMs);
  return state === null ? undefined : { task, run, state, execution };
}

const newestRunsOf = ({ runCount }: TaskSummary, count: number): readonly number[] =>
  Array.from({ length: Math.min(count, runCount) }, (_, at) => runCount - at);

const newestOpenRunsOf = ({ openRuns }: TaskSummary): readonly number[] => openRuns.slice(-OPEN_RUNS_SCAN_MAX);

async function readTaskView<T extends TaskSummary>(
  projection: Projection,
  task: T,
  count: number,
  nowMs: number,
): Promise<StoredTaskView<T>> {
  const { taskId, runCount } = task;
  const runs: Execution[] = [];
  let hidden = 0;
  let newest = 0;
  for (let run = runCount; run > 0 && run > runCount - count - hidden; run -= 1) {
    const execution = await projection.readExecution(taskId, run);
    if (execution !== undefined && !isVisibleToClients(execution, nowMs)) hidden += 1;
    else {
      newest = Math.max(newest, run);
      if (execution !== undefined) runs.push(execution);
    }
  }
  const open = await Promise.all(newestOpenRunsOf(task).map((run) => projection.readExecution(taskId, run)));
  const preclaimed = open
    .filter((execution) => execution !== undefined)
    .filter((one) => !isVisibleToClients(one, nowMs));
  if (hidden === 0 && preclaimed.length === 0) return { task, runs };
  const last = await projection.listExecutions(taskId, newest + 1, OPEN_RUNS_SCAN_MAX);
  const isLast = (execution: Execution): boolean =>
    execution.trigger === 'schedule' && isVisibleToClients(execution, nowMs);
  const nextAtMs = Math.min(task.nextAtMs ?? Number.POSITIVE_INFINITY, ...preclaimed.map((one) => one.scheduledAtMs));
  const visible: T = {
    ...task,
    runCount: newest,
    openRuns: task.openRuns.filter((run) => !preclaimed.some((one) => one.run === run)),
    nextAtMs: Number.isFinite(nextAtMs) ? nextAtMs : null,
    lastScheduledAtMs: last.find(isLast)?.scheduledAtMs ?? null,
  };
  return { task: visible, runs };
}
