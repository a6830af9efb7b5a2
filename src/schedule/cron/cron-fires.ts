import { daysInMonth } from '../gregorian.ts';
import { CONSECUTIVE_DST_GAPS_MAX, FIRE_TIME_MAX_MS, WALL_CLOCK_SEARCH_WINDOWS_MAX } from '../limits.ts';
import type { DstPolicy } from '../types.ts';
import { DAY_SEC, type Zone } from '../zones/time-zone.ts';
import type { CompiledCron } from './compiled-cron.ts';

/**
 * Finds the next fire of a cron expression in a time zone. The fires are a fixed set of instants, and the next fire is
 * the earliest one after the given instant. The result is therefore the same whether the search starts from the last
 * fire or from any other time.
 *
 * - An expression with fixed times fires at the first instant at which the wall clock has reached the given time.
 *   Usually that is the time itself. If DST skips it, the expression fires right after the gap. If DST repeats it, the
 *   expression fires the first time. This is the policy `once`; `DST_POLICIES` describes the others.
 * - A wildcard expression fires at every instant whose local time it matches.
 */

/** Zones have offsets between -12:00 and +14:00. Two hours are added for old local mean times. */
const OFFSET_MAX_SEC = 16 * 3_600;
/** The largest step back of any clock was 23 hours (Kwajalein 1969). */
const BACKWARD_SHIFT_MAX_SEC = DAY_SEC;
const WINDOW_SEC = 2 * DAY_SEC;

export function nextFireSec(cron: CompiledCron, zone: Zone, afterSec: number, dst: DstPolicy): number | null {
  if (cron.isWildcard) return nextWallClockMatchSec(cron, zone, afterSec);
  switch (dst) {
    case 'once':
      return nextFixedSec(cron, zone, afterSec);
    case 'skip':
      return nextExistingFixedSec(cron, zone, afterSec);
    case 'both': {
      const fixedSec = nextFixedSec(cron, zone, afterSec);
      const wallClockSec = nextWallClockMatchSec(cron, zone, afterSec);
      return fixedSec === null || wallClockSec === null ? (fixedSec ?? wallClockSec) : Math.min(fixedSec, wallClockSec);
    }
  }
}

/** Returns the next fixed time that exists on the wall clock. Times inside a DST gap are skipped. */
function nextExistingFixedSec(cron: CompiledCron, zone: Zone, afterSec: number): number | null {
  let fireSec = nextFixedSec(cron, zone, afterSec);
  for (let gaps = 0; fireSec !== null && gaps < CONSECUTIVE_DST_GAPS_MAX; gaps += 1) {
    if (matchesLocalTime(cron, fireSec + zone.offsetSecAt(fireSec))) return fireSec;
    fireSec = nextFixedSec(cron, zone, fireSec);
  }
  return null;
}

function nextFixedSec(cron: CompiledCron, zone: Zone, afterSec: number): number | null {
  const localSec = findNextLocalMatchSec(cron, reachedLocalSec(zone, afterSec) + 1);
  return localSec === null ? null : localToInstantSec(zone, localSec);
}

/**
 * Returns the latest local time that the wall clock has shown up to this instant. During a repeated hour, this is later
 * than the current local time.
 */
function reachedLocalSec(zone: Zone, instantSec: number): number {
  const periods = zone.offsetPeriods(instantSec - BACKWARD_SHIFT_MAX_SEC, instantSec);
  return Math.max(...periods.map((period) => period.endSec - 1 + period.offsetSec));
}

/** Returns the first instant at which the wall clock shows this local time or a later one. */
export function localToInstantSec(zone: Zone, localSec: number): number {
  const throughSec = localSec + OFFSET_MAX_SEC;
  for (const { startSec, endSec, offsetSec } of zone.offsetPeriods(localSec - OFFSET_MAX_SEC, throughSec)) {
    if (endSec + offsetSec > localSec) return Math.max(startSec, localSec - offsetSec);
  }
  return throughSec;
}

function nextWallClockMatchSec(cron: CompiledCron, zone: Zone, afterSec: number): number | null {
  let fromSec = afterSec + 1;
  for (let windows = 0; windows < WALL_CLOCK_SEARCH_WINDOWS_MAX; windows += 1) {
    const throughSec = fromSec + WINDOW_SEC;
    for (const { startSec, endSec, offsetSec } of zone.offsetPeriods(fromSec, throughSec)) {
      const localSec = findNextLocalMatchSec(cron, startSec + offsetSec);
      if (localSec !== null && localSec - offsetSec < endSec) return localSec - offsetSec;
    }
    // With any possible offset, the clock shows no matching time before this one, so the search can skip ahead.
    const laterSec = findNextLocalMatchSec(cron, throughSec + 1 - OFFSET_MAX_SEC);
    if (laterSec === null) return null;
    fromSec = Math.max(throughSec + 1, laterSec - OFFSET_MAX_SEC);
  }
  return null;
}

/**
 * Local time arithmetic. A local time is stored in seconds as if it were UTC (`localSec`), so it can be compared and
 * added without knowing the time zone.
 */

const LAST_LOCAL_YEAR = new Date(FIRE_TIME_MAX_MS).getUTCFullYear();

/**
 * Returns the first local time at or after `fromLocalSec` that the expression matches, or null if that is after the
 * year 9999.
 */
export function findNextLocalMatchSec(cron: CompiledCron, fromLocalSec: number): number | null {
  const fromDay = Math.floor(fromLocalSec / DAY_SEC);
  const date = new Date(fromDay * DAY_SEC * 1_000);
  let year = date.getUTCFullYear();
  let month = date.getUTCMonth() + 1;
  const dayOfMonth = date.getUTCDate();
  let firstDay = fromDay - dayOfMonth + 1;

  let days = allowedDaysOf(cron, year, month, firstDay);
  if (((days >>> dayOfMonth) & 1) === 1) {
    const secondOfDay = nextSecondOfDay(cron, fromLocalSec - fromDay * DAY_SEC);
    if (secondOfDay !== null) return fromDay * DAY_SEC + secondOfDay;
  }
  // Keeps only the days after this one. Day 31 is handled separately, because JavaScript treats
  // a shift by 32 as a shift by 0.
  days = dayOfMonth === 31 ? 0 : days & (-1 << (dayOfMonth + 1));
  while (days === 0) {
    firstDay += daysInMonth(year, month);
    month += 1;
    if (month > 12) {
      month = 1;
      year += 1;
      if (year > LAST_LOCAL_YEAR) return null;
    }
    days = allowedDaysOf(cron, year, month, firstDay);
  }
  const day = firstDay + lowestBit(days) - 1;
  return day * DAY_SEC + firstSecondOfDay(cron);
}

/** Whether the expression matches exactly this local time. */
export function matchesLocalTime(cron: CompiledCron, localSec: number): boolean {
  return findNextLocalMatchSec(cron, localSec) === localSec;
}

function allowedDaysOf(cron: CompiledCron, year: number, month: number, firstDay: number): number {
  if ((cron.months & (1 << month)) === 0) return 0;
  return cron.daysOf(getWeekday(firstDay), daysInMonth(year, month), firstDay);
}

/** Whether the expression fires on this day, counted from 1970. */
export const firesOnDay = (cron: CompiledCron, day: number): boolean =>
  (findNextLocalMatchSec(cron, day * DAY_SEC) ?? Number.POSITIVE_INFINITY) < (day + 1) * DAY_SEC;

/** Returns the weekday of a day counted from 1970, where 0 is Sunday. 1970-01-01 was a Thursday. */
export function getWeekday(day: number): number {
  return (((day + 4) % 7) + 7) % 7;
}

function lowestBit(bits: number): number {
  return 31 - Math.clz32(bits & -bits);
}

function firstSecondOfDay(cron: CompiledCron): number {
  return timeOfDay(cron.hours[0], cron.minutes[0], cron.seconds[0]);
}

function nextSecondOfDay(cron: CompiledCron, fromSec: number): number | null {
  const hour = Math.floor(fromSec / 3_600);
  const minute = Math.floor(fromSec / 60) % 60;
  if (cron.hours.includes(hour)) {
    if (cron.minutes.includes(minute)) {
      const second = cron.seconds.find((value) => value >= fromSec % 60);
      if (second !== undefined) return timeOfDay(hour, minute, second);
    }
    const laterMinute = cron.minutes.find((value) => value > minute);
    if (laterMinute !== undefined) return timeOfDay(hour, laterMinute, cron.seconds[0]);
  }
  const laterHour = cron.hours.find((value) => value > hour);
  return laterHour === undefined ? null : timeOfDay(laterHour, cron.minutes[0], cron.seconds[0]);
}

function timeOfDay(hour = 0, minute = 0, second = 0): number {
  return hour * 3_600 + minute * 60 + second;
}
