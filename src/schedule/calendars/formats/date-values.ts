import { toEpochDay } from './calendar-error.ts';

/** The date, time and duration values of iCalendar (RFC 5545 §3.3). */

export const DAY_SEC = 86_400;

export interface DateTimeValue {
  readonly day: number;
  readonly second: number;
  readonly zone: 'UTC' | 'local' | null;
}

/**
 * Parses a value such as `20271224` or `20271224T000000Z`. Returns null for other formats and for dates that do not
 * exist.
 */
export function parseDateTime(value: string): DateTimeValue | null {
  const found = /^(\d{4})-?(\d\d)-?(\d\d)(?:T(\d\d):?(\d\d):?(\d\d)(Z?))?$/.exec(value) ?? [];
  const [, year = '', month = '', date = '', hour, minute, second, utc] = found;
  const day = toEpochDay(year, month, date);
  if (day === null) return null;
  if (hour === undefined) return { day, second: 0, zone: null };
  return {
    day,
    second: Number(hour) * 3_600 + Number(minute) * 60 + Number(second),
    zone: utc === 'Z' ? 'UTC' : 'local',
  };
}

/**
 * The largest UTC offset in use (13:45). East of Auckland, midnight can be 10:15 UTC of the day before. In Honolulu it
 * is 10:00 UTC of the same day.
 */
const EARLIEST_MIDNIGHT_SEC = 13.75 * 3_600;

/**
 * Returns the local day of an instant that represents local midnight or the second before it. Outlook writes the
 * boundaries of all-day events in UTC.
 */
export function localDay({ day, second, zone }: DateTimeValue): number {
  if (zone !== 'UTC') return day;
  const isLast = second % 60 === 59;
  const midnightSec = second + (isLast ? 1 : 0);
  return day + Math.floor((midnightSec + EARLIEST_MIDNIGHT_SEC) / DAY_SEC) - (isLast ? 1 : 0);
}

/** Parses a duration such as `P1D`, `P2W` or `PT24H` into seconds. */
export function parseDurationSec(value: string): number | null {
  const [match, minus, ...parts] =
    /^([-+])?P(?=[\dT])(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$/.exec(value) ?? [];
  if (match === undefined) return null;
  const [weeks = 0, days = 0, hours = 0, minutes = 0, seconds = 0] = parts.map((part) => Number(part ?? 0));
  const all = (weeks * 7 + days) * DAY_SEC + hours * 3_600 + minutes * 60 + seconds;
  return minus === '-' ? -all : all;
}
