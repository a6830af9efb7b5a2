import { DAY_MS } from '../../../lib/base/time-units.ts';
import type { DaySpan } from '../../types.ts';
import { localDay, parseDateTime } from './date-values.ts';

/** A recurrence rule for all-day events (RFC 5545 §3.3.10). Negative positions count from the end. */
interface RecurrenceRule {
  readonly frequency: 'DAILY' | 'WEEKLY' | 'MONTHLY' | 'YEARLY';
  readonly interval: number;
  readonly count: number;
  readonly untilDay: number;
  /** The first day of the week, where 0 is Sunday. */
  readonly weekStart: number;
  readonly months: readonly number[] | undefined;
  readonly monthDays: readonly number[] | undefined;
  readonly yearDays: readonly number[] | undefined;
  readonly weekdays: readonly Weekday[] | undefined;
  readonly positions: readonly number[] | undefined;
}

/** A BYDAY entry, such as the last Monday of a month. `nth` is 0 for every occurrence of the weekday. */
interface Weekday {
  readonly nth: number;
  readonly weekday: number;
}

const FREQUENCIES = ['DAILY', 'WEEKLY', 'MONTHLY', 'YEARLY'] as const;
/** The supported rule parts. Holidays need neither BYWEEKNO nor the calendars of RFC 7529. */
const RULE_PARTS =
  /^(?:FREQ|INTERVAL|COUNT|UNTIL|WKST|BYMONTH|BYMONTHDAY|BYYEARDAY|BYDAY|BYSETPOS|BYHOUR|BYMINUTE|BYSECOND)$/;
const WEEKDAYS = ['SU', 'MO', 'TU', 'WE', 'TH', 'FR', 'SA'];

/** Parses a BYDAY entry such as `MO` or `-1MO`. */
function parseWeekday(text: string): Weekday {
  const [, nth = '0', name = ''] = /^([-+]?\d+)?(\w\w)$/.exec(text) ?? [];
  return { nth: Number(nth), weekday: WEEKDAYS.indexOf(name) };
}

/** Parses an RRULE, or returns null if it is invalid. Omitted parts default to the values of the start day. */
export function parseRule(value: string, startDay: number): RecurrenceRule | 'within-days' | null {
  const parts = new Map(
    value.split(';').flatMap((part) => {
      const [name = '', text = ''] = part.trim().split('=');
      return name === '' ? [] : [[name, text.split(',')] as const];
    }),
  );
  const one = (name: string): string | undefined => parts.get(name)?.[0];
  const numbers = (name: string) => parts.get(name)?.map(Number);
  const frequency = FREQUENCIES.find((known) => known === one('FREQ'));
  const hours = ['BYHOUR', 'BYMINUTE', 'BYSECOND'].flatMap((name) => numbers(name) ?? []);
  const isWithinDays = /^(?:SECONDLY|MINUTELY|HOURLY)$/.test(one('FREQ') ?? '');
  if (isWithinDays || hours.some((hour) => hour !== 0)) return 'within-days';
  const until = one('UNTIL') === undefined ? null : parseDateTime(one('UNTIL') ?? '');
  if (frequency === undefined || ![...parts.keys()].every((name) => RULE_PARTS.test(name))) return null;
  if (one('UNTIL') !== undefined && until === null) return null;
  const interval = Number(one('INTERVAL') ?? 1);
  const count = Number(one('COUNT') ?? Infinity);
  const weekdays = parts.get('BYDAY')?.map(parseWeekday);
  const weekStart = WEEKDAYS.indexOf(one('WKST') ?? 'MO');
  const months = numbers('BYMONTH');
  const monthDays = numbers('BYMONTHDAY');
  const yearDays = numbers('BYYEARDAY');
  const positions = numbers('BYSETPOS');
  const counted = [interval, ...(count === Infinity ? [] : [count]), ...(months ?? []), ...(monthDays ?? [])];
  const isValid =
    [...counted, ...(yearDays ?? []), ...(positions ?? [])].every((each) => Number.isSafeInteger(each) && each !== 0) &&
    interval > 0 &&
    weekStart >= 0 &&
    weekdays?.some(({ weekday }) => weekday < 0) !== true;
  if (!isValid) return null;
  const start = new Date(startDay * DAY_MS);
  const hasNoDayFilter = weekdays === undefined && monthDays === undefined && yearDays === undefined;
  const hasDate = hasNoDayFilter && (frequency === 'MONTHLY' || frequency === 'YEARLY');
  return {
    frequency,
    interval,
    count,
    untilDay: until === null ? Infinity : localDay(until),
    weekStart,
    months: months ?? (hasNoDayFilter && frequency === 'YEARLY' ? [start.getUTCMonth() + 1] : undefined),
    monthDays: hasDate ? [start.getUTCDate()] : monthDays,
    yearDays,
    weekdays: hasNoDayFilter && frequency === 'WEEKLY' ? [{ nth: 0, weekday: start.getUTCDay() }] : weekdays,
    positions,
  };
}

/**
 * Expands a rule into its occurrences after the start day, up to the end of the window. The result may include days
 * before the window.
 */
export function expandRule(
  rule: RecurrenceRule,
  startDay: number,
  window: DaySpan,
  budget: { days: number },
): readonly number[] {
  const { interval, count, untilDay } = rule;
  const throughDay = Math.min(untilDay, window.throughDay);
  const days: number[] = [];
  const first = periodIndexOf(rule, startDay);
  // Skip the periods before the window, unless the rule has a COUNT or has already ended: its last day is then needed
  // for the error message.
  const canSkipAhead = count === Infinity && untilDay >= window.fromDay && startDay < window.fromDay;
  const skipped = canSkipAhead ? Math.ceil((periodIndexOf(rule, window.fromDay) - first) / interval) * interval : 0;
  // The start day is the first occurrence.
  let remaining = count - 1;
  for (
    let period = first + skipped;
    periodStartDay(rule, period) <= throughDay && budget.days >= 0;
    period += interval
  ) {
    for (const day of daysOfPeriod(rule, periodStartDay(rule, period), periodStartDay(rule, period + 1), budget)) {
      if (day <= startDay) continue;
      if (day > throughDay || remaining <= 0) return days;
      days.push(day);
      remaining -= 1;
    }
  }
  return days;
}

/** Returns the index of the period (day, week, month or year) that contains a day. */
function periodIndexOf({ frequency, weekStart }: RecurrenceRule, day: number): number {
  const date = new Date(day * DAY_MS);
  if (frequency === 'DAILY') return day;
  // Day 0 was a Thursday.
  if (frequency === 'WEEKLY') return Math.floor((day + 4 - weekStart) / 7);
  return frequency === 'MONTHLY' ? date.getUTCFullYear() * 12 + date.getUTCMonth() : date.getUTCFullYear();
}

/** The first day of a period. */
function periodStartDay({ frequency, weekStart }: RecurrenceRule, period: number): number {
  if (frequency === 'DAILY') return period;
  if (frequency === 'WEEKLY') return period * 7 - 4 + weekStart;
  const months = frequency === 'MONTHLY' ? period : period * 12;
  return Date.UTC(1970, months - 1970 * 12) / DAY_MS;
}

function daysOfPeriod(
  rule: RecurrenceRule,
  fromDay: number,
  untilDay: number,
  budget: { days: number },
): readonly number[] {
  const days: number[] = [];
  for (let day = fromDay; day < untilDay && budget.days >= 0; day += 1) {
    budget.days -= 1;
    const date = new Date(day * DAY_MS);
    const year = date.getUTCFullYear();
    const month = date.getUTCMonth();
    if (rule.months?.includes(month + 1) === false) day = Date.UTC(year, month + 1) / DAY_MS - 1;
    else if (matchesRule(rule, date)) days.push(day);
  }
  const { positions } = rule;
  if (positions === undefined) return days;
  return days.filter((_, index) => includesPosition(positions, { at: index + 1, length: days.length }));
}

function matchesRule({ frequency, months, monthDays, yearDays, weekdays }: RecurrenceRule, date: Date): boolean {
  const ofDay = weekdays?.filter(({ weekday }) => weekday === date.getUTCDay());
  if (ofDay?.length === 0) return false;
  const year = date.getUTCFullYear();
  const positionInMonth = (): Position =>
    positionInRange(date, Date.UTC(year, date.getUTCMonth()), Date.UTC(year, date.getUTCMonth() + 1));
  const positionInYear = (): Position => positionInRange(date, Date.UTC(year, 0), Date.UTC(year + 1, 0));
  if (monthDays !== undefined && !includesPosition(monthDays, positionInMonth())) return false;
  if (yearDays !== undefined && !includesPosition(yearDays, positionInYear())) return false;
  if (ofDay === undefined || ofDay.some(({ nth }) => nth === 0)) return true;
  // "The third Monday" is relative to the month, except in a yearly rule without BYMONTH.
  const { at, length } = frequency === 'YEARLY' && months === undefined ? positionInYear() : positionInMonth();
  const nth = Math.ceil(at / 7);
  const nthLast = -Math.ceil((length - at + 1) / 7);
  return ofDay.some((one) => one.nth === nth || one.nth === nthLast);
}

/** A 1-based position in a sequence of the given length. */
interface Position {
  readonly at: number;
  readonly length: number;
}

const positionInRange = (date: Date, fromMs: number, untilMs: number): Position => ({
  at: (date.getTime() - fromMs) / DAY_MS + 1,
  length: (untilMs - fromMs) / DAY_MS,
});

/** Whether the list contains the position. Negative entries count from the end. */
const includesPosition = (list: readonly number[], { at, length }: Position): boolean =>
  list.includes(at) || list.includes(at - length - 1);

/** Whether a day passes the BYMONTH and day filters of a rule. */
export const passesFilters = (rule: RecurrenceRule, day: number): boolean =>
  daysOfPeriod({ ...rule, positions: undefined }, day, day + 1, { days: 1 }).length > 0;
