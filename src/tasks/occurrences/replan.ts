import type { IntervalSchedule } from '../../schedule/types.ts';
import type { BackwardClockStep, ClockJump, StateMeta } from '../entities.ts';
import type { ClockCorrection } from '../evolve/event.ts';
import { closeExecution, isEnded } from '../evolve/evolve-execution.ts';
import { rewindOccurrences } from '../evolve/evolve-occurrences.ts';
import { setIntervalAnchor } from '../evolve/evolve-task.ts';
import type { Execution } from '../execution.ts';
import {
  CLOCK_CORRECTION_TOLERANCE_MS,
  CLOCK_RESTART_TOLERANCE_MS,
  INSTANT_PAST_MAX_MS,
  MISFIRE_AFTER_MS,
} from '../limits.ts';
import type { LogDecision } from '../log/entry.ts';
import { getNamespacedKey } from '../namespaced-key.ts';
import { getJobDeadlineMs } from '../runs/job.ts';
import { isFutureRun, wasWithdrawnUnsent } from '../runs/preclaim.ts';
import { type DueSpan, TASK_ID_EPOCH_MS, type Task } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';
import { mergeSpans } from './due-spans.ts';
import { nextDueMs, type SchedulePlanner } from './due-times.ts';
import { removeJitter } from './same-schedule.ts';

/**
 * Replanning: the leader's decisions for tasks whose next due time may no longer match their schedule, after a clock
 * correction, a time zone update or a calendar change. The functions return null if nothing has to change.
 */

/** Whether a wrong clock may have affected the task's data. */
export const isAffectedByClockStep = (task: TaskSummary, { sinceMs }: BackwardClockStep): boolean => {
  const { lastScheduledAtMs, lastSuccessMs = 0, updatedAtMs, finishedAtMs, records, openRuns, putOff } = task;
  const lastAtMs = records.at(-1)?.atMs ?? 0;
  const lastTouchedAtMs = Math.max(lastScheduledAtMs ?? 0, lastSuccessMs, updatedAtMs, finishedAtMs ?? 0, lastAtMs);
  return lastTouchedAtMs > sinceMs || openRuns.length > 0 || putOff !== undefined;
};

/** Corrects a task after the clock stepped back. `newest` holds its latest executions, newest first. */
export function replanAfterBackwardStep(
  task: Task,
  newest: readonly Execution[],
  setBack: BackwardClockStep,
  nowMs: number,
  planner: SchedulePlanner,
): LogDecision | null {
  const byMs = setBack.fromMs - setBack.toMs;
  const isLater = (ms: number | null | undefined): boolean => (ms ?? 0) > nowMs;
  // A change to a task never fires due times from before the change.
  const changedAtMs = isLater(task.updatedAtMs) ? Math.min(nowMs, task.updatedAtMs - byMs) : task.updatedAtMs;
  // Due times that were skipped in favour of a later run are not sent now, because the misfire policy has already
  // decided.
  const passedMs = newest
    .filter((one) => one.trigger === 'schedule' && !wasWithdrawnUnsent(one) && one.scheduledAtMs <= nowMs)
    .map(({ scheduledAtMs }) => scheduledAtMs);
  const takenThroughMs = Math.max(setBack.sinceMs, changedAtMs, ...passedMs);
  const { schedule } = task.definition;
  const anchorMs = schedule.kind === 'every' ? rewindAnchor(schedule, takenThroughMs) : undefined;
  const anchored = anchorMs === undefined ? task : setIntervalAnchor(task, anchorMs);
  // Preclaimed executions whose due time had not arrived even by the wrong clock. No request was sent for them, and
  // their holder would otherwise wait for the full size of the step.
  const preclaimed = newest.filter((one) => !isEnded(one) && isFutureRun(one, setBack.fromMs));
  const adjustedRuns = newest.map((one) =>
    preclaimed.includes(one) ? closeExecution(one, 'CANCEL', null, nowMs) : one,
  );
  const isOnce = schedule.kind === 'once';
  const isKept = task.finishedAtMs !== null || isOnce;
  const sentEarly = isKept ? [] : sentEarlyOf(anchored, adjustedRuns, takenThroughMs, setBack, planner);
  const computedMs = isKept
    ? null
    : nextDueMs({ ...rewindOccurrences(anchored, takenThroughMs), sentEarly }, takenThroughMs, planner);
  const nextAtMs = isOnce && preclaimed.length > 0 ? schedule.atMs : (computedMs ?? task.nextAtMs);
  const runs = newest
    .filter(({ state, createdAtMs, endedAtMs, revivedAtMs, nextAttemptAtMs, attempts }) => {
      // An extension of a job's deadline stores no timestamp, but a correct deadline cannot be this far away.
      if (state === 'running' && isLater((nextAttemptAtMs ?? 0) - getJobDeadlineMs(task.definition))) return true;
      const last = attempts.at(-1);
      return [createdAtMs, endedAtMs, revivedAtMs, last?.endedAtMs, last?.startedAtMs, last?.word?.atMs].some(isLater);
    })
    .map(({ run }) => run);
  const { createdAtMs, updatedAtMs, finishedAtMs, lastScheduledAtMs, lastSuccessMs } = task;
  const timestamps = [createdAtMs, updatedAtMs, finishedAtMs, lastScheduledAtMs, lastSuccessMs];
  // A postponed task is always replanned: by the correct time, the excluded days may no longer apply.
  if (
    task.putOff === undefined &&
    nextAtMs === task.nextAtMs &&
    runs.length + preclaimed.length === 0 &&
    !timestamps.some(isLater)
  )
    return null;
  const anchor = anchorMs === undefined ? {} : { anchorMs };
  const decision = createReplanDecision(task, nextAtMs, { takenThroughMs, sentEarly, runs, byMs, ...anchor });
  return preclaimed.length === 0 ? decision : addWithdrawal(decision, task, preclaimed);
}

function addWithdrawal(
  { requires, events, by }: LogDecision,
  { taskId }: Task,
  preclaimed: readonly Execution[],
): LogDecision {
  const runs = preclaimed.map(({ run }) => run);
  return {
    requires: [...requires, { type: 'executions-open', taskId, runs }],
    events: [...events, { type: 'ExecutionsWithdrawn', taskId, runs, takenThroughMs: null }],
    by,
  };
}

/**
 * Corrects a task after a clock that was behind stepped forward. A task that was created or changed while the clock was
 * behind is newer than its timestamp, so due times before the real time of the change are not sent. A one-time task is
 * still sent, because the client chose its instant independently of the clock.
 */
export function replanAfterForwardStep(
  task: Task,
  { setBack, leaps }: StateMeta,
  planner: SchedulePlanner,
): LogDecision | null {
  const { nextAtMs, updatedAtMs, definition } = task;
  const leap = leaps?.find(({ fromMs }) => fromMs >= updatedAtMs);
  if (leap === undefined || nextAtMs === null || definition.schedule.kind === 'once') return null;
  const estimatedMs = estimateChangeTimeMs(task, leap, setBack);
  if (estimatedMs === null) return null;
  // The change preceded the forward step. If that step was shorter than the step back, the estimate can lie after it.
  const sinceMs = Math.min(estimatedMs, leap.toMs);
  if (nextAtMs > sinceMs) return null;
  const laterMs = nextDueMs(task, sinceMs, planner);
  return laterMs === null ? null : createReplanDecision(task, laterMs);
}

/**
 * Estimates the real time at which the task was changed. Returns null if the clock appears to have been correct then.
 */
function estimateChangeTimeMs(task: Task, leap: ClockJump, setBack: BackwardClockStep | undefined): number | null {
  const { updatedAtMs, records } = task;
  const jumpMs = leap.toMs - leap.fromMs;
  if (updatedAtMs < TASK_ID_EPOCH_MS) return updatedAtMs + jumpMs;
  if (setBack === undefined || updatedAtMs < setBack.toMs) return null;
  const behindMs = setBack.fromMs - setBack.toMs;
  // Time that passes while no node is running either lengthens the forward step or shortens the backward step.
  const discrepancyMs = jumpMs - behindMs;
  // Outside this tolerance, the cluster was simply down for a while, and the due times of that period are sent as
  // usual.
  if (discrepancyMs < -CLOCK_CORRECTION_TOLERANCE_MS || discrepancyMs > CLOCK_RESTART_TOLERANCE_MS) return null;
  // If this record exists, no client changed the task. Only its timestamp was corrected, some time after the clock
  // stepped back.
  const wasCorrected = records.some(({ type, atMs }) => type === 'TaskReplanned' && atMs === updatedAtMs);
  return wasCorrected ? sentThroughMs(task, setBack) : updatedAtMs + behindMs;
}

/**
 * Returns the time through which the task's due times were sent before the clock stepped back. Runs that had just
 * become due may not have been sent yet.
 */
function sentThroughMs({ sentEarly = [] }: Task, { fromMs }: BackwardClockStep): number {
  const last = sentEarly.findLast(({ throughMs }) => throughMs <= fromMs);
  return Math.max(fromMs - MISFIRE_AFTER_MS, last?.throughMs ?? fromMs);
}

/**
 * An interval that was created while the clock was ahead would start in the future. Its anchor moves back by as many
 * whole periods as necessary.
 */
function rewindAnchor({ anchorMs, everyMs }: IntervalSchedule, nowMs: number): number | undefined {
  return anchorMs <= nowMs ? undefined : anchorMs - Math.ceil((anchorMs - nowMs) / everyMs) * everyMs;
}

/**
 * Recomputes the next due time after a time zone database update. The new rules may merely have moved a due time that
 * was already used. If the first new due time is closer to the used one than to the next one under the old rules, it is
 * treated as the same run and skipped.
 */
export function replanAfterTzdataChange(task: TaskSummary, planner: SchedulePlanner): LogDecision | null {
  const { schedule } = task.definition;
  if (task.state !== 'scheduled' || task.nextAtMs === null) return null;
  if (schedule.kind !== 'cron' || schedule.timezone === 'UTC') return null;
  const takenMs = task.lastScheduledAtMs;
  const sinceMs = Math.max(takenMs ?? 0, task.updatedAtMs);
  // The due time predates the client's last change, which did not affect it, so it stays due.
  if (task.nextAtMs <= sinceMs) return null;
  let nextAtMs = nextDueMs(task, sinceMs, planner);
  // Jitter can delay a due time that had already passed when the task got this schedule. Such a run was never intended.
  if (nextAtMs !== null && nextAtMs < task.nextAtMs && schedule.within?.jitter !== undefined) {
    const unjitteredMs = planner.movedFireMs(schedule, removeJitter(schedule), nextAtMs);
    if (unjitteredMs !== null && unjitteredMs <= sinceMs) nextAtMs = nextDueMs(task, nextAtMs, planner);
  }
  if (nextAtMs !== null && takenMs !== null && nextAtMs - takenMs < task.nextAtMs - nextAtMs)
    nextAtMs = nextDueMs(task, nextAtMs, planner);
  // `nextAtMs` is null if this node's time zone database lacks the zone. Another node may have it.
  return nextAtMs === null || nextAtMs === task.nextAtMs ? null : createReplanDecision(task, nextAtMs);
}

/**
 * Creates the decision that sets a new next due time. If the task changes in the meantime, a precondition fails and the
 * leader re-evaluates the task.
 */
export function createReplanDecision(
  task: TaskSummary,
  nextAtMs: number | null,
  setRight?: ClockCorrection,
): LogDecision {
  const { taskId, version, runCount } = task;
  const key = getNamespacedKey(task.definition);
  return {
    requires:
      task.finishedAtMs === null
        ? [
            { type: 'task-version', taskId, version },
            { type: 'run-is-next', taskId, run: runCount + 1 },
            // A skip moves the next due time without changing the version or the run count.
            ...(task.state === 'scheduled' && task.nextAtMs !== null
              ? [{ type: 'task-due' as const, taskId, dueAtMs: task.nextAtMs }]
              : []),
          ]
        : [
            { type: 'task-finished', taskId },
            ...(key === null || nextAtMs === null ? [] : [{ type: 'has-task-key' as const, key, taskId }]),
          ],
    events: [{ type: 'TaskReplanned', taskId, nextAtMs, ...(setRight === undefined ? {} : { setRight }) }],
    by: 'schedule',
  };
}

/**
 * Returns the due times that a client skipped. They stay skipped after a backward clock step, whereas due times that a
 * policy or a schedule change skipped because of the wrong clock become due again.
 */
export const listManuallySkippedSpans = ({ records }: TaskSummary): readonly DueSpan[] =>
  records.flatMap(({ by, atMs, fromMs, throughMs }, at) => {
    const before = records[at - 1];
    const isOfChange = before?.type === 'TaskUpdated' && before.atMs === atMs;
    return by === 'schedule' || isOfChange || fromMs === undefined || throughMs === undefined
      ? []
      : [{ fromMs, throughMs }];
  });

/**
 * Returns the due times after `afterMs` that were already sent, according to the executions in `newest` (newest first).
 * Where executions have been pruned, every due time that they may have covered counts as sent, so that no run is sent
 * twice.
 */
function sentEarlyOf(
  task: Task,
  newest: readonly Execution[],
  afterMs: number,
  setBack: BackwardClockStep,
  planner: SchedulePlanner,
): readonly DueSpan[] {
  // A backfill in progress continues.
  const byBackfills = [...(task.backfilled ?? []), ...(task.backfills ?? [])];
  const sent: DueSpan[] = [...(task.sentEarly ?? []), ...byBackfills, ...listManuallySkippedSpans(task)];
  const runs = newest
    .map((one, at) => ({ ...one, prunedBefore: one.run - (newest.length - at) }))
    .filter(({ trigger }) => trigger === 'schedule');
  const sentRuns = runs.filter((one) => !wasWithdrawnUnsent(one)).sort((a, b) => a.scheduledAtMs - b.scheduledAtMs);
  sent.push(...sentRuns.map(({ scheduledAtMs }) => ({ fromMs: scheduledAtMs, throughMs: scheduledAtMs })));
  // A preclaim that this correction withdraws has advanced `lastScheduledAtMs`, although it sent nothing.
  const withdrawn = runs.filter((one) => wasWithdrawnUnsent(one) && task.openRuns.includes(one.run));
  const lastMs = Math.min(task.lastScheduledAtMs ?? 0, ...withdrawn.map(({ scheduledAtMs }) => scheduledAtMs - 1));
  // Runs after `lastMs` precede an earlier correction, which has recorded their pruned neighbors in `sentEarly`.
  const end = { scheduledAtMs: lastMs, prunedBefore: task.runCount - newest.length };
  const wasReplanned = task.records.some(({ type }) => type === 'TaskReplanned');
  let previous = { scheduledAtMs: afterMs, prunedBefore: 0 };
  for (const next of [...sentRuns.filter(({ scheduledAtMs }) => scheduledAtMs <= lastMs), end]) {
    // After a correction, any pruned run can lie between two consecutive ones. Before a change, a pause is more likely.
    const isUnordered = wasReplanned && previous.scheduledAtMs >= task.updatedAtMs;
    if (isUnordered ? end.prunedBefore > 0 : next.prunedBefore > previous.prunedBefore)
      sent.push(...listPrunedSpans(task, Math.max(afterMs, previous.scheduledAtMs), next.scheduledAtMs, setBack));
    previous = next;
  }
  return mergeSpans(
    sent.filter(({ throughMs }) => throughMs > afterMs),
    (throughMs) => planner.nextFireMs(task.definition.schedule, throughMs),
  );
}

/**
 * Returns the spans after `afterMs` and up to `throughMs` whose due times were all sent. Due times are used in order, so
 * every due time up to a used one was sent, except for those that the history lists as skipped.
 */
function listPrunedSpans(
  task: Task,
  afterMs: number,
  throughMs: number,
  setBack: BackwardClockStep,
): readonly DueSpan[] {
  if (throughMs <= afterMs) return [];
  // A run that has waited is skipped after later due times, so the records are not in the order of their ranges.
  const skips = task.records.filter(({ fromMs }) => fromMs !== undefined && fromMs <= throughMs);
  const lastSkip = skips.sort((a, b) => (a.throughMs ?? 0) - (b.throughMs ?? 0)).at(-1);
  const since = [afterMs + 1, (lastSkip?.throughMs ?? 0) + 1, task.createdAtMs - INSTANT_PAST_MAX_MS];
  // A client changed the task while the clock was wrong. From then on, its due times followed that clock.
  if (lastSkip === undefined && task.updatedAtMs > setBack.toMs) since.push(setBack.shownMs - MISFIRE_AFTER_MS);
  const fromMs = Math.max(...since);
  const earlier = lastSkip?.fromMs === undefined ? [] : listPrunedSpans(task, afterMs, lastSkip.fromMs - 1, setBack);
  return fromMs > throughMs ? earlier : [...earlier, { fromMs, throughMs }];
}
