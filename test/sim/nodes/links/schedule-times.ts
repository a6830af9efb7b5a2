import { DAY_MS } from '../../../../src/lib/base/time-units.ts';
import { schedulePlanner } from '../../../../src/node/scheduler/schedule-planner.ts';
import type { Schedule, ScheduleRestrictions } from '../../../../src/schedule/types.ts';
import type { Occurrence } from '../../../../src/tasks/task.ts';

/** The times of a schedule whose calendars are inlined. The workload uses only UTC, so every day has 24 hours. */

const FREQUENCY_WINDOW_MS = 28 * DAY_MS;

export const restrictionsOf = (schedule: Schedule): ScheduleRestrictions =>
  (schedule.kind === 'once' ? undefined : schedule.within) ?? {};

export const nextDueMs = (schedule: Schedule, afterMs: number): number =>
  schedulePlanner.nextFireMs(schedule, afterMs) ?? Number.POSITIVE_INFINITY;

export const toOccurrence = (schedule: Schedule, dueAtMs: number): Occurrence => ({
  nominalMs: Number.isFinite(dueAtMs) ? schedulePlanner.nominalMs(schedule, dueAtMs) : dueAtMs,
  dueAtMs,
});

/** The first occurrence whose nominal time is after `afterMs`. Its times are Infinity if there is none. */
export const nextOccurrence = (schedule: Schedule, afterMs: number): Occurrence =>
  toOccurrence(schedule, schedulePlanner.firstFireFromNominalMs(schedule, afterMs + 1) ?? Number.POSITIVE_INFINITY);

/** The time after a move to a workday, and before jitter. The workload's jitter is shorter than a day. */
export const movedMsOf = ({ nominalMs, dueAtMs }: Occurrence): number =>
  dueAtMs === nominalMs ? nominalMs : nominalMs + Math.floor((dueAtMs - nominalMs) / DAY_MS) * DAY_MS;

export const isDayOff = (schedule: Schedule, atMs: number): boolean =>
  schedulePlanner.offUntilMs(schedule, atMs) !== null;

/**
 * Compares how often two schedules are due after `fromMs`, a nominal time of `other`. Returns null if the answer
 * depends on the window, or on the restrictions of `schedule`. The times of both must be hours apart.
 */
export function isDueMoreOften(schedule: Schedule, other: Schedule, fromMs: number): boolean | null {
  const expression = withoutRestrictions(other);
  const endsMs = [nextOccurrence(expression, fromMs).nominalMs, fromMs + FREQUENCY_WINDOW_MS];
  const answers = [schedule, withoutRestrictions(schedule)].flatMap((one) =>
    endsMs.map((endMs) => countOccurrences(one, fromMs, endMs) > countOccurrences(expression, fromMs, endMs)),
  );
  return new Set(answers).size === 1 ? answers.includes(true) : null;
}

function countOccurrences(schedule: Schedule, afterMs: number, throughMs: number): number {
  let count = 0;
  for (let atMs = nextOccurrence(schedule, afterMs).nominalMs; atMs <= throughMs; count += 1)
    atMs = nextOccurrence(schedule, atMs).nominalMs;
  return count;
}

function withoutRestrictions(schedule: Schedule): Schedule {
  if (schedule.kind === 'once') return schedule;
  const { within: _, ...expression } = schedule;
  return expression;
}

/** Schedules with the same text here have the same due times. */
export function formatTimes(schedule: Schedule): string {
  if (schedule.kind === 'once') return String(schedule.atMs);
  const times = schedule.kind === 'cron' ? schedule.fields : `every ${schedule.everyMs} from ${schedule.anchorMs}`;
  const { endsAtMs, except, otherwise, jitter } = restrictionsOf(schedule);
  return schedule.within === undefined ? times : `${times} ${JSON.stringify({ endsAtMs, except, otherwise, jitter })}`;
}
