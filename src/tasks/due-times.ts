import type { Result } from '../result.ts';
import type { Schedule, ScheduleParseContext, ScheduleRefusal } from '../schedule/types.ts';
import type { Execution } from './execution.ts';
import type { DueSpan, Task, TaskRecord } from './task.ts';

/**
 * The task fields that determine due times. A task's due times are those of its schedule, except for those that were
 * skipped manually or already sent while the clock was ahead. There are none after its last allowed run.
 */
export type SchedulableTask = Pick<Task, 'sentEarly' | 'scheduledRuns'> & {
  readonly definition: Pick<Task['definition'], 'schedule' | 'maxRuns'>;
};

/** Whether the schedule has started the maximum number of runs (`maxRuns`). */
export const hasReachedMaxRuns = ({ definition: { maxRuns }, scheduledRuns = 0 }: SchedulableTask): boolean =>
  maxRuns !== undefined && scheduledRuns >= maxRuns;

/**
 * When the scheduler next evaluates the task: its next due time, or the end of a postponement. Null if there is no next
 * run.
 */
export const nextPollAtMs = ({ nextAtMs, putOff }: Pick<Task, 'nextAtMs' | 'putOff'>): number | null =>
  putOff !== undefined && putOff.dueAtMs === nextAtMs ? putOff.untilMs : nextAtMs;

/** The first due time after `afterMs`. */
export function nextDueMs(task: SchedulableTask, afterMs: number, planner: SchedulePlanner): number | null {
  if (hasReachedMaxRuns(task)) return null;
  const { schedule } = task.definition;
  let nextMs = planner.nextFireMs(schedule, afterMs);
  for (const { fromMs, throughMs } of task.sentEarly ?? []) {
    if (nextMs === null || nextMs < fromMs) return nextMs;
    if (nextMs <= throughMs) nextMs = planner.nextFireMs(schedule, throughMs);
  }
  return nextMs;
}

/**
 * Returns the due times that the current schedule has sent or that a client has skipped. A calendar change may later
 * move those runs to another day.
 */
export function listConsumedDueTimes({ lastScheduledAtMs, sentEarly = [], records }: Task): readonly number[] {
  const changesDueTimes = ({ before, changed = [] }: TaskRecord): boolean =>
    before !== undefined || changed.includes('otherwise') || changed.includes('workdays');
  const changedAtMs = records.findLast(changesDueTimes)?.atMs ?? 0;
  const skipped = sentEarly.flatMap(({ fromMs, throughMs }) => (fromMs === throughMs ? [fromMs] : []));
  return [lastScheduledAtMs ?? 0, ...skipped].filter((ms) => ms > changedAtMs);
}

/** Returns the first due time after `afterMs` that is not one of the `used` runs moved to another day. */
export function nextUnconsumedDueMs(
  task: SchedulableTask,
  used: readonly number[],
  afterMs: number,
  planner: SchedulePlanner,
): number | null {
  const isUsed = (nextMs: number): boolean =>
    used.some((atMs) => planner.isSameRun(task.definition.schedule, atMs, nextMs));
  let nextMs = nextDueMs(task, afterMs, planner);
  while (nextMs !== null && isUsed(nextMs)) nextMs = nextDueMs(task, nextMs, planner);
  return nextMs;
}

/** Returns the last due time up to and including `throughMs`. `knownMs` is any due time at or before `throughMs`. */
export function latestDueMs(
  task: SchedulableTask,
  knownMs: number,
  throughMs: number,
  planner: SchedulePlanner,
): number {
  const { schedule } = task.definition;
  let latestMs = planner.latestFireMs(schedule, knownMs, throughMs);
  for (const span of (task.sentEarly ?? []).toReversed()) {
    if (latestMs >= span.fromMs && latestMs <= span.throughMs)
      latestMs = span.fromMs > knownMs ? planner.latestFireMs(schedule, knownMs, span.fromMs - 1) : knownMs;
  }
  return latestMs;
}

/**
 * Returns a copy of the task whose schedule has no due times from before the last schedule change. Callers can only
 * query such times while a run of the previous schedule is still waiting.
 */
export function restrictToCurrentSchedule(task: Task): Task {
  const { records, nextAtMs, openRuns, sentEarly } = task;
  const last = records.findLastIndex(({ before }) => before !== undefined);
  const throughMs = records[last]?.atMs;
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
const expiryStartMs = ({ trigger, scheduledAtMs, createdAtMs, revivedAtMs = 0 }: Execution): number =>
  Math.max(trigger === 'schedule' ? scheduledAtMs : createdAtMs, revivedAtMs);

/** When the run expires under `give_up_after`. No attempts are made after this time. */
export const runExpiresAtMs = ({ definition }: Task, execution: Execution): number =>
  expiryStartMs(execution) + (definition.giveUpAfterMs ?? Number.POSITIVE_INFINITY);

/**
 * When the task's next run expires under `give_up_after`. Of several missed due times, a later one may not have expired
 * yet.
 */
export const nextDueExpiresAtMs = (
  task: Task,
  { nowMs, planner }: { readonly nowMs: number; readonly planner: SchedulePlanner },
): number =>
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
  /** Whether the run at `nextMs` is the one already sent at `sentMs`, moved to another day by a calendar change. */
  isSameRun(schedule: Schedule, sentMs: number, nextMs: number): boolean;
  /** Returns the schedule with the days of its calendars inlined, for callers that compute fire times themselves. */
  resolveCalendars(schedule: Schedule): Schedule;
}
