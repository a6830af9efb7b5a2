import type { Result } from '../result.ts';
import type { Schedule, ScheduleContext, ScheduleRefusal } from '../schedule/types.ts';
import type { Execution } from './execution.ts';
import type { DueSpan, Task, TaskRecord } from './task.ts';

/**
 * The due times of a task: those of its schedule, except for the ones that were skipped by hand, or sent already while
 * clocks were ahead. There are none after its last run.
 */
export type Scheduled = Pick<Task, 'sentEarly' | 'scheduledRuns'> & {
  readonly definition: Pick<Task['definition'], 'schedule' | 'maxRuns'>;
};

/** Whether the schedule has started as many runs as it may. */
export const hasRunOut = ({ definition: { maxRuns }, scheduledRuns = 0 }: Scheduled): boolean =>
  maxRuns !== undefined && scheduledRuns >= maxRuns;

/** When the next run is sent, or at least looked at. Null if there is none. */
export const lookAtMs = ({ nextAtMs, putOff }: Pick<Task, 'nextAtMs' | 'putOff'>): number | null =>
  putOff !== undefined && putOff.dueAtMs === nextAtMs ? putOff.untilMs : nextAtMs;

/** The first due time after `afterMs`. */
export function nextDueMs(task: Scheduled, afterMs: number, planner: SchedulePlanner): number | null {
  if (hasRunOut(task)) return null;
  const { schedule } = task.definition;
  let nextMs = planner.nextFireMs(schedule, afterMs);
  for (const { fromMs, throughMs } of task.sentEarly ?? []) {
    if (nextMs === null || nextMs < fromMs) return nextMs;
    if (nextMs <= throughMs) nextMs = planner.nextFireMs(schedule, throughMs);
  }
  return nextMs;
}

/** Runs that this schedule has sent, or that somebody has skipped. A calendar may move them to another day later. */
export function takenRuns({ lastScheduledAtMs, sentEarly = [], records }: Task): readonly number[] {
  const isOther = ({ before, changed = [] }: TaskRecord): boolean =>
    before !== undefined || changed.includes('otherwise') || changed.includes('workdays');
  const changedAtMs = records.findLast(isOther)?.atMs ?? 0;
  const skipped = sentEarly.flatMap(({ fromMs, throughMs }) => (fromMs === throughMs ? [fromMs] : []));
  return [lastScheduledAtMs ?? 0, ...skipped].filter((ms) => ms > changedAtMs);
}

/** The first due time after `afterMs` that is not one of the `taken` runs on another day. */
export function nextUntakenMs(
  task: Scheduled,
  taken: readonly number[],
  afterMs: number,
  planner: SchedulePlanner,
): number | null {
  const isTaken = (nextMs: number): boolean =>
    taken.some((atMs) => planner.isSameRun(task.definition.schedule, atMs, nextMs));
  let nextMs = nextDueMs(task, afterMs, planner);
  while (nextMs !== null && isTaken(nextMs)) nextMs = nextDueMs(task, nextMs, planner);
  return nextMs;
}

/** The last due time up to and including `throughMs`. `knownMs` is a due time that is not later. */
export function latestDueMs(task: Scheduled, knownMs: number, throughMs: number, planner: SchedulePlanner): number {
  const { schedule } = task.definition;
  let latestMs = planner.latestFireMs(schedule, knownMs, throughMs);
  for (const span of (task.sentEarly ?? []).toReversed()) {
    if (latestMs >= span.fromMs && latestMs <= span.throughMs)
      latestMs = span.fromMs > knownMs ? planner.latestFireMs(schedule, knownMs, span.fromMs - 1) : knownMs;
  }
  return latestMs;
}

/**
 * The same task, but its schedule has no due times before the task got it. Only if a run of the schedule before that
 * still waits, somebody could ask for them.
 */
export function sinceChanged(task: Task): Task {
  const { records, nextAtMs, openRuns, sentEarly } = task;
  const last = records.findLastIndex(({ before }) => before !== undefined);
  const throughMs = records[last]?.atMs;
  if (throughMs === undefined) return task;
  // A wrong clock was set right since then, which decided what is due, and corrected the time of the change.
  const isCorrected = records.slice(last + 1).some(({ type, atMs }) => type === 'TaskReplanned' && atMs === throughMs);
  if (isCorrected || (openRuns.length === 0 && (nextAtMs ?? throughMs) >= throughMs)) return task;
  return { ...task, sentEarly: [{ fromMs: 0, throughMs }, ...(sentAfter(sentEarly, throughMs).sentEarly ?? [])] };
}

/**
 * The first due time from `dueAtMs` on that does not come too late for a task with `give_up_after`. If all of them do,
 * it is the last one.
 */
export function firstInTimeMs(task: Task, dueAtMs: number, nowMs: number, planner: SchedulePlanner): number {
  const { giveUpAfterMs } = task.definition;
  if (giveUpAfterMs === undefined || dueAtMs > nowMs - giveUpAfterMs) return dueAtMs;
  const nextMs = nextDueMs(task, nowMs - giveUpAfterMs, planner);
  return nextMs === null || nextMs > nowMs ? latestDueMs(task, dueAtMs, nowMs, planner) : nextMs;
}

/** Since when somebody wants this run. One that was retried by hand has all of its time again. */
const wantedSinceMs = ({ trigger, scheduledAtMs, createdAtMs, revivedAtMs = 0 }: Execution): number =>
  Math.max(trigger === 'schedule' ? scheduledAtMs : createdAtMs, revivedAtMs);

/** When no more attempts of this run are made, by its `give_up_after`. */
export const givenUpAtMs = ({ definition }: Task, execution: Execution): number =>
  wantedSinceMs(execution) + (definition.giveUpAfterMs ?? Number.POSITIVE_INFINITY);

/** The same for the next run of the task. Of several due times that were missed, a later one may still be in time. */
export const dueGivenUpAtMs = (
  task: Task,
  { nowMs, planner }: { readonly nowMs: number; readonly planner: SchedulePlanner },
): number =>
  task.nextAtMs === null || task.definition.giveUpAfterMs === undefined
    ? Number.POSITIVE_INFINITY
    : firstInTimeMs(task, task.nextAtMs, nowMs, planner) + task.definition.giveUpAfterMs;

/**
 * The spans that are not over at `ms`. The field is left out if there are none, so that equal tasks have the same form
 * (I4).
 */
export function sentAfter(spans: readonly DueSpan[] | undefined, ms: number): Pick<Task, 'sentEarly'> {
  const left = spans?.filter(({ throughMs }) => throughMs > ms) ?? [];
  return left.length === 0 ? {} : { sentEarly: left };
}

/**
 * The functions that the tasks room needs from the schedule room. It is passed in, so that neither room imports the
 * code of the other.
 */
export interface SchedulePlanner {
  /** The version of the time zone rules that are used. */
  readonly tzdata: string;
  parse(format: string, context: ScheduleContext): Result<Schedule, ScheduleRefusal>;
  /** The first fire after `afterMs`. */
  nextFireMs(schedule: Schedule, afterMs: number): number | null;
  /** The last fire up to and including `throughMs`. `knownFireMs` is a fire that is not later. */
  latestFireMs(schedule: Schedule, knownFireMs: number, throughMs: number): number;
  /**
   * The time to which a fire of `before` moves under `after`, which is the same schedule with another jitter, or with
   * none.
   */
  movedFireMs(before: Schedule, after: Schedule, fireMs: number): number | null;
  /** When the days off around this time end. Null if the schedule may fire on this day. */
  offUntilMs(schedule: Schedule, atMs: number): number | null;
  /** Whether the next run is one that was sent, and has another day now because a calendar has changed. */
  isSameRun(schedule: Schedule, sentMs: number, nextMs: number): boolean;
  /** The schedule with the days of its calendars, for code that computes with it itself. */
  whole(schedule: Schedule): Schedule;
}
