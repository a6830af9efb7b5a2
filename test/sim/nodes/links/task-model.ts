import { createCalendarPlanner, schedulePlanner } from '../../../../src/node/scheduler/schedule-planner.ts';
import type { Calendars, OccurrenceSpan, Schedule } from '../../../../src/schedule/types.ts';
import type {
  ExecutionRequested,
  ExecutionsWithdrawn,
  TaskCreated,
  TaskEvent,
} from '../../../../src/tasks/evolve/event.ts';
import type { Execution, UpstreamRun } from '../../../../src/tasks/execution.ts';
import type { DueSpan, Occurrence, TaskDefinition, TaskId } from '../../../../src/tasks/task.ts';
import { formatTimes, nextDueMs, nextOccurrence, restrictionsOf, toOccurrence } from './schedule-times.ts';

/**
 * The recurring tasks and their runs, built from committed events alone. Nothing in this folder may import
 * `src/tasks/upstream`, or the checkers would repeat its mistakes.
 */

/** A decision rests on reads. What was committed up to this long before its entry was written is concurrent with it. */
export const CONCURRENT_MS = 500;
/** After downtime, `misfire` applies to a run that is later than this. */
export const LATE_MS = 10_000;
/** Likewise without downtime, for a task with `overlap: allow` and no limit. */
export const QUEUED_LATE_MS = 60_000;

/** Both times of a manual run are the time of its request. */
export interface ModelRun extends Occurrence, Pick<Execution, 'run' | 'executionId' | 'trigger'> {
  readonly hasOwnBody: boolean;
  /** A `gated` run waits for upstream tasks. A `dropped` one was skipped or cancelled. */
  state: 'gated' | 'queued' | 'claimed' | 'succeeded' | 'failed' | 'dropped';
  /** The run was gated, and has been neither released nor forced. */
  needsRelease: boolean;
  /** The items of its last `UpstreamChecked`. */
  recorded: readonly UpstreamRun[];
  /** The time from which its `start_within` counts, once it is released. */
  readyAtMs?: number;
  releasedAtMs?: number;
  /** A scheduled run that was opened more than `LATE_MS` after its due time. */
  isOpenedLate?: boolean;
  /** When its request ended, and when the log recorded that. */
  success?: { readonly endedAtMs: number; readonly recordedAtMs: number };
  hasAttempt: boolean;
  hasFailedAttempt: boolean;
  /** A client has retried or forced it. */
  isRevived: boolean;
  /** Retention has deleted it. */
  isPruned: boolean;
  /** Every backfill is a repair, of a chain or of one step. */
  chain?: 'trial' | 'repair';
  /** For a trial: the runs of its upstream tasks that were created in the same decision. */
  readonly peers: Map<ModelTask, ModelRun>;
  backfill?: ModelBackfill;
  /** For a backfill: the due times that follow this run, until the next run exists. */
  left: readonly DueSpan[];
  /** Its first delivery is repetition 0. */
  repetition: number;
  /**
   * How it ended, if its state does not show that. `stopped` may have reached the target, and includes `unknown`.
   * `blocked` is a repetition whose upstream run has ended badly. `withdrawn` is any other backfill run that never started.
   */
  ending?: 'stopped' | 'blocked' | 'withdrawn' | undefined;
  /** It was a dead letter when a backfill started a new run for its time. */
  isRepaired: boolean;
}

/** What one request has asked of one task. */
export interface ModelBackfill {
  readonly firstRun: number;
  readonly requestedAtMs: number;
  readonly isAgain: boolean;
  /** The nominal times, according to the schedule at the request. */
  readonly times: readonly number[];
  /** The repetitions of its upstream tasks that were requested in the same decision. */
  readonly follows: Map<ModelTask, ModelBackfill>;
}

/** A time in which a task had one schedule. Its calendars are inlined. */
export interface Epoch {
  readonly schedule: Schedule;
  readonly fromMs: number;
  untilMs: number;
}

export interface ModelTask {
  readonly taskId: TaskId;
  definition: TaskDefinition;
  /** The schedule of its last epoch. */
  schedule: Schedule;
  state: 'scheduled' | 'paused' | 'completed' | 'cancelled';
  nextAtMs: number | null;
  /** The pending runs that the last change has carried over. */
  carried: readonly Occurrence[];
  /** When the task last got a due time after it had none. */
  reopenedAtMs: number;
  /** When it was last updated or resumed. */
  editedAtMs: number;
  /** When a skipped run last gave the task at its `max_runs` another due time. */
  regainedAtMs?: number;
  pausedAtMs: number;
  readonly runs: Map<number, ModelRun>;
  /** The occurrences that were skipped, or that passed during a pause. */
  readonly skipped: Occurrence[];
  readonly epochs: Epoch[];
  /** Each key that the task has had, and when it lost the key or was cancelled. */
  readonly keysUntilMs: Map<string | undefined, number>;
}

export const isOpen = ({ state }: ModelRun): boolean => state === 'gated' || state === 'queued' || state === 'claimed';
export const inheritsSchedule = ({ definition }: ModelTask): boolean => definition.schedule.format === '@after';
export const listRuns = ({ runs }: ModelTask): readonly ModelRun[] => [...runs.values()];
export const listGatedRuns = (task: ModelTask): readonly ModelRun[] =>
  listRuns(task).filter(({ state }) => state === 'gated');
export const listRunsOfTime = (task: ModelTask, atMs: number): readonly ModelRun[] =>
  listRuns(task).filter(({ trigger, nominalMs }) => trigger !== 'manual' && nominalMs === atMs);
/** Only a run for a due time counts. */
export const isDeadLetter = ({ state, trigger, ending, isRepaired, isPruned }: ModelRun): boolean =>
  state === 'failed' && trigger !== 'manual' && ending === undefined && !isRepaired && !isPruned;
export const hasOpenChainRun = (task: ModelTask): boolean =>
  listRuns(task).some((run) => run.chain !== undefined && isOpen(run));

export const listScheduledRuns = (task: ModelTask): readonly ModelRun[] =>
  listRuns(task).filter(({ trigger }) => trigger === 'schedule');
export const findNextOccurrence = ({ nextAtMs, carried, schedule }: ModelTask): Occurrence | undefined =>
  nextAtMs === null
    ? undefined
    : (carried.find(({ dueAtMs }) => dueAtMs === nextAtMs) ?? toOccurrence(schedule, nextAtMs));

export const formatTask = ({ taskId, definition }: ModelTask): string => `${definition.key} (${taskId})`;
export const formatTime = (atMs: number): string => new Date(atMs).toISOString().slice(5, 23);
export const formatRun = (task: ModelTask, { run, trigger, dueAtMs }: ModelRun): string =>
  `run ${run} of ${formatTask(task)}, by ${trigger} for ${formatTime(dueAtMs)},`;

/** Records until when a condition has held for the subject. */
export function trackUntil<Subject>(
  untilMs: Map<Subject, number>,
  subject: Subject,
  holds: boolean,
  nowMs: number,
): void {
  untilMs.set(subject, holds ? Number.POSITIVE_INFINITY : Math.min(untilMs.get(subject) ?? 0, nowMs));
}

export class TaskModel {
  readonly planner = createCalendarPlanner(schedulePlanner, () => this.#calendars);
  /** The times in which the simulation has taken the whole cluster down. */
  readonly outages: DueSpan[] = [];
  /** The paused job types of the only app. Null is the whole app. */
  pausedJobs: readonly (string | null)[] = [];
  jobsResumedAtMs = 0;
  /** The steps of each decision that has started a trial or a repair. */
  readonly chainRequests: (readonly ModelTask[])[] = [];
  readonly #tasks = new Map<TaskId, ModelTask>();
  readonly #lastHolders = new Map<string | undefined, ModelTask>();
  #calendars: Calendars = {};

  /** Includes the finished tasks. */
  get all(): readonly ModelTask[] {
    return [...this.#tasks.values()];
  }
  get live(): readonly ModelTask[] {
    return this.all.filter(({ state }) => state === 'scheduled' || state === 'paused');
  }
  taskOf(event: TaskEvent): ModelTask | undefined {
    return 'taskId' in event ? this.#tasks.get(event.taskId) : undefined;
  }
  holderOf(key: string | undefined): ModelTask | undefined {
    return key === undefined ? undefined : this.live.find(({ definition }) => definition.key === key);
  }
  /** A completed task keeps its key until another task takes it, or retention deletes it. */
  completedHolderOf(key: string): ModelTask | undefined {
    const task = this.#lastHolders.get(key);
    return task?.state === 'completed' && task.definition.key === key ? task : undefined;
  }
  isJobPaused({ definition: { jobType } }: ModelTask): boolean {
    return jobType !== undefined && this.pausedJobs.some((job) => job === null || job === jobType);
  }

  apply(event: TaskEvent, atMs: number): void {
    if (event.type === 'TaskCreated' && event.definition.schedule.kind !== 'once') this.#addTask(event);
    if (event.type === 'JobPausesSet') {
      if (event.jobs.length < this.pausedJobs.length) this.jobsResumedAtMs = atMs;
      this.pausedJobs = event.jobs;
    }
    if (event.type === 'CalendarSet') {
      this.#calendars = { ...this.#calendars, [event.name]: event.days };
      for (const task of this.all) this.#updateSchedule(task, atMs);
    }
    const task = this.taskOf(event);
    if (task === undefined) return;
    if ('nextAtMs' in event && event.nextAtMs !== undefined) {
      if (task.nextAtMs === null && event.type !== 'DueTimesSkipped') task.reopenedAtMs = atMs;
      if (task.nextAtMs === null && event.type === 'DueTimesSkipped') task.regainedAtMs = atMs;
      task.nextAtMs = event.nextAtMs;
    }
    if ('plan' in event && event.plan !== undefined) task.carried = event.plan.carried ?? [];
    applyTaskEvent(task, event, atMs);
    if (event.type === 'TaskCreated' || event.type === 'TaskUpdated') {
      this.#lastHolders.set(event.definition.key, task);
      this.#updateSchedule(task, atMs);
    }
    const run = 'run' in event && event.run !== undefined ? task.runs.get(event.run) : undefined;
    if (run !== undefined) applyRunEvent(task, run, event, atMs);
    updateCompletion(task);
  }

  /** Call it after the events of a decision. It ignores which runs the events name, because that is to be checked. */
  linkSteps(events: readonly TaskEvent[]): void {
    const runs = new Map<ModelTask, ModelRun>();
    for (const event of events) {
      if (event.type !== 'ExecutionRequested' || event.chain === undefined) continue;
      const task = this.taskOf(event);
      const run = task?.runs.get(event.run);
      if (task !== undefined && run !== undefined) runs.set(task, run);
    }
    if (runs.size > 0) this.chainRequests.push([...runs.keys()]);
    for (const [{ definition }, run] of runs)
      for (const [upstream, peer] of runs) {
        if (!definition.after?.includes(upstream.definition.key ?? '')) continue;
        if (run.chain === 'trial') run.peers.set(upstream, peer);
        else if (peer.backfill?.isAgain) run.backfill?.follows.set(upstream, peer.backfill);
      }
  }

  #addTask({ taskId, definition, nextAtMs }: TaskCreated): void {
    this.#tasks.set(taskId, {
      taskId,
      definition,
      schedule: definition.schedule,
      state: 'scheduled',
      nextAtMs,
      carried: [],
      reopenedAtMs: 0,
      editedAtMs: 0,
      pausedAtMs: 0,
      runs: new Map(),
      skipped: [],
      epochs: [],
      keysUntilMs: new Map([[definition.key, Number.POSITIVE_INFINITY]]),
    });
  }

  #updateSchedule(task: ModelTask, atMs: number): void {
    const schedule = this.planner.resolveCalendars(task.definition.schedule);
    const epoch = task.epochs.at(-1);
    if (epoch !== undefined && formatTimes(epoch.schedule) === formatTimes(schedule)) return;
    if (epoch !== undefined) epoch.untilMs = atMs;
    task.epochs.push({ schedule, fromMs: atMs, untilMs: Number.POSITIVE_INFINITY });
    task.schedule = schedule;
  }
}

function updateCompletion(task: ModelTask): void {
  const isDone = task.nextAtMs === null && !listRuns(task).some(isOpen);
  if (task.state === 'completed' && !isDone) task.state = 'scheduled';
  // A calendar may give a paused task due times again, and must not end its pause.
  const mayComplete =
    task.state === 'paused' && restrictionsOf(task.definition.schedule).except?.calendars === undefined;
  if (isDone && (task.state === 'scheduled' || mayComplete)) task.state = 'completed';
}

function applyTaskEvent(task: ModelTask, event: TaskEvent, atMs: number): void {
  switch (event.type) {
    case 'TaskUpdated':
      task.keysUntilMs.set(task.definition.key, atMs).set(event.definition.key, Number.POSITIVE_INFINITY);
      task.definition = event.definition;
      task.editedAtMs = atMs;
      addSkipped(task, event.unsent);
      return;
    case 'TaskPaused':
      task.state = 'paused';
      task.pausedAtMs = atMs;
      return;
    case 'TaskResumed':
      task.state = 'scheduled';
      task.editedAtMs = atMs;
      addSkipped(task, event.unsent);
      return;
    case 'TaskCancelled':
    case 'TaskRemoved':
      if (task.state !== 'cancelled') task.keysUntilMs.set(task.definition.key, atMs);
      task.state = 'cancelled';
      for (const run of listRuns(task).filter(isOpen)) run.state = 'dropped';
      return;
    case 'DueTimesSkipped':
      if (event.dropped !== 'excluded') addSkipped(task, event.occurrences);
      return;
    case 'ExecutionClaimed':
    case 'ExecutionOpened': {
      const run = addRun(task, event, 'schedule', event.scheduledAtMs, event.type === 'ExecutionOpened');
      run.isOpenedLate = atMs - event.scheduledAtMs > LATE_MS;
      return;
    }
    case 'ExecutionRequested':
      addRequestedRun(task, event, atMs);
      return;
    case 'HistoryPruned':
      for (const run of event.runs.flatMap((number) => task.runs.get(number) ?? [])) run.isPruned = true;
      return;
    case 'ExecutionsWithdrawn':
      for (const run of event.runs.flatMap((number) => task.runs.get(number) ?? [])) {
        run.ending = classifyWithdrawal(task, run, event, atMs);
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

function classifyWithdrawal(
  { definition }: ModelTask,
  run: ModelRun,
  { isBlocked, isStopped, isSkipped, takenThroughMs }: ExecutionsWithdrawn,
  atMs: number,
): ModelRun['ending'] {
  if (run.trigger === 'backfill' && !run.hasAttempt) return isBlocked ? 'blocked' : 'withdrawn';
  const isInFlight = run.state === 'claimed' && run.dueAtMs < atMs - CONCURRENT_MS;
  // A replaced run that has failed before counts as failed.
  const isCutOff = definition.overlap === 'replace' && takenThroughMs === null && !isSkipped && !run.hasFailedAttempt;
  return isInFlight && (isStopped || isCutOff) ? 'stopped' : undefined;
}

function applyRunEvent(task: ModelTask, run: ModelRun, event: TaskEvent, atMs: number): void {
  switch (event.type) {
    case 'UpstreamChecked':
      run.recorded = event.upstream;
      if (event.isReleased) release(run, atMs, event.readyAtMs);
      return;
    case 'ExecutionRevived':
      // The retry of a waiting run forces it. A run that failed while it waited must wait again.
      if (run.state === 'failed' && run.needsRelease && task.definition.after !== undefined) run.state = 'gated';
      else release(run, atMs);
      run.isRevived = true;
      run.ending = undefined;
      return;
    case 'ExecutionClaimed':
    case 'AttemptClaimed':
      if (run.backfill?.times.includes(run.nominalMs) && !run.hasAttempt)
        for (const dead of listRunsOfTime(task, run.nominalMs).filter(isDeadLetter)) dead.isRepaired = true;
      run.state = 'claimed';
      run.hasAttempt = true;
      return;
    case 'AttemptFailed':
    case 'AttemptLost':
    case 'AttemptWithheld':
      run.state = 'queued';
      run.hasFailedAttempt ||= event.type === 'AttemptFailed';
      return;
    case 'ExecutionSucceeded':
      run.state = 'succeeded';
      run.success = { endedAtMs: event.endedAtMs, recordedAtMs: atMs };
      return;
    case 'ExecutionFailed':
      run.state = 'failed';
      run.hasFailedAttempt = true;
      return;
    case 'ExecutionDoubted':
      run.state = 'failed';
      run.ending = 'stopped';
      return;
    default:
      return;
  }
}

function release(run: ModelRun, atMs: number, readyAtMs = atMs): void {
  run.releasedAtMs = atMs;
  run.readyAtMs = readyAtMs;
  run.state = 'queued';
  run.needsRelease = false;
}

function addRequestedRun(task: ModelTask, event: ExecutionRequested, atMs: number): void {
  const { backfill, chain } = event;
  const hasUpstream = task.definition.after !== undefined;
  if (backfill === undefined) {
    const run = addRun(task, event, 'manual', atMs, hasUpstream && chain !== undefined);
    if (chain !== undefined) run.chain = 'trial';
    return;
  }
  const { scheduledAtMs, left, again = false } = backfill;
  const previous = chain === undefined ? findPreviousRun(task, scheduledAtMs) : undefined;
  const run = addRun(task, event, 'backfill', scheduledAtMs, hasUpstream);
  run.chain = 'repair';
  run.left = left;
  run.repetition = event.repetition ?? 0;
  run.backfill = previous?.backfill ?? {
    firstRun: run.run,
    requestedAtMs: atMs,
    isAgain: again,
    times: listRequestedTimes(task, event),
    follows: new Map(),
  };
  if (previous !== undefined) previous.left = [];
}

/** Each run of a backfill creates the next one. */
const findPreviousRun = (task: ModelTask, dueAtMs: number): ModelRun | undefined =>
  listRuns(task).findLast(({ left }) =>
    left.some(({ fromMs, throughMs }) => fromMs <= dueAtMs && dueAtMs <= throughMs),
  );

/** Returns the nominal times of a backfill. */
export const listRequestedTimes = (
  task: ModelTask,
  { backfill, shiftMs = 0 }: ExecutionRequested,
): readonly number[] =>
  backfill === undefined ? [] : [backfill.scheduledAtMs - shiftMs, ...listTimesIn(task, backfill.left)];

/** Returns the nominal times of the due times in the spans. */
export function listTimesIn({ schedule }: ModelTask, spans: readonly DueSpan[]): readonly number[] {
  const times: number[] = [];
  for (const { fromMs, throughMs } of spans)
    for (let atMs = nextDueMs(schedule, fromMs - 1); atMs <= throughMs; atMs = nextDueMs(schedule, atMs))
      times.push(toOccurrence(schedule, atMs).nominalMs);
  return times;
}

function addRun(
  task: ModelTask,
  { run, executionId, own, shiftMs = 0 }: Pick<Execution, 'run' | 'executionId' | 'own' | 'shiftMs'>,
  trigger: ModelRun['trigger'],
  dueAtMs: number,
  isGated: boolean,
): ModelRun {
  const added: ModelRun = {
    run,
    executionId,
    trigger,
    nominalMs: dueAtMs - shiftMs,
    dueAtMs,
    hasOwnBody: own !== undefined,
    state: isGated ? 'gated' : 'queued',
    needsRelease: isGated,
    recorded: [],
    hasAttempt: false,
    hasFailedAttempt: false,
    isRevived: false,
    isPruned: false,
    peers: new Map(),
    left: [],
    repetition: 0,
    isRepaired: false,
  };
  task.runs.set(run, added);
  return added;
}

export const listNominalTimes = (spans: readonly OccurrenceSpan[] = []): readonly number[] =>
  spans.flatMap(({ fromMs, throughMs, count }) => {
    const stepMs = count === 1 ? 0 : (throughMs - fromMs) / (count - 1);
    return Array.from({ length: count }, (_, at) => fromMs + at * stepMs);
  });

function addSkipped({ skipped, schedule }: ModelTask, spans: readonly OccurrenceSpan[] | undefined): void {
  for (const nominalMs of listNominalTimes(spans)) {
    const planned = nextOccurrence(schedule, nominalMs - 1);
    skipped.push(planned.nominalMs === nominalMs ? planned : { nominalMs, dueAtMs: nominalMs });
  }
}
