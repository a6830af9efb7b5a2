import { DAY_MS } from '../../lib/base/time-units.ts';
import { formatDisplayZoneName, getDisplayZone } from './time-zone.ts';

/** The units of a relative time, each with the number of them that make up the next unit. */
const UNITS: readonly (readonly [ms: number, perNext: number, one: string, many: string])[] = [
  [1_000, 60, 's', 's'],
  [60_000, 60, 'min', 'min'],
  [3_600_000, 24, 'h', 'h'],
  [86_400_000, Number.POSITIVE_INFINITY, 'day', 'days'],
];

/**
 * Formats a time as "in 5 min" or "5 min ago". Rounds to the nearest unit, so that 119 seconds is not shown as one
 * minute.
 */
export function formatRelativeTime(atMs: number, nowMs: number): string {
  const distanceMs = Math.abs(atMs - nowMs);
  if (distanceMs < 1_000) return 'now';
  for (const [ms, perNext, one, many] of UNITS) {
    const count = Math.round(distanceMs / ms);
    if (count >= perNext) continue;
    const text = `${count} ${count === 1 ? one : many}`;
    return atMs > nowMs ? `in ${text}` : `${text} ago`;
  }
  return 'now';
}

/** Formats a date and time in the display time zone, without the zone's name. */
export function formatDateTime(atMs: number): string {
  const at = new Date(atMs);
  if (getDisplayZone() === 'utc') return at.toISOString().slice(0, 19).replace('T', ' ');
  const pad = (value: number): string => String(value).padStart(2, '0');
  return `${at.getFullYear()}-${pad(at.getMonth() + 1)}-${pad(at.getDate())} ${pad(at.getHours())}:${pad(at.getMinutes())}:${pad(at.getSeconds())}`;
}

/** Formats a date and time in the display time zone, followed by the zone's name. */
export const formatDateTimeWithZone = (atMs: number): string =>
  `${formatDateTime(atMs)} ${formatDisplayZoneName(atMs)}`;

/** Formats the start of a condition as a time of day, with the day if it was not today. */
export function formatStartTime(atMs: number, nowMs: number): string {
  const [day = '', time = ''] = formatDateTime(atMs).split(' ');
  const isSameDay = (otherMs: number): boolean => formatDateTime(otherMs).startsWith(day);
  const dayPrefix = isSameDay(nowMs) ? '' : isSameDay(nowMs - DAY_MS) ? 'yesterday ' : `${day} `;
  return dayPrefix + time.slice(0, 5);
}

/**
 * Formats a value for a datetime-local input. Such inputs have no time zone, so the value is in the display time zone.
 */
export const toDateTimeInput = (atMs: number): string => formatDateTime(atMs).slice(0, 16).replace(' ', 'T');

/** Parses the value of a datetime-local input in the display time zone. Returns `NaN` if the value is incomplete. */
export const parseDateTimeInput = (typed: string): number =>
  new Date(getDisplayZone() === 'utc' ? `${typed}Z` : typed).getTime();
