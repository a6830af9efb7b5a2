import type { OccurrenceSpan, Schedule } from '../../schedule/types.ts';
import type { DueTimesSkipped, OccurrencePlan } from '../evolve/event.ts';
import { addConsumed, toSingleSpan } from '../evolve/evolve-occurrences.ts';
import { type Execution, nominalMsOf } from '../execution.ts';
import { CARRIED_OCCURRENCES_MAX, DROPPED_RECORDS_MAX, MISFIRE_AFTER_MS } from '../limits.ts';
import { lastPausedAtMs } from '../runs/preclaim.ts';
import type { ConsumedOccurrences, Occurrence, Task } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';
import { overlaps } from './due-spans.ts';
import {
  isConsumed,
  isDropped,
  listDueOccurrences,
  nextDueMs,
  nextRegularDueMs,
  occurrenceAt,
  restrictToCurrentSchedule,
  type SchedulePlanner,
  type TimeContext,
} from './due-times.ts';
import { listManuallySkippedSpans } from './replan.ts';
import { differsInJitterOnly, removeRestrictions, shiftsRuns } from './same-schedule.ts';

/**
 * Plans a task's occurrences across an edit or a calendar change. An occurrence is identified by its nominal time.
 *
 * Invariant I12: an occurrence that both the old and the new definition contain runs exactly once, or is recorded as
 * missed with its cause.
 * - An occurrence that was claimed or skipped is consumed, wherever the new definition puts it.
 * - A run that is already due stays due.
 * - A pending run that the new definition puts in the future moves there.
 * - A pending run that it puts in the past is carried over. It keeps its due time, or moves on to the next workday if
 *   that day is off. It is due at once if a later run or `ends_at` would come first, or if only the jitter changed.
 *   The later runs of its day get the same delay.
 * - A pending run that `previous_workday` puts in the past is due at once. On a day off or during a pause, it is
 *   dropped as missed.
 * - A pending run whose nominal time has passed is dropped as excluded if the new definition does not contain it.
 * - A dropped run is restored if a later change puts it in the future, unless a later occurrence is consumed.
 */

export interface ScheduleChange extends TimeContext {
  readonly schedule: Schedule;
  /** When the change takes effect. It is later than `nowMs` after a small backward clock step. */
  readonly effectiveMs: number;
  /** An occurrence that the old definition lacks only runs if it is due after this time. */
  readonly newAfterMs: number;
  /** The first due time that the change applies to. The caller has dealt with the earlier ones. */
  readonly firstDueMs: number | null;
  /** Preclaimed runs that the change withdraws. They are pending again. */
  readonly withdrawn?: readonly Execution[];
  /** Overdue occurrences that the caller records as paused or missed. */
  readonly unsent?: readonly OccurrenceSpan[];
}

export interface DroppedRun extends Occurrence {
  readonly cause: NonNullable<DueTimesSkipped['dropped']>;
}

export interface ChangePlan {
  readonly nextAtMs: number | null;
  readonly plan: OccurrencePlan;
  /** The events that record the dropped runs, without their reason. */
  readonly skipped: readonly DueTimesSkipped[];
}

/** `regularMs` is the first due time that is not carried. */
export function planScheduleChange(
  task: Task,
  change: ScheduleChange,
): ChangePlan & { readonly regularMs: number | null } {
  const { schedule, nowMs, effectiveMs, planner, withdrawn = [], unsent = [] } = change;
  const found = findConsumed(task, withdrawn, planner);
  // The new definition may have occurrences between now and a withdrawn run, and the preclaim did not consume those.
  const wasPreclaimed = withdrawn.length > 0 && task.consumed === undefined && !shiftsRuns(task.definition.schedule);
  const throughMs = wasPreclaimed ? Math.min(found.throughMs, effectiveMs) : found.throughMs;
  const consumed = addConsumed({ ...found, throughMs }, unsent, nowMs);
  const kept: Occurrence[] = [];
  const dropped: DroppedRun[] = [];
  const upcomingMs: number[] = [];
  let firstUnplannedMs: number | null = null;
  const horizonMs = findHorizonMs(change);
  let upcoming = 0;
  // Less jitter must not leave a run at its later time.
  let isUrgent = task.carried === undefined && differsInJitterOnly(task.definition.schedule, schedule);
  for (const pending of listPending(task, consumed, change)) {
    const { nominalMs, dueAtMs } = pending;
    const movedMs = findDueMs(schedule, nominalMs, planner);
    const isUpcoming = (movedMs ?? nominalMs) > effectiveMs;
    if (dueAtMs > nowMs && isUpcoming) {
      if (movedMs !== null) upcomingMs.push(movedMs);
      upcoming += 1;
      if (nominalMs > horizonMs || upcoming > CARRIED_OCCURRENCES_MAX) break;
    } else if (kept.length === CARRIED_OCCURRENCES_MAX || dropped.length === DROPPED_RECORDS_MAX) {
      firstUnplannedMs = nominalMs;
      break;
    } else if (dueAtMs <= nowMs || (movedMs !== null && !isMovedEarlier(pending, movedMs, schedule, planner)))
      kept.push(pending);
    else if (movedMs !== null && canRunAt(task, schedule, effectiveMs, planner)) {
      kept.push(pending);
      isUrgent = true;
    } else dropped.push({ nominalMs, dueAtMs: movedMs ?? dueAtMs, cause: movedMs === null ? 'excluded' : 'moved' });
  }
  const restored = listRestored(task, consumed, change);
  upcomingMs.push(...restored.flatMap((nominalMs) => findDueMs(schedule, nominalMs, planner) ?? []));
  const lastScheduledAtMs = withdrawn.length > 0 ? effectiveMs : task.lastScheduledAtMs;
  const records = task.records.filter(({ nominalMs }) => !restored.some((ms) => ms === nominalMs));
  const changed = {
    ...task,
    definition: { ...task.definition, schedule },
    records,
    consumed,
    carried: kept,
    lastScheduledAtMs,
  };
  const afterMs = Math.min(Math.max(change.newAfterMs, lastScheduledAtMs ?? 0), ...upcomingMs.map((ms) => ms - 1));
  const regularMs = nextRegularDueMs(changed, afterMs, planner);
  const carried = appendWaiting(changed, planCarried(kept, isUrgent, regularMs, change), regularMs, planner);
  const skipped = dropped.map((run) => toSkipEvent(task, run, [toSingleSpan(run.nominalMs)]));
  skipped.push(...dropAtSkippedTimes(changed, change));
  if (firstUnplannedMs !== null) skipped.push(dropRestOfDay(task, firstUnplannedMs, regularMs, change));
  const isTracked = shiftsRuns(schedule) || shiftsRuns(task.definition.schedule) || task.consumed !== undefined;
  return {
    nextAtMs: carried[0]?.dueAtMs ?? regularMs,
    regularMs,
    plan: {
      ...(isTracked ? { consumed } : {}),
      ...(carried.length === 0 ? {} : { carried }),
      ...(restored.length === 0 ? {} : { restored }),
    },
    skipped,
  };
}

/** Returns the nominal times of the dropped runs that a change puts at a free time in the future, or removes early. */
export function listRestored(task: Task, consumed: ConsumedOccurrences, change: ScheduleChange): number[] {
  const { schedule, effectiveMs, planner } = change;
  const isFree = (ms: number): boolean => ms > effectiveMs && task.sentEarly?.some(overlaps(ms)) !== true;
  return task.records.flatMap(({ nominalMs, isExcluded }) => {
    if (nominalMs === undefined || isConsumed(consumed, nominalMs)) return [];
    const dueAtMs = findDueMs(schedule, nominalMs, planner);
    return (dueAtMs === null ? isExcluded && nominalMs > effectiveMs : isFree(dueAtMs)) ? nominalMs : [];
  });
}

/** Drops the occurrences that a change puts at a due time that a client has skipped for another one. */
function dropAtSkippedTimes(task: Task, { schedule, effectiveMs, planner }: ScheduleChange): DueTimesSkipped[] {
  const { consumed = { throughMs: 0 } } = task;
  return listManuallySkippedSpans(task).flatMap(({ fromMs: dueAtMs }) => {
    if (dueAtMs <= effectiveMs || planner.nextFireMs(schedule, dueAtMs - 1) !== dueAtMs) return [];
    const nominalMs = planner.nominalMs(schedule, dueAtMs);
    if (isConsumed(consumed, nominalMs) || isDropped(task, nominalMs)) return [];
    return toSkipEvent(task, { nominalMs, dueAtMs, cause: 'excluded' }, [toSingleSpan(nominalMs)]);
  });
}

/** Returns the nominal time after which the new definition has no occurrence that was planned before the change. */
function findHorizonMs({ schedule, effectiveMs, newAfterMs, planner }: ScheduleChange): number {
  if (schedule.kind === 'once' || schedule.within?.otherwise !== 'previous_workday') return effectiveMs;
  const nextMs = planner.nextFireMs(schedule, newAfterMs);
  return nextMs === null ? Infinity : Math.max(effectiveMs, planner.nominalMs(schedule, nextMs) - 1);
}

/** Whether `previous_workday` moves a pending run to an earlier day. An earlier time of the same day does not count. */
const isMovedEarlier = (pending: Occurrence, movedMs: number, schedule: Schedule, planner: SchedulePlanner): boolean =>
  movedMs < pending.nominalMs && planner.endOfDayMs(schedule, movedMs) < pending.dueAtMs;

const canRunAt = ({ state }: TaskSummary, schedule: Schedule, atMs: number, planner: SchedulePlanner): boolean =>
  state !== 'paused' && planner.offUntilMs(schedule, atMs) === null;

/** Returns the due time of an occurrence, or null if the schedule does not contain it. */
export function findDueMs(schedule: Schedule, nominalMs: number, planner: SchedulePlanner): number | null {
  const dueAtMs = planner.firstFireFromNominalMs(schedule, nominalMs);
  return dueAtMs !== null && planner.nominalMs(schedule, dueAtMs) === nominalMs ? dueAtMs : null;
}

/** Returns the consumed occurrences, without the withdrawn ones. They are derived if the task does not store them. */
export function findConsumed(
  task: TaskSummary,
  withdrawn: readonly Execution[],
  planner: SchedulePlanner,
): ConsumedOccurrences {
  const { throughMs, ahead = [] } = task.consumed ?? deriveConsumed(task, planner);
  const released = withdrawn.map(nominalMsOf);
  const remaining = ahead.filter((nominalMs) => !released.includes(nominalMs));
  return {
    throughMs: Math.min(throughMs, ...released.map((nominalMs) => nominalMs - 1)),
    ...(remaining.length === 0 ? {} : { ahead: remaining }),
  };
}

function deriveConsumed(task: TaskSummary, planner: SchedulePlanner): ConsumedOccurrences {
  const { definition, lastScheduledAtMs, nextAtMs, sentEarly = [], records } = task;
  const nominalOf = (dueAtMs: number): number => planner.nominalMs(definition.schedule, dueAtMs);
  const changedAtMs = records.findLast(({ before, isRespelled }) => before !== undefined && !isRespelled)?.atMs ?? 0;
  const lastMs = lastScheduledAtMs ?? 0;
  const ahead = sentEarly.flatMap(({ fromMs, throughMs }) =>
    fromMs === throughMs && fromMs > changedAtMs ? [nominalOf(fromMs)] : [],
  );
  // A resume skips the due times of the pause without moving `lastScheduledAtMs`.
  const resumedAtMs = records.findLast(({ type }) => type === 'TaskResumed')?.atMs ?? 0;
  const passedMs = Math.max(Math.min(resumedAtMs, (nextAtMs ?? Infinity) - 1), task.backfilled?.at(-1)?.throughMs ?? 0);
  if (!shiftsRuns(definition.schedule)) return { throughMs: Math.max(lastMs, passedMs), ahead };
  // After a skipped range or an edit, `lastScheduledAtMs` is not a due time of this schedule.
  const isDueTime = lastMs > changedAtMs && !records.some(({ throughMs }) => throughMs === lastMs);
  const beforeMs = nextAtMs === null ? Infinity : nominalOf(nextAtMs);
  return { throughMs: isDueTime && nominalOf(lastMs) < beforeMs ? nominalOf(lastMs) : 0, ahead };
}

/**
 * Yields the pending occurrences of the old definition, without end. A whole day moves together, so those of the first
 * nominal day follow from the expression alone. The old days of a calendar are not needed.
 */
function* listPending(
  task: TaskSummary,
  consumed: ConsumedOccurrences,
  { firstDueMs, nowMs, planner, withdrawn = [] }: ScheduleChange,
): Generator<Occurrence, void> {
  const { schedule } = task.definition;
  for (const run of withdrawn) yield { nominalMs: nominalMsOf(run), dueAtMs: run.scheduledAtMs };
  if (firstDueMs === null || schedule.kind === 'once') return;
  const carried = (task.carried ?? []).filter(({ dueAtMs }) => dueAtMs >= firstDueMs);
  yield* carried;
  const current = restrictToCurrentSchedule(task);
  let regularMs = carried[0]?.dueAtMs === firstDueMs ? nextRegularDueMs(current, firstDueMs, planner) : firstDueMs;
  // An overdue run may be the only one of its day, or belong to an earlier definition.
  if (regularMs === firstDueMs && regularMs <= nowMs && planner.nextFireMs(schedule, regularMs - 1) === regularMs) {
    yield occurrenceAt(task, regularMs, planner);
    regularMs = nextRegularDueMs(current, regularMs, planner);
  }
  if (regularMs === null) return;
  const first = occurrenceAt(task, regularMs, planner);
  const shiftMs = first.dueAtMs - first.nominalMs;
  const lastMs = Math.min(
    planner.endOfDayMs(schedule, first.nominalMs),
    (schedule.within?.endsAtMs ?? Infinity) - shiftMs,
  );
  const expression = removeRestrictions(schedule);
  yield first;
  for (let ms = planner.nextFireMs(expression, first.nominalMs); ms !== null && ms <= lastMs;) {
    if (!isConsumed(consumed, ms) && !isDropped(task, ms)) yield { nominalMs: ms, dueAtMs: ms + shiftMs };
    ms = planner.nextFireMs(expression, ms);
  }
  const laterMs = planner.firstFireFromNominalMs(schedule, Math.max(lastMs, first.nominalMs) + 1);
  let atMs = laterMs === null ? null : nextRegularDueMs(current, Math.max(laterMs - 1, nowMs), planner);
  for (; atMs !== null; atMs = nextRegularDueMs(current, atMs, planner)) yield occurrenceAt(task, atMs, planner);
}

/** Returns the carried occurrences with their new due times, which are all before `regularMs`. */
function planCarried(
  kept: readonly Occurrence[],
  isUrgent: boolean,
  regularMs: number | null,
  { schedule, nowMs, effectiveMs, planner }: ScheduleChange,
): readonly Occurrence[] {
  const overdue = kept.filter(({ dueAtMs }) => dueAtMs <= nowMs);
  const later = kept
    .slice(overdue.length)
    .map(({ nominalMs, dueAtMs }) => ({ nominalMs, dueAtMs: planner.deferToWorkdayMs(schedule, dueAtMs) }));
  const endsAtMs = (schedule.kind === 'once' ? undefined : schedule.within?.endsAtMs) ?? Infinity;
  const fits = later.every(
    ({ dueAtMs }, at) =>
      dueAtMs > (later[at - 1]?.dueAtMs ?? 0) && dueAtMs < (regularMs ?? Infinity) && dueAtMs <= endsAtMs,
  );
  if (fits && !isUrgent) return [...overdue, ...later];
  // A run's id contains its due time, so each of them needs its own.
  const soonestMs = planner.offUntilMs(schedule, effectiveMs) ?? effectiveMs + 1;
  const firstMs = Math.min(soonestMs, (regularMs ?? Infinity) - later.length);
  return [...overdue, ...later.map(({ nominalMs }, at) => ({ nominalMs, dueAtMs: firstMs + at }))];
}

/**
 * Appends the regular runs that wait out days off behind the carried runs, with their regular due times. A calendar
 * change can move them before a carried run, and the new calendar does not show that they were pending.
 */
function appendWaiting(
  task: Task,
  carried: readonly Occurrence[],
  regularMs: number | null,
  planner: SchedulePlanner,
): readonly Occurrence[] {
  const { schedule } = task.definition;
  const lastMs = carried.at(-1)?.dueAtMs;
  if (lastMs === undefined || schedule.kind === 'once' || schedule.within?.otherwise !== 'next_workday') return carried;
  const all = [...carried];
  for (let dueAtMs = regularMs; dueAtMs !== null && all.length < CARRIED_OCCURRENCES_MAX;) {
    const nominalMs = planner.nominalMs(schedule, dueAtMs);
    if (nominalMs > lastMs || planner.offUntilMs(schedule, nominalMs) === null) break;
    all.push({ nominalMs, dueAtMs });
    dueAtMs = nextRegularDueMs(task, dueAtMs, planner);
  }
  return all;
}

const toSkipEvent = (
  { taskId }: Task,
  { dueAtMs, cause }: DroppedRun,
  occurrences: readonly OccurrenceSpan[],
): DueTimesSkipped => ({
  type: 'DueTimesSkipped',
  taskId,
  fromMs: dueAtMs,
  throughMs: dueAtMs + (occurrences.at(-1)?.throughMs ?? 0) - (occurrences[0]?.fromMs ?? 0),
  occurrences,
  dropped: cause,
});

/** Drops the occurrences beyond the limits as one range. */
function dropRestOfDay(
  task: Task,
  nominalMs: number,
  regularMs: number | null,
  { schedule, planner }: Pick<ScheduleChange, 'schedule' | 'planner'>,
): DueTimesSkipped {
  const old = task.definition.schedule;
  const nextMs = regularMs === null ? Infinity : planner.nominalMs(schedule, regularMs);
  const throughMs = Math.max(nominalMs, Math.min(planner.endOfDayMs(old, nominalMs), nextMs - 1));
  const movedMs = findDueMs(schedule, nominalMs, planner);
  const run = { nominalMs, dueAtMs: movedMs ?? nominalMs, cause: movedMs === null ? 'excluded' : 'moved' } as const;
  return toSkipEvent(task, run, planner.listOccurrences(removeRestrictions(old), nominalMs, throughMs));
}

/**
 * Drops the occurrences that a calendar change has moved before a carried run. The task's due times continue after that
 * run, so they would never be reached.
 */
export function dropMovedBeforeCarried(task: Task, { nowMs, planner }: TimeContext): readonly DueTimesSkipped[] {
  const { schedule } = task.definition;
  const { carried = [], consumed = { throughMs: 0 }, updatedAtMs, nextAtMs } = task;
  if (carried.length === 0 || nextAtMs === null) return [];
  const lastMs = carried.at(-1)?.nominalMs ?? 0;
  if (schedule.kind !== 'once' && schedule.within?.otherwise === 'next_workday') {
    // `appendWaiting` may have carried only a part of the last day.
    const passedMs = Math.min(nowMs, nextAtMs - 1);
    const restMs = planner.firstFireFromNominalMs(schedule, Math.max(lastMs, consumed.throughMs) + 1) ?? Infinity;
    if (restMs > Math.min(passedMs, planner.endOfDayMs(schedule, lastMs))) return [];
    const nominalMs = planner.nominalMs(schedule, restMs);
    const nextMs = planner.nextFireMs(schedule, passedMs);
    return isDropped(task, nominalMs) ? [] : [dropRestOfDay(task, nominalMs, nextMs, { schedule, planner })];
  }
  const reachedMs = nextRegularDueMs(restrictToCurrentSchedule(task), nextAtMs, planner) ?? Infinity;
  const afterMs = Math.max(consumed.throughMs, updatedAtMs);
  const skipped: DueTimesSkipped[] = [];
  let dueAtMs = planner.firstFireFromNominalMs(schedule, afterMs + 1);
  for (let seen = 0; dueAtMs !== null && dueAtMs < reachedMs && dueAtMs <= nowMs; seen += 1) {
    const nominalMs = planner.nominalMs(schedule, dueAtMs);
    if (seen === DROPPED_RECORDS_MAX || nominalMs <= dueAtMs) break;
    const isCarried = carried.some((one) => one.nominalMs === nominalMs);
    if (!isCarried && !isConsumed(consumed, nominalMs) && !isDropped(task, nominalMs))
      skipped.push(toSkipEvent(task, { nominalMs, dueAtMs, cause: 'moved' }, [toSingleSpan(nominalMs)]));
    dueAtMs = planner.nextFireMs(schedule, dueAtMs);
  }
  return skipped;
}

/** Returns the occurrences that are due and not claimed, for example because the task is paused. */
export const listOverdueOccurrences = (task: Task, { nowMs, planner }: TimeContext): readonly OccurrenceSpan[] =>
  task.nextAtMs === null || task.definition.schedule.kind === 'once'
    ? []
    : listDueOccurrences(task, task.nextAtMs, nowMs, planner);

/**
 * Splits the overdue occurrences by their due times. Those that were already waiting before a pause are missed, so that
 * the pause does not hide an incident.
 */
export function splitOverdue(task: TaskSummary, firstMs: number, { nowMs, planner }: TimeContext) {
  const throughMs = task.state === 'paused' ? (lastPausedAtMs(task) ?? 0) - MISFIRE_AFTER_MS - 1 : 0;
  const laterMs = firstMs > throughMs ? firstMs : nextDueMs(restrictToCurrentSchedule(task), throughMs, planner);
  const unsent = laterMs === null ? [] : listDueOccurrences(task, laterMs, nowMs, planner);
  return { missed: listDueOccurrences(task, firstMs, throughMs, planner), throughMs, laterMs, unsent };
}

/**
 * Returns the runs that a change would drop, for the response to the client: the recorded ones, and the next run if the
 * new definition does not contain it. `newPlanner` knows the new calendars.
 */
export function listDroppedRuns(
  task: TaskSummary,
  schedule: Schedule,
  nowMs: number,
  planner: SchedulePlanner,
  newPlanner: SchedulePlanner = planner,
): readonly DroppedRun[] {
  if (task.nextAtMs === null || task.definition.schedule.kind === 'once') return [];
  const firstDueMs = task.nextAtMs > nowMs ? task.nextAtMs : nextDueMs(restrictToCurrentSchedule(task), nowMs, planner);
  const change = { schedule, nowMs, effectiveMs: nowMs, newAfterMs: nowMs, firstDueMs, planner };
  const dropped: DroppedRun[] = [];
  const canRun = canRunAt(task, schedule, nowMs, newPlanner);
  for (const pending of listPending(task, findConsumed(task, [], planner), change)) {
    const movedMs = findDueMs(schedule, pending.nominalMs, newPlanner);
    const isNamed = pending.nominalMs <= nowMs || pending.dueAtMs === firstDueMs;
    if (movedMs === null && isNamed) dropped.push({ ...pending, cause: 'excluded' });
    else if (!canRun && movedMs !== null && movedMs <= nowMs && isMovedEarlier(pending, movedMs, schedule, newPlanner))
      dropped.push({ ...pending, cause: 'moved' });
    else if (pending.nominalMs > nowMs || (movedMs ?? 0) > nowMs) break;
    if (dropped.length > DROPPED_RECORDS_MAX) break;
  }
  return dropped;
}
