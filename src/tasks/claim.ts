import { ok, type Result, refused } from '../result.ts';
import { mayBeClaimedAhead, whyUnsent } from './ahead.ts';
import { begunRuns, firstOf, mustWaitForTurn } from './backfill.ts';
import { requested } from './by-hand.ts';
import { firstInTimeMs, latestDueMs, lookAtMs, nextDueMs, type SchedulePlanner } from './due-times.ts';
import type { StateMeta } from './entities.ts';
import type { Pair, Precondition } from './entry.ts';
import { HELD_LEVEL } from './entry-version.ts';
import type { ClaimHolder, ExecutionClaimed, TaskEvent } from './event.ts';
import { type Attempt, type Execution, scheduledExecutionId } from './execution.ts';
import { MISFIRE_AFTER_MS, MISFIRE_MAX_DEFAULT, OPEN_RUNS_MAX, WAITED_MAX_MS } from './limits.ts';
import type { SkipReason, Task } from './task.ts';

/** The leader's decision at a due time: which node sends the callback, and when the task is due next. */

export interface ClaimContext {
  readonly nowMs: number;
  /** How long before its due time a task may be claimed, if it allows this. */
  readonly aheadMs: number;
  readonly planner: SchedulePlanner;
  /** The node, with its incarnation, that will send the callback. */
  readonly sender: ClaimHolder;
  /** The task has waited for room at its target, and there has been a leader since this time. */
  readonly waitedSinceMs?: number;
  /** The due time before this one was claimed in the same turn, so no more due times are skipped. */
  readonly goesOn?: true;
  /** The run waits for its target, and not for the time of its next attempt. */
  readonly isAwaited?: true;
  /** Since when the target was away. What the task has missed since then is told with this reason. */
  readonly awaySinceMs?: number;
  /** See PassingContext. Absent if it is not known. */
  readonly presentSinceMs?: number;
  /** The newest version of log entries that every member can read. */
  readonly level?: number;
}

/** Why there is no claim. `busy` means that the task has to wait until one of its open executions ends. */
type NoClaim = 'not-due' | 'busy';

interface DueClaim {
  readonly pair: Pair;
  readonly claimed: ExecutionClaimed;
}

export interface PassingContext extends Pick<ClaimContext, 'nowMs' | 'planner' | 'awaySinceMs' | 'level'> {
  /**
   * Since when a leader has looked at due times without a pause. Only what fell due before that can have been missed.
   */
  readonly presentSinceMs: number;
}

/**
 * Skips due times that a policy of the task excludes, and computes the next one. Null if the current due time must be
 * claimed, or has to wait.
 */
export function decidePassingOver(task: Task, passing: PassingContext): Pair | null {
  const { nowMs, planner } = passing;
  const { taskId, version, nextAtMs: dueAtMs } = task;
  if (task.state !== 'scheduled' || dueAtMs === null || dueAtMs > nowMs) return null;
  const { awaySinceMs } = passing;
  const isBusy = task.definition.overlap === 'skip' && begunRuns(task).length > 0;
  const throughMs = isBusy ? nowMs : missedThrough(task, dueAtMs, passing);
  if (throughMs === null) return null;
  const cause = causeOfSkip(isBusy ? 'overlap' : awaySinceMs === undefined ? 'no_sender' : 'target_down', passing);
  return {
    requires: [
      { type: 'task-due', taskId, dueAtMs },
      { type: 'task-version', taskId, version },
    ],
    events: [
      {
        type: 'DueTimesSkipped',
        taskId,
        fromMs: dueAtMs,
        throughMs,
        nextAtMs: nextDueMs(task, throughMs, planner),
        ...cause,
      },
    ],
    by: 'schedule',
  };
}

/** Older members know no reasons, and no targets that are away. */
function causeOfSkip(reason: SkipReason, { awaySinceMs, level = 0 }: Pick<ClaimContext, 'awaySinceMs' | 'level'>) {
  if (awaySinceMs !== undefined && reason === 'target_down') return { reason, awaySinceMs };
  return level < HELD_LEVEL ? {} : { reason };
}

/** Why earlier due times are not sent, if a later one takes their place. */
function whyPassedOver(task: Task, dueAtMs: number, context: ClaimContext): SkipReason {
  const { nowMs, awaySinceMs, presentSinceMs = nowMs } = context;
  if (awaySinceMs !== undefined) return 'target_down';
  if (dueAtMs < presentSinceMs - MISFIRE_AFTER_MS) return 'no_sender';
  return task.definition.overlap === 'allow' ? 'no_room' : 'overlap';
}

/** Whether nobody could send it when it was due: no node was there, or all scheduling was paused. */
const wasMissed = (dueAtMs: number, { nowMs, presentSinceMs, awaySinceMs }: PassingContext): boolean =>
  awaySinceMs === undefined && dueAtMs < Math.min(nowMs, presentSinceMs) - MISFIRE_AFTER_MS;

/** Whether a missed run could only be sent after the end of its schedule. Days off are over before it is sent. */
function comesTooLate({ definition: { schedule } }: Task, dueAtMs: number, passing: PassingContext): boolean {
  const endsAtMs = schedule.kind === 'once' ? undefined : schedule.within?.endsAtMs;
  if (endsAtMs === undefined || !wasMissed(dueAtMs, passing)) return false;
  return endsAtMs < (passing.planner.offUntilMs(schedule, passing.nowMs) ?? passing.nowMs);
}

/**
 * Days off are off, also for what was missed before them: it waits until they are over. A run that has begun belongs to
 * its day, and so does one that waits for its target. Without an execution, this is about the next due time. Null if it
 * need not wait.
 */
export function keptUntilMs(task: Task, execution: Execution | undefined, passing: PassingContext): number | null {
  const hasBegun = execution !== undefined && (whyUnsent(execution) === null || execution.revivedAtMs !== undefined);
  const dueAtMs = execution === undefined ? task.nextAtMs : execution.scheduledAtMs;
  if (task.state !== 'scheduled' || hasBegun || dueAtMs === null || !wasMissed(dueAtMs, passing)) return null;
  return passing.planner.offUntilMs(task.definition.schedule, passing.nowMs);
}

export function putOff(task: Task, execution: Execution | undefined, untilMs: number): Pair {
  const { taskId, version, nextAtMs } = task;
  if (execution === undefined)
    return {
      requires: [
        { type: 'task-due', taskId, dueAtMs: nextAtMs ?? 0 },
        { type: 'task-version', taskId, version },
      ],
      events: [{ type: 'RunPutOff', taskId, untilMs }],
      by: 'schedule',
    };
  const { run, attempts } = execution;
  return {
    requires: [{ type: 'attempt-due', taskId, run, attempt: (attempts.at(-1)?.number ?? 0) + 1 }],
    events: [{ type: 'RunPutOff', taskId, run, untilMs }],
    by: 'schedule',
  };
}

/** The end of what was missed, if the task does not want it to be sent. Null if this due time has to be sent. */
function missedThrough(task: Task, dueAtMs: number, passing: PassingContext): number | null {
  const { nowMs, presentSinceMs, awaySinceMs, planner } = passing;
  const { misfire, schedule } = task.definition;
  const isUnwanted = misfire === 'skip' || comesTooLate(task, dueAtMs, passing);
  // The owner asked for an instant that had just passed.
  if (!isUnwanted || (schedule.kind === 'once' && dueAtMs <= task.updatedAtMs)) return null;
  // A due time that waits for room at its target, or for an earlier run, was not missed, however long that takes. One
  // that waits for a target that is away was missed when the next one is due, whether there was a leader or not.
  const oldestKeptMs =
    awaySinceMs === undefined
      ? Math.min(nowMs, presentSinceMs) - MISFIRE_AFTER_MS
      : Math.min(nowMs - MISFIRE_AFTER_MS, latestDueMs(task, dueAtMs, nowMs, planner));
  return dueAtMs < oldestKeptMs ? oldestKeptMs - 1 : null;
}

/** Null unless a node holds the run, and it has fallen due just now. If that is long ago, its node may have slept. */
export function decideFallenDue({ taskId, run, state, scheduledAtMs }: Execution, nowMs: number): Pair | null {
  if (state !== 'held' || nowMs < scheduledAtMs || nowMs - scheduledAtMs > MISFIRE_AFTER_MS) return null;
  return {
    requires: [
      { type: 'task-scheduled', taskId },
      { type: 'attempt-open', taskId, run, attempt: 1 },
    ],
    events: [{ type: 'ExecutionFellDue', taskId, run }],
    by: 'schedule',
  };
}

/**
 * Whether a run that a node had ahead of its time was missed together with as many later ones as `latest` or `all` send.
 * A run that has fallen due at its node was not missed. Older entries cannot tell that.
 */
function isMadeUpFor(task: Task, { scheduledAtMs: dueAtMs, attempts }: Execution, passing: PassingContext): boolean {
  if ((passing.level ?? 0) < HELD_LEVEL || !wasMissed(dueAtMs, passing)) return false;
  if (attempts.some(({ claimedAtMs }) => claimedAtMs >= dueAtMs)) return false;
  const { misfire, misfireMax = MISFIRE_MAX_DEFAULT } = task.definition;
  let laterMs: number | null = dueAtMs;
  for (let wanted = misfire === 'all' ? misfireMax : 1; wanted > 0; wanted -= 1) {
    laterMs = nextDueMs(task, laterMs, passing.planner);
    if (laterMs === null || !wasMissed(laterMs, passing)) return false;
  }
  return true;
}

/**
 * Leaves out a run that was missed, if its task does not want missed runs to be sent. A node may have held it ahead of
 * its time, and have been lost with all others: then nobody knows whether it was sent. Null if it has to be sent.
 */
export function decideLeavingOut(task: Task, execution: Execution, passing: PassingContext): Pair | null {
  const { taskId, run, scheduledAtMs, attempts } = execution;
  const why = whyUnsent(execution);
  // Such a run counts already, and the task would end without having had all of its runs.
  if (task.definition.maxRuns !== undefined && !comesTooLate(task, scheduledAtMs, passing)) return null;
  // Somebody has asked for it since.
  if (task.state !== 'scheduled' || why === null || execution.revivedAtMs !== undefined) return null;
  if (missedThrough(task, scheduledAtMs, passing) === null && !isMadeUpFor(task, execution, passing)) return null;
  const isKnown = (passing.level ?? 0) >= HELD_LEVEL;
  const skipped = { type: 'DueTimesSkipped', taskId, fromMs: scheduledAtMs, throughMs: scheduledAtMs } as const;
  const withdrawn = { type: 'ExecutionsWithdrawn', taskId, runs: [run], takenThroughMs: null } as const;
  return {
    requires: [{ type: 'attempt-due', taskId, run, attempt: (attempts.at(-1)?.number ?? 0) + 1 }],
    events: [
      isKnown ? { ...skipped, reason: why === 'node_lost' ? why : 'no_sender' } : skipped,
      isKnown ? { ...withdrawn, isSkipped: true } : withdrawn,
    ],
    by: 'schedule',
  };
}

export function decideClaim(task: Task, context: ClaimContext): Result<DueClaim, NoClaim> {
  const { nowMs, aheadMs, planner, sender } = context;
  const { taskId, definition, openRuns, nextAtMs: dueAtMs } = task;
  // A run that waits for the end of days off would be sent at once if a node had it ahead of time.
  const dueByMs = nowMs + (mayBeClaimedAhead(definition) && task.putOff === undefined ? aheadMs : 0);
  if (task.state !== 'scheduled' || dueAtMs === null || (lookAtMs(task) ?? dueAtMs) > dueByMs)
    return refused('not-due');
  const { overlap, maxRuns } = definition;
  const begun = begunRuns(task);
  const mustWait = (overlap === 'skip' || overlap === 'queue') && begun.length > 0;
  if (mustWait || openRuns.length >= OPEN_RUNS_MAX) return refused('busy');
  const scheduledAtMs = context.goesOn === true ? dueAtMs : firstToSend(task, dueAtMs, context);
  const run = task.runCount + 1;
  const isLast = maxRuns !== undefined && (task.scheduledRuns ?? 0) + 1 >= maxRuns;
  const claimed: ExecutionClaimed = {
    type: 'ExecutionClaimed',
    taskId,
    run,
    executionId: scheduledExecutionId(taskId, scheduledAtMs),
    scheduledAtMs,
    nextAtMs: isLast ? null : nextDueMs(task, scheduledAtMs, planner),
    attempt: 1,
    ...sender,
  };
  const requires: Precondition[] = [
    { type: 'task-due', taskId, dueAtMs },
    { type: 'run-is-next', taskId, run },
    // The schedule may have been replaced in the meantime. The new one may have the same next due time, but a different
    // one after it.
    { type: 'task-version', taskId, version: task.version },
  ];
  const events: TaskEvent[] = [claimed];
  if (scheduledAtMs > dueAtMs)
    events.unshift({
      type: 'DueTimesSkipped',
      taskId,
      fromMs: dueAtMs,
      throughMs: scheduledAtMs - 1,
      ...causeOfSkip(whyPassedOver(task, dueAtMs, context), context),
    });
  if (overlap === 'replace' && begun.length > 0) {
    requires.push({ type: 'executions-open', taskId, runs: begun });
    events.unshift({ type: 'ExecutionsWithdrawn', taskId, runs: begun, takenThroughMs: null });
  }
  return ok({ pair: { requires, events, by: 'schedule' }, claimed });
}

/** The due time that is sent next. All earlier ones are skipped. */
function firstToSend(task: Task, knownMs: number, { nowMs, planner, waitedSinceMs = nowMs }: ClaimContext): number {
  const dueAtMs = firstInTimeMs(task, knownMs, nowMs, planner);
  const { misfire, misfireMax = MISFIRE_MAX_DEFAULT, overlap, limit } = task.definition;
  // Due times that waited for an earlier run are combined into the latest one.
  if (overlap === 'queue') return latestDueMs(task, dueAtMs, nowMs, planner);
  // A due time that is at most MISFIRE_AFTER_MS late is not a misfire, so each of them is sent in order. Nor is one
  // that only waited for room, up to WAITED_MAX_MS. Tasks with a limit wait all the time, and should not be that late
  // then.
  const missedBeforeMs = overlap === 'allow' && limit === undefined ? Math.min(waitedSinceMs, nowMs) : nowMs;
  const oldestKeptMs = Math.max(missedBeforeMs - MISFIRE_AFTER_MS, nowMs - WAITED_MAX_MS);
  if (dueAtMs >= oldestKeptMs) return dueAtMs;
  const latestMs = latestDueMs(task, dueAtMs, oldestKeptMs - 1, planner);
  return misfire === 'all' ? newestOf(task, dueAtMs, latestMs, misfireMax, planner) : latestMs;
}

/** The first of the last `count` due times between `dueAtMs` and `latestMs`. Both of these are due times themselves. */
function newestOf(task: Task, dueAtMs: number, latestMs: number, count: number, planner: SchedulePlanner): number {
  // Most outages miss only a few due times. A short walk forward then shows that all of them can be sent.
  let next: number | null = dueAtMs;
  for (let seen = 1; seen < count && next !== null && next < latestMs; seen += 1) next = nextDueMs(task, next, planner);
  if (next === null || next >= latestMs) return dueAtMs;
  // Going back one by one would take a search for each. Instead, all times of a span are listed, and the span doubles
  // until there are enough.
  for (let spanMs = MISFIRE_AFTER_MS; ; spanMs *= 2) {
    const times = dueTimesFrom(task, Math.max(dueAtMs, latestMs - spanMs), latestMs, planner);
    if (times.length >= count) return times.at(-count) ?? latestMs;
  }
}

function dueTimesFrom(task: Task, fromMs: number, throughMs: number, planner: SchedulePlanner): readonly number[] {
  const times: number[] = [];
  for (let at = nextDueMs(task, fromMs - 1, planner); at !== null && at <= throughMs; at = nextDueMs(task, at, planner))
    times.push(at);
  return times;
}

export function decideAttempt(task: Task, execution: Execution, context: ClaimContext): Result<Pair, NoClaim> {
  if (task.state !== 'scheduled' || execution.state !== 'waiting') return refused('not-due');
  const { nextAttemptAtMs } = execution;
  const isDue = context.isAwaited === true || (nextAttemptAtMs !== null && nextAttemptAtMs <= context.nowMs);
  if (!isDue) return refused('not-due');
  const { taskId, run } = execution;
  const attempt = (execution.attempts.at(-1)?.number ?? 0) + 1;
  const requires: Precondition[] = [{ type: 'attempt-due', taskId, run, attempt }];
  const events: TaskEvent[] = [{ type: 'AttemptClaimed', taskId, run, attempt, ...context.sender }];
  const { backfill } = execution;
  if (backfill === undefined) return ok({ requires, events, by: 'schedule' });
  if (mustWaitForTurn(task, execution, context.nowMs)) return refused('busy');
  // As this run begins, the next one takes its place.
  const next = firstOf(backfill.left, task, context.planner);
  if (next !== null) {
    const plan = { ...backfill, ...next, sinceMs: execution.scheduledAtMs + 1 };
    requires.push({ type: 'run-is-next', taskId, run: task.runCount + 1 });
    events.push(requested(task, task.runCount + 1, plan));
  }
  return ok({ requires, events, by: 'schedule' });
}

/**
 * Whether a claim was made for an earlier start of its node. Claims of old versions do not name the instance. If such a
 * claim is older than the current start of the node, its instance is gone, even if the name and the number are the
 * same.
 */
export const isOfAnEarlierStart = ({ nodeId, instance, claimedAtMs }: Attempt, { nodes }: StateMeta): boolean =>
  instance === undefined && claimedAtMs < (nodes[nodeId]?.startedAtMs ?? 0);
