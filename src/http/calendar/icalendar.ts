import { ok } from '../../result.ts';
import type { DaySpan } from '../../schedule/types.ts';
import {
  CALENDAR_ENTRIES_MAX,
  type CalendarResult,
  DAY_MS,
  refuseCalendar,
  refuseTooManyEntries,
  toEpochDay,
  truncateForMessage,
} from './calendar-error.ts';

/** Parser for iCalendar files (RFC 5545). Only all-day events are supported. */

/**
 * Maximum number of days scanned to expand all recurring events of a file. A yearly holiday scans about 400 days, and a
 * rule for every weekend 4,500.
 */
const SCANNED_DAYS_MAX = 250_000;
const EVENT_DAYS_MAX = 3_653;
/** Maximum length of a property line. Only lists of individual dates come close to it. */
const PROPERTY_CHARS_MAX = 16_384;
const DAY_SEC = 86_400;

/** An unfolded content line of an iCalendar file. */
interface Property {
  readonly line: number;
  text: string;
}

/** The properties of an event, by name. */
type CalendarEvent = Map<string, Property[]>;

/** Parses the days of all-day events. Recurring events are expanded within `window`. */
export function parseICalendar(text: string, window: DaySpan): CalendarResult<readonly DaySpan[]> {
  const events = splitEvents(text);
  if (!events.ok) return events;
  // An event with a RECURRENCE-ID replaces one occurrence of the recurring event with the same UID.
  const replaced = new Map<string, Set<number>>();
  for (const event of events.value) {
    const days = parseDayProperty(event, 'RECURRENCE-ID');
    if (!days.ok) return days;
    for (const day of days.value) {
      const same = replaced.get(uidOf(event));
      if (same === undefined) replaced.set(uidOf(event), new Set([day]));
      else same.add(day);
    }
  }
  const spans: DaySpan[] = [];
  const budget = { days: SCANNED_DAYS_MAX };
  for (const event of events.value) {
    if (/:\s*CANCELLED\s*$/i.test(event.get('STATUS')?.[0]?.text ?? '')) continue;
    const others = event.has('RECURRENCE-ID') ? undefined : replaced.get(uidOf(event));
    const read = expandEvent(event, others, window, budget);
    if (!read.ok) return read;
    for (const span of read.value) spans.push(span);
  }
  return ok(spans);
}

const uidOf = (event: CalendarEvent): string => event.get('UID')?.[0]?.text ?? '';

/**
 * Splits the text into events. A line that is not a property continues the previous line, because some generators omit
 * the leading space of a folded line.
 */
function splitEvents(text: string): CalendarResult<readonly CalendarEvent[]> {
  const events: CalendarEvent[] = [];
  const open: { readonly name: string; readonly line: number }[] = [];
  let last: Property = { line: 0, text: '' };
  for (const [index, row] of text.split('\n').entries()) {
    const line = index + 1;
    const name = /^[a-z][\w-]*(?=[;:])/i.exec(row)?.[0].toUpperCase();
    const component = /^(?:BEGIN|END):([\w-]+)\s*$/i.exec(row)?.[1]?.toUpperCase();
    const inside = open.at(-1);
    if (name === undefined) last.text += row.replace(/^[ \t]/, '');
    else if (component === undefined) {
      last = { line, text: row };
      const event = inside?.name === 'VEVENT' ? events.at(-1) : undefined;
      const same = event?.get(name);
      if (same === undefined) event?.set(name, [last]);
      else same.push(last);
    } else {
      const isBegin = name === 'BEGIN';
      const isBroken = isBegin ? component === 'VEVENT' && inside?.name === 'VEVENT' : component !== inside?.name;
      if (isBroken) return refuseCalendar(describeUnclosedComponent(inside, `line ${line}`));
      if (isBegin) open.push({ name: component, line });
      else open.pop();
      if (isBegin && component === 'VEVENT') events.push(new Map());
      if (events.length > CALENDAR_ENTRIES_MAX) return refuseTooManyEntries('events');
    }
  }
  return open.length === 0 ? ok(events) : refuseCalendar(describeUnclosedComponent(open.at(-1), 'the end of the file'));
}

const describeUnclosedComponent = (
  open: { readonly name: string; readonly line: number } | undefined,
  location: string,
): string =>
  open === undefined
    ? `the END in ${location} has no matching BEGIN: download or save the file again`
    : `the file is truncated: ${open.name} in line ${open.line} is still open at ${location}, so download or save it again`;

/** Describes an event for an error message, such as `"New Year" in line 12`. */
function describeEvent(event: CalendarEvent, { line }: Property): string {
  const [, summary = ''] = /:(.*)$/s.exec(event.get('SUMMARY')?.[0]?.text ?? '') ?? [];
  const name = summary.replace(/\\n/gi, ' ').replace(/\\(.)/g, '$1').trim();
  return `${name === '' ? 'the event' : `"${truncateForMessage(name)}"`} in line ${line}`;
}

const invalidPropertyError = (event: CalendarEvent, property: Property) =>
  refuseCalendar(
    `${describeEvent(event, property)} has ${truncateForMessage(property.text)}, which cannot be read: correct it, or save the event as single days`,
  );

const timeOfDayError = (event: CalendarEvent, property: Property) =>
  refuseCalendar(
    `${describeEvent(event, property)} has a time of day: only all-day events are supported, so remove this event from the file`,
  );

/** Returns the value of a property. The parameters before the value may contain quoted colons. */
function propertyValue({ text }: Property): string {
  const [, value = ''] = /^[^":]*(?:"[^"]*"[^":]*)*:(.*)$/s.exec(text.slice(0, PROPERTY_CHARS_MAX)) ?? [];
  // A truncated value is treated as invalid.
  return text.length > PROPERTY_CHARS_MAX ? '' : value.trim().toUpperCase();
}

interface DateTimeValue {
  readonly day: number;
  readonly second: number;
  readonly zone: 'UTC' | 'local' | null;
}

/**
 * Parses a value such as `20271224` or `20271224T000000Z`. Returns null for other formats and for dates that do not
 * exist.
 */
function parseDateTime(value: string): DateTimeValue | null {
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
function localDay({ day, second, zone }: DateTimeValue): number {
  if (zone !== 'UTC') return day;
  const isLast = second % 60 === 59;
  const midnightSec = second + (isLast ? 1 : 0);
  return day + Math.floor((midnightSec + EARLIEST_MIDNIGHT_SEC) / DAY_SEC) - (isLast ? 1 : 0);
}

/** Parses the days listed in a property such as EXDATE. */
function parseDayProperty(event: CalendarEvent, name: string): CalendarResult<readonly number[]> {
  const days: number[] = [];
  for (const property of event.get(name) ?? []) {
    for (const value of propertyValue(property).split(',')) {
      const moment = parseDateTime(value);
      if (moment === null || /RANGE=/i.test(property.text)) return invalidPropertyError(event, property);
      if (moment.zone === 'local' && moment.second !== 0) return timeOfDayError(event, property);
      days.push(localDay(moment));
    }
  }
  return ok(days);
}

function expandEvent(
  event: CalendarEvent,
  replaced: ReadonlySet<number> | undefined,
  window: DaySpan,
  budget: { days: number },
): CalendarResult<readonly DaySpan[]> {
  const start = event.get('DTSTART')?.[0];
  if (start === undefined) return refuseCalendar('an event has no DTSTART: save the calendar again');
  const from = parseDateTime(propertyValue(start));
  if (from === null) return invalidPropertyError(event, start);
  if (from.second !== 0) return timeOfDayError(event, start);
  const length = eventLengthDays(event, start, from);
  if (!length.ok) return length;
  const [added, excepted] = [parseDayProperty(event, 'RDATE'), parseDayProperty(event, 'EXDATE')];
  if (!added.ok) return added;
  if (!excepted.ok) return excepted;
  const [exceptedRule] = event.get('EXRULE') ?? [];
  if (exceptedRule !== undefined) return invalidPropertyError(event, exceptedRule);
  const days = new Set([from.day, ...added.value]);
  for (const property of event.get('RRULE') ?? []) {
    const rule = parseRule(propertyValue(property), from.day);
    if (rule === null) return invalidPropertyError(event, property);
    if (rule === 'within-days') return timeOfDayError(event, property);
    const fromDay = window.fromDay - length.value;
    for (const day of expandRule(rule, from.day, { ...window, fromDay }, budget)) days.add(day);
    if (budget.days < 0) return refuseCalendar('the calendar has too many recurring events: save them as single days');
  }
  for (const day of excepted.value) days.delete(day);
  const remaining = [...days].filter((day) => replaced?.has(day) !== true);
  return ok(remaining.map((fromDay) => ({ fromDay, throughDay: fromDay + length.value - 1 })));
}

/** Returns the length of an event in days. */
function eventLengthDays(event: CalendarEvent, start: Property, from: DateTimeValue): CalendarResult<number> {
  const [end = event.get('DURATION')?.[0]] = event.get('DTEND') ?? [];
  // Without an end, a date lasts one day and a date-time has no duration.
  if (end === undefined) return from.zone === null ? ok(1) : timeOfDayError(event, start);
  const value = propertyValue(end);
  const through = parseDateTime(value);
  const seconds = through === null ? parseDurationSec(value) : (through.day - from.day) * DAY_SEC + through.second;
  if (seconds === null) return invalidPropertyError(event, end);
  if (seconds < 0) return refuseCalendar(`${describeEvent(event, end)} ends before it begins: correct its days`);
  // Some generators use the last day itself as the end, and others its last minute or second.
  if (from.zone === null && seconds === 0) return ok(1);
  const days = Math.ceil(seconds / DAY_SEC);
  if (days > EVENT_DAYS_MAX)
    return refuseCalendar(`${describeEvent(event, end)} lasts more than ten years: correct its end`);
  return days > 0 && days * DAY_SEC - seconds <= 60 ? ok(days) : timeOfDayError(event, end);
}

/** Parses a duration such as `P1D`, `P2W` or `PT24H` into seconds. */
function parseDurationSec(value: string): number | null {
  const [match, minus, ...parts] =
    /^([-+])?P(?=[\dT])(?:(\d+)W)?(?:(\d+)D)?(?:T(?:(\d+)H)?(?:(\d+)M)?(?:(\d+)S)?)?$/.exec(value) ?? [];
  if (match === undefined) return null;
  const [weeks = 0, days = 0, hours = 0, minutes = 0, seconds = 0] = parts.map((part) => Number(part ?? 0));
  const all = (weeks * 7 + days) * DAY_SEC + hours * 3_600 + minutes * 60 + seconds;
  return minus === '-' ? -all : all;
}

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
function parseRule(value: string, startDay: number): RecurrenceRule | 'within-days' | null {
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
  const [interval, count] = [Number(one('INTERVAL') ?? 1), Number(one('COUNT') ?? Infinity)];
  const weekdays = parts.get('BYDAY')?.map(parseWeekday);
  const weekStart = WEEKDAYS.indexOf(one('WKST') ?? 'MO');
  const [months, monthDays, yearDays] = [numbers('BYMONTH'), numbers('BYMONTHDAY'), numbers('BYYEARDAY')];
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
function expandRule(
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
    const [year, month] = [date.getUTCFullYear(), date.getUTCMonth()];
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
  const [nth, nthLast] = [Math.ceil(at / 7), -Math.ceil((length - at + 1) / 7)];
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
