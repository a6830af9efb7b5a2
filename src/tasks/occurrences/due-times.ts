import type { Result } from '../../lib/base/result.ts';
import type { OccurrenceSpan, Schedule, ScheduleParseContext, ScheduleRefusal } from '../../schedule/types.ts';
import type { Execution } from '../execution.ts';
import { LEDGER_RETENTION_MS } from '../ledger/ledger.ts';
import { MISFIRE_AFTER_MS } from '../limits.ts';
import type { ConsumedOccurrences, DueSpan, Occurrence, Task, TaskRecord } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';

/**
 * The task fields that determine due times. A task's due times are its carried runs and the regular fires of its
 * schedule, except for those that are consumed. There are none after its last allowed run.
 */
export type SchedulableTask = Pick<
  Task,
  'sentEarly' | 'scheduledRuns' | 'consumed' | 'carried' | 'lastScheduledAtMs'
> & {
  readonly definition: Pick<Task['definition'], 'schedule' | 'maxRuns'>;
  readonly records?: Task['records'];
};

/** Whether the schedule has started the maximum number of runs (`maxRuns`). */
export const hasReachedMaxRuns = ({ definition: { maxRuns }, scheduledRuns = 0 }: SchedulableTask): boolean =>
  maxRuns !== undefined && scheduledRuns >= maxRuns;

/**
 * When the scheduler next evaluates the task: its next due time, or the end of a postponement. Null if there is no next
 * run.
 */
export const nextPollAtMs = ({ nextAtMs, putOff }: Pick<TaskSummary, 'nextAtMs' | 'putOff'>): number | null =>
  putOff !== undefined && putOff.dueAtMs === nextAtMs ? putOff.untilMs : nextAtMs;

/** The first due time after `afterMs`. */
export function nextDueMs(task: SchedulableTask, afterMs: number, planner: SchedulePlanner): number | null {
  const regularMs = nextRegularDueMs(task, afterMs, planner);
  const carriedMs = hasReachedMaxRuns(task)
    ? undefined
    : task.carried?.find(({ dueAtMs }) => dueAtMs > afterMs)?.dueAtMs;
  return carriedMs === undefined ? regularMs : Math.min(carriedMs, regularMs ?? carriedMs);
}

/** A skipped run does not count towards `max_runs`, so the task can have one more. */
export const uncountOneRun = <T extends SchedulableTask>(task: T): T =>
  task.scheduledRuns === undefined ? task : { ...task, scheduledRuns: task.scheduledRuns - 1 };

/** Returns the due time that a task at its `max_runs` gains if this run is skipped. Null for any other task. */
export const findDueTimeFreedBySkip = (
  task: SchedulableTask,
  { scheduledAtMs }: Execution,
  planner: SchedulePlanner,
) =>
  hasReachedMaxRuns(task) ? nextDueMs(uncountOneRun(task), task.lastScheduledAtMs ?? scheduledAtMs, planner) : null;

/** The first due time after `afterMs` that is a fire of the schedule. */
export function nextRegularDueMs(task: SchedulableTask, afterMs: number, planner: SchedulePlanner): number | null {
  if (hasReachedMaxRuns(task)) return null;
  const { schedule } = task.definition;
  for (let nextMs = planner.nextFireMs(schedule, afterMs); nextMs !== null;) {
    const fireMs = nextMs;
    const span = task.sentEarly?.find(({ fromMs, throughMs }) => fromMs <= fireMs && fireMs <= throughMs);
    if (span === undefined && !isRepeatedFire(task, fireMs, planner)) return fireMs;
    const { consumed } = task;
    const isBehind =
      span === undefined && consumed !== undefined && planner.nominalMs(schedule, fireMs) <= consumed.throughMs;
    const untilMs = isBehind ? planner.firstFireFromNominalMs(schedule, consumed.throughMs + 1) : 0;
    nextMs = untilMs === null ? null : planner.nextFireMs(schedule, Math.max(span?.throughMs ?? fireMs, untilMs - 1));
  }
  return null;
}

export const isConsumed = ({ throughMs, ahead }: ConsumedOccurrences, nominalMs: number): boolean =>
  nominalMs <= throughMs || ahead?.includes(nominalMs) === true;

/** Whether a change has dropped this occurrence, and no later change has restored it. */
export const isDropped = ({ records }: Pick<SchedulableTask, 'records'>, nominalMs: number): boolean =>
  records?.some((record) => record.nominalMs === nominalMs) === true;

/** Whether a future fire is an occurrence that is consumed, carried or dropped, and that a change has moved to this time. */
function isRepeatedFire(task: SchedulableTask, fireMs: number, planner: SchedulePlanner): boolean {
  const { consumed, carried, lastScheduledAtMs: lastMs, definition } = task;
  if ((consumed ?? carried) === undefined || fireMs <= (lastMs ?? 0)) return false;
  const { schedule } = definition;
  const nominalMs = planner.nominalMs(schedule, fireMs);
  if (carried?.some((one) => one.nominalMs === nominalMs) === true || isDropped(task, nominalMs)) return true;
  if (consumed === undefined || !isConsumed(consumed, nominalMs)) return false;
  // Runs that move from or to the day of a clock change can share a nominal time. That is no repetition.
  const followsLast = lastMs !== null && planner.nextFireMs(schedule, lastMs - 1) === lastMs;
  return !(followsLast && nominalMs <= planner.nominalMs(schedule, lastMs));
}

/** Returns the occurrence that is due at this time. */
export const occurrenceAt = (task: SchedulableTask, dueAtMs: number, planner: SchedulePlanner): Occurrence =>
  task.carried?.find((one) => one.dueAtMs === dueAtMs) ?? {
    nominalMs: planner.nominalMs(task.definition.schedule, dueAtMs),
    dueAtMs,
  };

/** Returns the last due time up to and including `throughMs`. `knownMs` is any due time at or before `throughMs`. */
export function latestDueMs(
  task: SchedulableTask,
  knownMs: number,
  throughMs: number,
  planner: SchedulePlanner,
): number {
  const { schedule } = task.definition;
  const carriedMs = task.carried?.findLast(({ dueAtMs }) => dueAtMs <= throughMs)?.dueAtMs ?? knownMs;
  const isPlain = (task.consumed ?? task.carried ?? task.sentEarly) === undefined;
  const firstMs = isPlain ? knownMs : nextRegularDueMs(task, knownMs, planner);
  if (firstMs === null || firstMs > throughMs) return Math.max(knownMs, carriedMs);
  let latestMs = planner.latestFireMs(schedule, firstMs, throughMs);
  while (latestMs > firstMs) {
    const fireMs = latestMs;
    const span = task.sentEarly?.find((one) => one.fromMs <= fireMs && fireMs <= one.throughMs);
    if (span === undefined && !isRepeatedFire(task, fireMs, planner)) break;
    latestMs = planner.latestFireMs(schedule, firstMs, (span?.fromMs ?? fireMs) - 1);
  }
  return Math.max(latestMs, carriedMs);
}

/**
 * Returns the nominal times of the task's due times from `firstMs`, which is a due time, through `throughMs`. Times that
 * are older than the ledger's retention are omitted.
 */
export function listDueOccurrences(
  stored: TaskSummary,
  firstMs: number,
  throughMs: number,
  planner: SchedulePlanner,
): readonly OccurrenceSpan[] {
  const task = restrictToCurrentSchedule(stored);
  const { schedule } = task.definition;
  const spans: OccurrenceSpan[] = [];
  const oldestMs = throughMs - LEDGER_RETENTION_MS;
  let atMs = firstMs < oldestMs ? nextDueMs(task, oldestMs, planner) : firstMs;
  while (atMs !== null && atMs <= throughMs) {
    const dueAtMs: number = atMs;
    const { nominalMs } = occurrenceAt(task, dueAtMs, planner);
    const aheadMs = task.consumed?.ahead?.find((ms) => ms > nominalMs);
    const isRegular = dueAtMs < throughMs && nextRegularDueMs(task, dueAtMs - 1, planner) === dueAtMs;
    // The regular fires are listed together, up to the next one that is carried or consumed.
    const beforeMs = Math.min(
      isRegular ? throughMs + 1 : 0,
      task.sentEarly?.find(({ fromMs }) => fromMs > dueAtMs)?.fromMs ?? Infinity,
      task.carried?.find((one) => one.dueAtMs >= dueAtMs)?.dueAtMs ?? Infinity,
      (aheadMs === undefined ? null : planner.firstFireFromNominalMs(schedule, aheadMs)) ?? Infinity,
    );
    if (beforeMs > dueAtMs) spans.push(...planner.listOccurrences(schedule, dueAtMs, beforeMs - 1));
    else spans.push({ fromMs: nominalMs, throughMs: nominalMs, count: 1 });
    atMs = nextDueMs(task, Math.max(dueAtMs, beforeMs - 1), planner);
  }
  return spans;
}

/** Builds the `occurrences` field of a `DueTimesSkipped` event. A one-time task has no ledger. */
export const describeSkipped = (
  task: Task,
  firstMs: number,
  throughMs: number,
  planner: SchedulePlanner,
): { readonly occurrences?: readonly OccurrenceSpan[] } =>
  task.definition.schedule.kind === 'once'
    ? {}
    : { occurrences: listDueOccurrences(task, firstMs, throughMs, planner) };

/**
 * When the record's update changed the schedule, if it did. A record only shows a new expression or time zone. Any other
 * change that carries an overdue run consumes the nominal times up to its decision (`consumePast`), just before `atMs`.
 */
function scheduleChangeMsOf(
  { carried, consumed }: TaskSummary,
  { type, atMs, before, isRespelled }: TaskRecord,
): number | undefined {
  if (before !== undefined && !isRespelled) return atMs;
  if (type !== 'TaskUpdated' || carried === undefined || consumed === undefined) return undefined;
  const { throughMs } = consumed;
  return atMs - MISFIRE_AFTER_MS < throughMs && throughMs <= atMs ? throughMs : undefined;
}

/**
 * Returns a copy of the task whose schedule has no due times from before the last schedule change. Callers can only
 * query such times while a run of the previous schedule is still waiting.
 */
export function restrictToCurrentSchedule<T extends TaskSummary>(task: T): T {
  const { records, nextAtMs, openRuns, sentEarly } = task;
  const last = records.findLastIndex((record) => scheduleChangeMsOf(task, record) !== undefined);
  const throughMs = records[last] && scheduleChangeMsOf(task, records[last]);
  if (throughMs === undefined) return task;
  // A clock correction since then has already decided what is due, and has corrected the time of the change.
  const isCorrected = records.slice(last + 1).some(({ type, atMs }) => type === 'TaskReplanned' && atMs === throughMs);
  if (isCorrected || (openRuns.length === 0 && (nextAtMs ?? throughMs) >= throughMs)) return task;
  return {
    ...task,
    sentEarly: [{ fromMs: 0, throughMs }, ...(pruneSentEarlySpans(sentEarly, throughMs).sentEarly ?? [])],
  };
}

/**
 * Returns the first due time from `dueAtMs` on that has not expired under `give_up_after`. If all of them have expired,
 * returns the last one.
 */
export function firstUnexpiredDueMs(task: Task, dueAtMs: number, nowMs: number, planner: SchedulePlanner): number {
  const { giveUpAfterMs } = task.definition;
  if (giveUpAfterMs === undefined || dueAtMs > nowMs - giveUpAfterMs) return dueAtMs;
  const nextMs = nextDueMs(task, nowMs - giveUpAfterMs, planner);
  return nextMs === null || nextMs > nowMs ? latestDueMs(task, dueAtMs, nowMs, planner) : nextMs;
}

/** The time from which `give_up_after` counts for this run. A manual retry restarts the period. */
export const expiryStartMs = ({ trigger, scheduledAtMs, createdAtMs, revivedAtMs = 0 }: Execution): number =>
  Math.max(trigger === 'schedule' ? scheduledAtMs : createdAtMs, revivedAtMs);

/** When the run expires under `give_up_after`. No attempts are made after this time. */
export const runExpiresAtMs = ({ definition }: Task, execution: Execution): number =>
  expiryStartMs(execution) + (definition.giveUpAfterMs ?? Number.POSITIVE_INFINITY);

/**
 * When the task's next run expires under `give_up_after`. Of several missed due times, a later one may not have expired
 * yet.
 */
export const nextDueExpiresAtMs = (task: Task, { nowMs, planner }: TimeContext): number =>
  task.nextAtMs === null || task.definition.giveUpAfterMs === undefined
    ? Number.POSITIVE_INFINITY
    : firstUnexpiredDueMs(task, task.nextAtMs, nowMs, planner) + task.definition.giveUpAfterMs;

/**
 * Returns the `sentEarly` spans that end after `ms`. The field is omitted if there are none, so that equal tasks have
 * the same form (invariant I4).
 */
export function pruneSentEarlySpans(spans: readonly DueSpan[] | undefined, ms: number): Pick<Task, 'sentEarly'> {
  const remaining = spans?.filter(({ throughMs }) => throughMs > ms) ?? [];
  return remaining.length === 0 ? {} : { sentEarly: remaining };
}

/**
 * The schedule functions that the tasks module depends on. They are injected, so that neither module imports the
 * other's code.
 */
export interface SchedulePlanner {
  /** The version of the time zone database in use. */
  readonly tzdata: string;
  parse(format: string, context: ScheduleParseContext): Result<Schedule, ScheduleRefusal>;
  /** The first fire after `afterMs`. */
  nextFireMs(schedule: Schedule, afterMs: number): number | null;
  /** The last fire up to and including `throughMs`. `knownFireMs` is any fire at or before `throughMs`. */
  latestFireMs(schedule: Schedule, knownFireMs: number, throughMs: number): number;
  /**
   * Maps a fire time of `before` to its time under `after`, which is the same schedule with different jitter or none.
   */
  movedFireMs(before: Schedule, after: Schedule, fireMs: number): number | null;
  /** Returns the end of the excluded days that contain `atMs`, or null if the schedule may fire on that day. */
  offUntilMs(schedule: Schedule, atMs: number): number | null;
  /** The time that the expression names for this fire, before a workday move and jitter. */
  nominalMs(schedule: Schedule, fireMs: number): number;
  /** The first fire whose nominal time is `nominalMs` or later. */
  firstFireFromNominalMs(schedule: Schedule, nominalMs: number): number | null;
  /** The nominal times of the fires in this range, both ends included. */
  listOccurrences(schedule: Schedule, fromMs: number, throughMs: number): readonly OccurrenceSpan[];
  /** The last millisecond of the day that contains `atMs`, in the schedule's time zone. */
  readonly endOfDayMs: (schedule: Schedule, atMs: number) => number;
  /** The instants in this range at which the schedule's time zone changes its clocks. */
  readonly listClockChangesMs: (schedule: Schedule, fromMs: number, throughMs: number) => readonly number[];
  /** By how much a gap in the local time has delayed this occurrence, or 0. */
  readonly gapDelayMs: (schedule: Schedule, nominalMs: number) => number;
  /** Returns `atMs`, or the same local time on the next workday if `atMs` is on a day off. */
  deferToWorkdayMs(schedule: Schedule, atMs: number): number;
  /** Returns the schedule with the days of its calendars inlined, for callers that compute fire times themselves. */
  resolveCalendars(schedule: Schedule): Schedule;
  /** Lists the calendars that the schedule references but that do not exist, as after a rescue. */
  listMissingCalendars(schedule: Schedule): readonly string[];
}

export interface TimeContext {
  readonly nowMs: number;
  readonly planner: SchedulePlanner;
}

export function mayCalendarAddRuns(task: Task): boolean {
  const { schedule } = task.definition;
  return schedule.kind !== 'once' && schedule.within?.except?.calendars !== undefined && !hasReachedMaxRuns(task);
}
