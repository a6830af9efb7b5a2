import { DAY_MS } from '../../lib/base/time-units.ts';
import { CALENDAR_EXPIRY_WARNING_DAYS } from '../../schedule/limits.ts';

/** Date arithmetic for calendars. A day is text such as `2027-01-01`, which sorts chronologically. */

export interface DayRange {
  readonly from: string;
  readonly through: string;
}

export function parseDayRange(text: string): DayRange {
  const [from = '', through = from] = text.split('/');
  return { from, through };
}

const daysBetween = (from: string, to: string): number => (Date.parse(to) - Date.parse(from)) / DAY_MS;
export const countDays = ({ from, through }: DayRange): number => daysBetween(from, through) + 1;

/** Returns the first excluded day from today on, or null if there is none. The ranges must be sorted. */
export function findNextDay(ranges: readonly DayRange[], today: string): string | null {
  const next = ranges.find(({ through }) => through >= today);
  return next === undefined ? null : next.from > today ? next.from : today;
}

export function describeExpiry(lastDay: string, today: string) {
  const daysLeft = daysBetween(today, lastDay);
  if (daysLeft < 0) return { label: 'expired', tone: 'bad' } as const;
  if (daysLeft > CALENDAR_EXPIRY_WARNING_DAYS) return { label: 'valid', tone: 'good' } as const;
  const when = daysLeft === 0 ? 'today' : daysLeft === 1 ? 'tomorrow' : `in ${daysLeft} days`;
  return { label: `expires ${when}`, tone: 'warn' } as const;
}

const dayFormat = new Intl.DateTimeFormat('en-GB', {
  weekday: 'short',
  day: 'numeric',
  month: 'short',
  year: 'numeric',
  timeZone: 'UTC',
});

export const formatDay = (day: string): string => dayFormat.format(Date.parse(day)).replace(',', '');
