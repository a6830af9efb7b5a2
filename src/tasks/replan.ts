import type { IntervalSchedule } from '../schedule/types.ts';
import { isYetToCome, wasWithdrawnAhead } from './ahead.ts';
import { latestDueMs, nextDueMs, nextUntakenMs, type SchedulePlanner, takenRuns } from './due-times.ts';
import type { ClockJump, SetBack, StateMeta } from './entities.ts';
import type { Pair } from './entry.ts';
import type { SetRight } from './event.ts';
import { withAnchor } from './evolve.ts';
import { closeExecution, isEnded } from './evolve-execution.ts';
import type { Execution } from './execution.ts';
import { CLOCK_SET_RIGHT_WITHIN_MS, INSTANT_PAST_MAX_MS, MISFIRE_AFTER_MS, RESTARTED_WITHIN_MS } from './limits.ts';
import { withoutJitter } from './same-schedule.ts';
import { type DueSpan, TASK_IDS_BEGIN_MS, type Task } from './task.ts';
import { wholeKeyOf } from './whole-key.ts';

/**
 * The leader's decisions about tasks whose next due time may no longer match their schedule. Null means that nothing
 * has to change.
 */

/** Whether the data of the task may have been affected by a wrong clock. */
export const metWrongClock = (task: Task, { sinceMs }: SetBack): boolean => {
  const { lastScheduledAtMs, lastSuccessMs = 0, updatedAtMs, finishedAtMs, records, openRuns, putOff } = task;
  const lastAtMs = records.at(-1)?.atMs ?? 0;
  const metAtMs = Math.max(lastScheduledAtMs ?? 0, lastSuccessMs, updatedAtMs, finishedAtMs ?? 0, lastAtMs);
  return metAtMs > sinceMs || openRuns.length > 0 || putOff !== undefined;
};

/** Corrects a task after clocks were set back. `newest` has its last executions, newest first. */
export function replanByClock(
  task: Task,
  newest: readonly Execution[],
  setBack: SetBack,
  nowMs: number,
  planner: SchedulePlanner,
): Pair | null {
  const byMs = setBack.fromMs - setBack.toMs;
  const isLater = (ms: number | null | undefined): boolean => (ms ?? 0) > nowMs;
  // A change of a task never fires due times from before the change.
  const changedAtMs = isLater(task.updatedAtMs) ? Math.min(nowMs, task.updatedAtMs - byMs) : task.updatedAtMs;
  // If due times were skipped in favour of a later run, they are not sent now. The misfire policy had already decided.
  const passedMs = newest
    .filter((one) => one.trigger === 'schedule' && !wasWithdrawnAhead(one) && one.scheduledAtMs <= nowMs)
    .map(({ scheduledAtMs }) => scheduledAtMs);
  const takenThroughMs = Math.max(setBack.sinceMs, changedAtMs, ...passedMs);
  const { schedule } = task.definition;
  const anchorMs = schedule.kind === 'every' ? anchorBy(schedule, takenThroughMs) : undefined;
  const begun = anchorMs === undefined ? task : withAnchor(task, anchorMs);
  // Executions that were claimed early for due times that had not arrived, not even by the wrong clock. Nothing was
  // sent for them, and their holder would wait for the whole difference.
  const held = newest.filter((one) => !isEnded(one) && isYetToCome(one, setBack.fromMs));
  const begunRuns = newest.map((one) => (held.includes(one) ? closeExecution(one, 'CANCEL', null, nowMs) : one));
  const isOnce = schedule.kind === 'once';
  const isKept = task.finishedAtMs !== null || isOnce;
  const sentEarly = isKept ? [] : sentEarlyOf(begun, begunRuns, takenThroughMs, setBack, planner);
  const computedMs = isKept ? null : nextDueMs({ ...begun, sentEarly }, takenThroughMs, planner);
  const nextAtMs = isOnce && held.length > 0 ? schedule.atMs : (computedMs ?? task.nextAtMs);
  const runs = newest
    .filter(({ createdAtMs, endedAtMs, attempts }) => {
      const last = attempts.at(-1);
      return [createdAtMs, endedAtMs, last?.endedAtMs, last?.startedAtMs, last?.word?.atMs].some(isLater);
    })
    .map(({ run }) => run);
  const stamps = [task.createdAtMs, task.updatedAtMs, task.finishedAtMs, task.lastScheduledAtMs, task.lastSuccessMs];
  // By the right time, maybe no days off keep it waiting.
  if (
    task.putOff === undefined &&
    nextAtMs === task.nextAtMs &&
    runs.length + held.length === 0 &&
    !stamps.some(isLater)
  )
    return null;
  const anchor = anchorMs === undefined ? {} : { anchorMs };
  const pair = replanned(task, nextAtMs, { takenThroughMs, sentEarly, runs, byMs, ...anchor });
  return held.length === 0 ? pair : withdrawing(pair, task, held);
}

function withdrawing({ requires, events, by }: Pair, { taskId }: Task, held: readonly Execution[]): Pair {
  const runs = held.map(({ run }) => run);
  return {
    requires: [...requires, { type: 'executions-open', taskId, runs }],
    events: [...events, { type: 'ExecutionsWithdrawn', taskId, runs, takenThroughMs: null }],
    by,
  };
}

/**
 * A clock was behind and was then set right. A task that was created or changed while it was behind is actually newer
 * than its timestamp says. So due times before the actual time are not sent. A single instant is sent, because its
 * owner chose it regardless of the clock.
 */
export function replanFromBehind(task: Task, { setBack, leaps }: StateMeta, planner: SchedulePlanner): Pair | null {
  const { nextAtMs, updatedAtMs, definition } = task;
  const leap = leaps?.find(({ fromMs }) => fromMs >= updatedAtMs);
  if (leap === undefined || nextAtMs === null || definition.schedule.kind === 'once') return null;
  const estimatedMs = changedWhileBehind(task, leap, setBack);
  if (estimatedMs === null) return null;
  // The change preceded the forward step. If that step was shorter than the step back, the estimate can lie after it.
  const sinceMs = Math.min(estimatedMs, leap.toMs);
  if (nextAtMs > sinceMs) return null;
  const laterMs = nextDueMs(task, sinceMs, planner);
  return laterMs === null ? null : replanned(task, laterMs);
}

/** When the task was changed, by the right time. Null if the clock was right then, as far as anybody can tell. */
function changedWhileBehind(task: Task, leap: ClockJump, setBack: SetBack | undefined): number | null {
  const { updatedAtMs, records } = task;
  const leaptMs = leap.toMs - leap.fromMs;
  if (updatedAtMs < TASK_IDS_BEGIN_MS) return updatedAtMs + leaptMs;
  if (setBack === undefined || updatedAtMs < setBack.toMs) return null;
  const behindMs = setBack.fromMs - setBack.toMs;
  // While no node runs, time passes that seems to belong to the leap, or is missing from the time by which it went
  // back.
  const offMs = leaptMs - behindMs;
  // Otherwise no node was running for a while, and the due times of that period are sent as usual.
  if (offMs < -CLOCK_SET_RIGHT_WITHIN_MS || offMs > RESTARTED_WITHIN_MS) return null;
  // The owner did not change the task then. Only its timestamp was corrected, some time after the clock had gone back.
  const wasCorrected = records.some(({ type, atMs }) => type === 'TaskReplanned' && atMs === updatedAtMs);
  return wasCorrected ? sentThroughMs(task, setBack) : updatedAtMs + behindMs;
}

/** Runs that had just fallen due when the clock went back may not have been sent yet. */
function sentThroughMs({ sentEarly = [] }: Task, { fromMs }: SetBack): number {
  const last = sentEarly.findLast(({ throughMs }) => throughMs <= fromMs);
  return Math.max(fromMs - MISFIRE_AFTER_MS, last?.throughMs ?? fromMs);
}

/**
 * An interval that was created while the clock was ahead would start in the future. It keeps its length, and its start
 * moves back as far as necessary.
 */
function anchorBy({ anchorMs, everyMs }: IntervalSchedule, nowMs: number): number | undefined {
  return anchorMs <= nowMs ? undefined : anchorMs - Math.ceil((anchorMs - nowMs) / everyMs) * everyMs;
}

/**
 * Finds the next due time after the time zone rules have changed. The new rules may only have moved a due time that was
 * already used. That is assumed if the first new due time is closer to the used one than to the next one by the old
 * rules. It is then skipped.
 */
export function replanByRules(task: Task, planner: SchedulePlanner): Pair | null {
  const { schedule } = task.definition;
  if (task.state !== 'scheduled' || task.nextAtMs === null) return null;
  if (schedule.kind !== 'cron' || schedule.timezone === 'UTC') return null;
  const takenMs = task.lastScheduledAtMs;
  const sinceMs = Math.max(takenMs ?? 0, task.updatedAtMs);
  // The due time is older than the owner's last change, which did not affect it. So it stays due.
  if (task.nextAtMs <= sinceMs) return null;
  let nextAtMs = nextDueMs(task, sinceMs, planner);
  // Jitter may put off a time that was over when the task got this schedule. Such a run was never meant.
  if (nextAtMs !== null && nextAtMs < task.nextAtMs && schedule.within?.jitter !== undefined) {
    const plainMs = planner.movedFireMs(schedule, withoutJitter(schedule), nextAtMs);
    if (plainMs !== null && plainMs <= sinceMs) nextAtMs = nextDueMs(task, nextAtMs, planner);
  }
  if (nextAtMs !== null && takenMs !== null && nextAtMs - takenMs < task.nextAtMs - nextAtMs)
    nextAtMs = nextDueMs(task, nextAtMs, planner);
  // Null if the time zone data of this node does not contain the zone. Another node may have it.
  return nextAtMs === null || nextAtMs === task.nextAtMs ? null : replanned(task, nextAtMs);
}

/**
 * Finds the next due time after a calendar has changed. What was due before stays due, maybe on another day. A task that
 * was completed goes on if it has due times again.
 */
export function replanByCalendar(task: Task, nowMs: number, planner: SchedulePlanner): Pair | null {
  const { taskId, nextAtMs: knownMs, lastScheduledAtMs: sentMs, putOff } = task;
  const { schedule } = task.definition;
  if (schedule.kind === 'once' || task.state === 'cancelled') return null;
  if (knownMs !== null && knownMs <= nowMs) return putOff === undefined ? null : replanned(task, knownMs);
  const nextAtMs = nextUntakenMs(task, takenRuns(task), Math.max(nowMs, sentMs ?? 0), planner);
  if (nextAtMs === knownMs) return null;
  const pair = replanned(task, nextAtMs);
  // A run can move into the past, where it is left out.
  const firstMs = knownMs === null ? null : nextDueMs(task, Math.max(sentMs ?? 0, nowMs - MOVED_MS_MAX), planner);
  if (knownMs === null || firstMs === null || firstMs > nowMs) return pair;
  const leftOutMs = latestDueMs(task, firstMs, nowMs, planner);
  if (!planner.isSameRun(schedule, leftOutMs, knownMs)) return pair;
  // All members know reasons where there are calendars.
  const reason = 'calendar_changed';
  const leftOut = { type: 'DueTimesSkipped', taskId, fromMs: leftOutMs, throughMs: leftOutMs, reason } as const;
  return { ...pair, events: [...pair.events, leftOut] };
}

/** No run moves further than a year. */
const MOVED_MS_MAX = 366 * 86_400_000;

/** If the task has changed since this decision, it is not applied but decided again. */
function replanned(task: Task, nextAtMs: number | null, setRight?: SetRight): Pair {
  const { taskId, version, runCount } = task;
  const key = wholeKeyOf(task.definition);
  return {
    requires:
      task.finishedAtMs === null
        ? [
            { type: 'task-version', taskId, version },
            { type: 'run-is-next', taskId, run: runCount + 1 },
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
 * Due times that the owner skipped stay skipped, though their time has yet to come again. Those that a policy or a change
 * of the schedule passed over because of the wrong clock are due again.
 */
export const skippedByHand = ({ records }: Task): readonly DueSpan[] =>
  records.flatMap(({ by, atMs, fromMs, throughMs }, at) => {
    const before = records[at - 1];
    const isOfChange = before?.type === 'TaskUpdated' && before.atMs === atMs;
    return by === 'schedule' || isOfChange || fromMs === undefined || throughMs === undefined
      ? []
      : [{ fromMs, throughMs }];
  });

/**
 * The due times after `afterMs` that were already sent, according to the stored executions in `newest` (newest first).
 * If executions were already deleted, all due times that they may have sent count as sent, so that nothing is sent
 * twice.
 */
function sentEarlyOf(
  task: Task,
  newest: readonly Execution[],
  afterMs: number,
  setBack: SetBack,
  planner: SchedulePlanner,
): readonly DueSpan[] {
  // A backfill that is under way goes on.
  const byBackfills = [...(task.backfilled ?? []), ...(task.backfills ?? [])];
  const sent: DueSpan[] = [...(task.sentEarly ?? []), ...byBackfills, ...skippedByHand(task)];
  let runBefore = 0;
  let sentBeforeMs = afterMs;
  for (const execution of newest.toReversed()) {
    const { run, trigger, scheduledAtMs } = execution;
    const areForgotten = run > runBefore + 1;
    runBefore = run;
    if (trigger !== 'schedule' || wasWithdrawnAhead(execution)) continue;
    if (scheduledAtMs > afterMs) {
      const fromMs = areForgotten ? forgottenFromMs(task, sentBeforeMs, scheduledAtMs, setBack) : scheduledAtMs;
      sent.push({ fromMs, throughMs: scheduledAtMs });
    }
    sentBeforeMs = Math.max(afterMs, scheduledAtMs);
  }
  return joined(
    sent.filter(({ throughMs }) => throughMs > afterMs),
    (throughMs) => planner.nextFireMs(task.definition.schedule, throughMs),
  );
}

/**
 * The start of a span of due times that were all sent. Due times are used in order, so all of them up to a sent one
 * were sent, except for those that the history lists as skipped.
 */
function forgottenFromMs(task: Task, afterMs: number, sentAtMs: number, { toMs, shownMs }: SetBack): number {
  const passedOver = task.records.findLast(({ throughMs }) => throughMs !== undefined && throughMs < sentAtMs);
  const since = [afterMs + 1, (passedOver?.throughMs ?? 0) + 1, task.createdAtMs - INSTANT_PAST_MAX_MS];
  // The owner changed the task while the clock was wrong. From then on, its due times followed that clock.
  if (passedOver === undefined && task.updatedAtMs > toMs) since.push(shownMs - MISFIRE_AFTER_MS);
  return Math.min(sentAtMs, Math.max(...since));
}

/** Joins spans that have no due time between them. */
function joined(spans: readonly DueSpan[], nextFireMs: (afterMs: number) => number | null): readonly DueSpan[] {
  const whole: DueSpan[] = [];
  for (const span of spans.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = whole.at(-1);
    if (last !== undefined && (nextFireMs(last.throughMs) ?? Number.POSITIVE_INFINITY) >= span.fromMs) {
      whole.pop();
      whole.push({ fromMs: last.fromMs, throughMs: Math.max(last.throughMs, span.throughMs) });
    } else whole.push(span);
  }
  return whole;
}
