import type { CompiledCron } from '../cron/compiled-cron.ts';
import { firesOnDay, getWeekday, localToInstantSec } from '../cron/cron-fires.ts';
import { WORKDAY_MOVE_CACHE_MONTHS_MAX, WORKDAY_MOVE_DAYS_MAX } from '../limits.ts';
import { createLruMap } from '../lru-map.ts';
import type { DaySpan, InlinedDaysOff, ScheduleRestrictions } from '../types.ts';
import { DAY_SEC, findZone, type Zone } from '../zones/time-zone.ts';

/** Days off: the days on which a schedule does not fire. Days are counted from 1970-01-01, in local time. */

const MONDAY_TO_FRIDAY: readonly number[] = [1, 2, 3, 4, 5];

/** Sorts the day ranges and merges adjacent ones, so that the same days always have the same form. */
export function mergeDaySpans(spans: readonly DaySpan[]): readonly DaySpan[] {
  const merged: DaySpan[] = [];
  for (const span of spans.toSorted((one, other) => one.fromDay - other.fromDay)) {
    const last = merged.at(-1);
    if (last === undefined || span.fromDay > last.throughDay + 1) merged.push(span);
    else merged[merged.length - 1] = { ...last, throughDay: Math.max(last.throughDay, span.throughDay) };
  }
  return merged;
}

/** Binary search for the first range that ends on or after this day. A calendar can have a thousand ranges. */
function findSpanFrom(days: readonly DaySpan[], day: number): DaySpan | undefined {
  let low = 0;
  let high = days.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((days[middle]?.throughDay ?? day) < day) low = middle + 1;
    else high = middle;
  }
  return days[low];
}

const containsDay = (days: readonly DaySpan[] | undefined, day: number): boolean =>
  days !== undefined && (findSpanFrom(days, day)?.fromDay ?? day + 1) <= day;

const getExtraWorkdays = (except: InlinedDaysOff | undefined): readonly DaySpan[] | undefined => except?.extraWorkdays;

/** Whether the day belongs to the working week or is an extra workday. It may still be excluded. */
const isWorkday = ({ otherwise, workdays = MONDAY_TO_FRIDAY, except }: ScheduleRestrictions, day: number): boolean =>
  otherwise === undefined || workdays.includes(getWeekday(day)) || containsDay(getExtraWorkdays(except), day);

export const isDayOff = (within: ScheduleRestrictions, day: number): boolean =>
  !isWorkday(within, day) || containsDay(within.except?.days, day);

/**
 * Whether the day is a workday only because a calendar says so. Runs can move there, but it adds none of its own. To
 * run on such days, a task needs a daily expression such as `0 9 * * *` with `otherwise`.
 */
export const isExtraWorkday = (within: ScheduleRestrictions, day: number): boolean =>
  within.otherwise !== undefined &&
  !(within.workdays ?? MONDAY_TO_FRIDAY).includes(getWeekday(day)) &&
  !isDayOff(within, day);

/** Returns the first day at or after `from` that is neither in the working week nor an extra workday, or infinity. */
function firstWeekendDayFrom(within: ScheduleRestrictions, from: number): number {
  const { otherwise, workdays = MONDAY_TO_FRIDAY, except } = within;
  if (otherwise === undefined || new Set(workdays).size === 7) return Number.POSITIVE_INFINITY;
  for (let day = from; ;) {
    const span = findSpanFrom(getExtraWorkdays(except) ?? [], day);
    if (span !== undefined && span.fromDay <= day) day = span.throughDay + 1;
    else if (workdays.includes(getWeekday(day))) day += 1;
    else return day;
  }
}

/** Returns the first day at or after `from` that is not a day off. */
function firstWorkdayFrom(within: ScheduleRestrictions, from: number): number {
  for (let day = from; ;) {
    const span = findSpanFrom(within.except?.days ?? [], day);
    if (span !== undefined && span.fromDay <= day) day = span.throughDay + 1;
    else if (isWorkday(within, day)) return day;
    else day += 1;
  }
}

/** Returns the local day of an instant, counted from 1970. */
export function toLocalEpochDay(zone: Zone, atMs: number): number {
  const atSec = Math.floor(atMs / 1_000);
  return Math.floor((atSec + zone.offsetSecAt(atSec)) / DAY_SEC);
}

export const startOfDayMs = (zone: Zone, day: number): number => localToInstantSec(zone, day * DAY_SEC) * 1_000;

/**
 * Returns when the days off around this instant end. Null if the day is not off, or if the tz data of this process does
 * not know the zone.
 */
export function findDaysOffEndMs(within: ScheduleRestrictions, atMs: number): number | null {
  const zone = within.except === undefined ? null : findZone(within.except.timezone);
  if (zone === null) return null;
  const day = toLocalEpochDay(zone, atMs);
  const next = firstWorkdayFrom(within, day);
  return next === day ? null : startOfDayMs(zone, next);
}

/** Returns when the next day off begins, or null if there is none. */
export function nextDayOffMs(within: ScheduleRestrictions, atMs: number): number | null {
  const zone = within.except === undefined ? null : findZone(within.except.timezone);
  if (zone === null) return null;
  const day = toLocalEpochDay(zone, atMs);
  const span = findSpanFrom(within.except?.days ?? [], day + 1);
  const next = Math.min(
    span === undefined ? Number.POSITIVE_INFINITY : Math.max(span.fromDay, day + 1),
    firstWeekendDayFrom(within, day + 1),
  );
  return next === Number.POSITIVE_INFINITY ? null : startOfDayMs(zone, next);
}

/** Returns the workday to which the runs of a day off move, or null if that workday is too far away. */
export function findReplacementWorkday(within: ScheduleRestrictions, dayOff: number): number | null {
  const step = within.otherwise === 'previous_workday' ? -1 : 1;
  for (let moved = 1; moved <= WORKDAY_MOVE_DAYS_MAX; moved += 1)
    if (!isDayOff(within, dayOff + step * moved)) return dayOff + step * moved;
  return null;
}

/** Returns the days off whose runs move to this day. */
export function listDaysOffMovedTo(cron: CompiledCron, within: ScheduleRestrictions, day: number): readonly number[] {
  const from: number[] = [];
  const step = within.otherwise === 'previous_workday' ? 1 : -1;
  for (let moved = 1; moved <= WORKDAY_MOVE_DAYS_MAX && isDayOff(within, day + step * moved); moved += 1)
    if (firesOnDay(cron, day + step * moved)) from.push(day + step * moved);
  return from.sort((one, other) => one - other);
}

/** Returns the originally scheduled day of a run that fires on this day. */
export function findOriginalRunDay(cron: CompiledCron, within: ScheduleRestrictions, day: number): number | null {
  if (within.otherwise === undefined || firesOnDay(cron, day)) return day;
  const step = within.otherwise === 'previous_workday' ? 1 : -1;
  for (let moved = 1; moved <= WORKDAY_MOVE_DAYS_MAX; moved += 1)
    if (firesOnDay(cron, day + step * moved)) return day + step * moved;
  return null;
}

/**
 * Returns the expression with runs on days off moved to workdays. Its times and DST behaviour stay the same. A day that
 * has its own runs receives no additional ones.
 */
export function applyWorkdayMoves(cron: CompiledCron, within: ScheduleRestrictions): CompiledCron {
  const months = createLruMap<number, number>(WORKDAY_MOVE_CACHE_MONTHS_MAX);
  const hasRuns = (day: number): boolean => firesOnDay(cron, day) || listDaysOffMovedTo(cron, within, day).length > 0;
  return {
    ...cron,
    months: ALL_MONTHS,
    daysOf(_, dayCount, firstDay) {
      const cached = months.get(firstDay);
      if (cached !== undefined) return cached;
      let bits = 0;
      const span = findSpanFrom(within.except?.days ?? [], firstDay);
      const isAllOff = span !== undefined && span.fromDay <= firstDay && firstDay + dayCount - 1 <= span.throughDay;
      for (let day = isAllOff ? dayCount + 1 : 1; day <= dayCount; day += 1)
        if (!isDayOff(within, firstDay + day - 1) && hasRuns(firstDay + day - 1)) bits |= 1 << day;
      months.set(firstDay, bits);
      return bits;
    },
  };
}

/** Returns the expression with its times on every day. */
export const onEveryDay = (cron: CompiledCron): CompiledCron => ({
  ...cron,
  months: ALL_MONTHS,
  daysOf: (_, dayCount) => (2 ** (dayCount + 1) - 2) | 0,
});

/** Bit m is set for month m. */
const ALL_MONTHS = 0b1_1111_1111_1110;
