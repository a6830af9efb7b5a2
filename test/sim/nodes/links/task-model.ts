import { schedulePlanner } from '../../../../src/node/scheduler/schedule-planner.ts';
import type { OccurrenceSpan, Schedule } from '../../../../src/schedule/types.ts';
import type { TaskEvent } from '../../../../src/tasks/evolve/event.ts';
import type { Execution, UpstreamRun } from '../../../../src/tasks/execution.ts';
import type { TaskDefinition, TaskId } from '../../../../src/tasks/task.ts';

/**
 * The recurring tasks and their runs, built from committed events alone. Nothing in this folder may import
 * `src/tasks/upstream`, or the checkers would repeat its mistakes. The workload uses no jitter, so due times are nominal.
 */

/** A decision rests on reads. What was committed up to this long before its entry was written is concurrent with it. */
export const CONCURRENT_MS = 500;

export interface ModelRun extends Pick<Execution, 'run' | 'executionId' | 'trigger'> {
  /** For a manual run, the time of the request. */
  readonly dueAtMs: number;
  readonly hasOwnBody: boolean;
  /** A `gated` run waits for upstream tasks. A `dropped` one was skipped or cancelled. */
  state: 'gated' | 'queued' | 'claimed' | 'succeeded' | 'failed' | 'dropped';
  /** The run was gated, and has been neither released nor forced. */
  needsRelease: boolean;
  /** The items of its last `UpstreamChecked`. */
  recorded: readonly UpstreamRun[];
}

/** A time in which a task had one schedule. */
export interface Epoch {
  readonly schedule: Schedule;
  readonly fromMs: number;
  untilMs: number;
}

export interface ModelTask {
  readonly taskId: TaskId;
  definition: TaskDefinition;
  state: 'scheduled' | 'paused' | 'cancelled';
  nextAtMs: number | null;
  pausedAtMs: number;
  readonly runs: Map<number, ModelRun>;
  /** The due times that were skipped, or that passed during a pause. */
  readonly skippedMs: Set<number>;
  readonly epochs: Epoch[];
  /** Each key that the task has had, and when it lost the key or was cancelled. */
  readonly keysUntilMs: Map<string | undefined, number>;
}

export const isOpen = ({ state }: ModelRun): boolean => state === 'gated' || state === 'queued' || state === 'claimed';
export const inheritsSchedule = ({ definition }: ModelTask): boolean => definition.schedule.format === '@after';
export const listRuns = ({ runs }: ModelTask): readonly ModelRun[] => [...runs.values()];
export const listGatedRuns = (task: ModelTask): readonly ModelRun[] =>
  listRuns(task).filter(({ state }) => state === 'gated');

export const formatTask = ({ taskId, definition }: ModelTask): string => `${definition.key} (${taskId})`;
export const formatTime = (atMs: number): string => new Date(atMs).toISOString().slice(11, 23);
export const formatRun = (task: ModelTask, { run, trigger, dueAtMs }: ModelRun): string =>
  `run ${run} of ${formatTask(task)}, by ${trigger} for ${formatTime(dueAtMs)},`;

export const nextDueMs = (schedule: Schedule, afterMs: number): number =>
  schedulePlanner.nextFireMs(schedule, afterMs) ?? Number.POSITIVE_INFINITY;

/** Schedules with the same text here have the same due times. */
export function formatTimes(schedule: Schedule): string {
  if (schedule.kind === 'once') return String(schedule.atMs);
  const times = schedule.kind === 'cron' ? schedule.fields : `every ${schedule.everyMs} from ${schedule.anchorMs}`;
  return schedule.within?.endsAtMs === undefined ? times : `${times} until ${schedule.within.endsAtMs}`;
}

export class TaskModel {
  readonly #tasks = new Map<TaskId, ModelTask>();

  /** Includes the cancelled tasks. */
  get all(): readonly ModelTask[] {
    return [...this.#tasks.values()];
  }
  get live(): readonly ModelTask[] {
    return this.all.filter(({ state }) => state !== 'cancelled');
  }
  taskOf(event: TaskEvent): ModelTask | undefined {
    return 'taskId' in event ? this.#tasks.get(event.taskId) : undefined;
  }
  holderOf(key: string | undefined): ModelTask | undefined {
    return key === undefined ? undefined : this.live.find(({ definition }) => definition.key === key);
  }

  apply(event: TaskEvent, atMs: number): void {
    if (event.type === 'TaskCreated' && event.definition.schedule.kind !== 'once') {
      const { taskId, definition, nextAtMs } = event;
      this.#tasks.set(taskId, {
        taskId,
        definition,
        state: 'scheduled',
        nextAtMs,
        pausedAtMs: 0,
        runs: new Map(),
        skippedMs: new Set(),
        epochs: [{ schedule: definition.schedule, fromMs: atMs, untilMs: Number.POSITIVE_INFINITY }],
        keysUntilMs: new Map([[definition.key, Number.POSITIVE_INFINITY]]),
      });
    }
    const task = this.taskOf(event);
    if (task === undefined) return;
    if ('nextAtMs' in event && event.nextAtMs !== undefined) task.nextAtMs = event.nextAtMs;
    applyTaskEvent(task, event, atMs);
    const run = 'run' in event && event.run !== undefined ? task.runs.get(event.run) : undefined;
    if (run !== undefined) applyRunEvent(task, run, event);
  }
}

function applyTaskEvent(task: ModelTask, event: TaskEvent, atMs: number): void {
  switch (event.type) {
    case 'TaskUpdated': {
      const { schedule, key } = event.definition;
      const epoch = task.epochs.at(-1);
      if (epoch !== undefined && formatTimes(epoch.schedule) !== formatTimes(schedule)) {
        epoch.untilMs = atMs;
        task.epochs.push({ schedule, fromMs: atMs, untilMs: Number.POSITIVE_INFINITY });
      }
      task.keysUntilMs.set(task.definition.key, atMs).set(key, Number.POSITIVE_INFINITY);
      task.definition = event.definition;
      addSkipped(task, event.unsent);
      return;
    }
    case 'TaskPaused':
      task.state = 'paused';
      task.pausedAtMs = atMs;
      return;
    case 'TaskResumed':
      task.state = 'scheduled';
      addSkipped(task, event.unsent);
      return;
    case 'TaskCancelled':
      task.state = 'cancelled';
      task.keysUntilMs.set(task.definition.key, atMs);
      for (const run of listRuns(task).filter(isOpen)) run.state = 'dropped';
      return;
    case 'DueTimesSkipped':
      if (event.dropped !== 'excluded') addSkipped(task, event.occurrences);
      return;
    case 'ExecutionClaimed':
    case 'ExecutionOpened':
      addRun(task, event, 'schedule', event.scheduledAtMs, event.type === 'ExecutionOpened');
      return;
    case 'ExecutionRequested':
      if (event.backfill === undefined) addRun(task, event, 'manual', atMs, false);
      else addRun(task, event, 'backfill', event.backfill.scheduledAtMs, task.definition.after !== undefined);
      return;
    case 'ExecutionsWithdrawn':
      for (const run of event.runs.flatMap((number) => task.runs.get(number) ?? [])) {
        run.state = 'dropped';
        // A preclaim that is taken back has not used its due time.
        if (run.trigger === 'schedule' && run.dueAtMs > (event.takenThroughMs ?? atMs) && !event.isStopped)
          task.runs.delete(run.run);
      }
      return;
    default:
      return;
  }
}

function applyRunEvent(task: ModelTask, run: ModelRun, event: TaskEvent): void {
  switch (event.type) {
    case 'UpstreamChecked':
      run.recorded = event.upstream;
      if (event.isReleased) release(run);
      return;
    case 'ExecutionRevived':
      // The retry of a waiting run forces it. A run that failed while it waited must wait again.
      if (run.state === 'failed' && run.needsRelease && task.definition.after !== undefined) run.state = 'gated';
      else release(run);
      return;
    case 'ExecutionClaimed':
    case 'AttemptClaimed':
      run.state = 'claimed';
      return;
    case 'AttemptFailed':
    case 'AttemptLost':
    case 'AttemptWithheld':
      run.state = 'queued';
      return;
    case 'ExecutionSucceeded':
      run.state = 'succeeded';
      return;
    case 'ExecutionFailed':
    case 'ExecutionDoubted':
      run.state = 'failed';
      return;
    default:
      return;
  }
}

function release(run: ModelRun): void {
  run.state = 'queued';
  run.needsRelease = false;
}

function addRun(
  task: ModelTask,
  { run, executionId, own }: Pick<Execution, 'run' | 'executionId' | 'own'>,
  trigger: ModelRun['trigger'],
  dueAtMs: number,
  isGated: boolean,
): void {
  task.runs.set(run, {
    run,
    executionId,
    trigger,
    dueAtMs,
    hasOwnBody: own !== undefined,
    state: isGated ? 'gated' : 'queued',
    needsRelease: isGated,
    recorded: [],
  });
}

function addSkipped({ skippedMs }: ModelTask, spans: readonly OccurrenceSpan[] = []): void {
  for (const { fromMs, throughMs, count } of spans) {
    const stepMs = count === 1 ? 0 : (throughMs - fromMs) / (count - 1);
    for (let at = 0; at < count; at += 1) skippedMs.add(fromMs + at * stepMs);
  }
}
