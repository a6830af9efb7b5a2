import { ok, type Result, refused } from '../../lib/base/result.ts';
import { toConsecutiveRanges, WEEKDAY_NAMES } from '../../schedule/format-values.ts';
import { describeUnknownZone } from '../../schedule/zones/parse-zone.ts';
import { findZone } from '../../schedule/zones/time-zone.ts';

/** Converts the calendar events of systemd.time(7) to cron schedules. */

interface ConvertedCalendarEvent {
  readonly schedule: string;
  /** The time zone at the end of the expression, or null if there is none. */
  readonly timezone: string | null;
}

const SHORTHANDS: Readonly<Record<string, string>> = {
  minutely: '*:*',
  hourly: '*:0',
  daily: '*-*-*',
  weekly: 'Mon',
  monthly: '*-*-1',
  quarterly: '*-1,4,7,10-1',
  semiannually: '*-1,7-1',
  'semi-annually': '*-1,7-1',
  biannually: '*-1,7-1',
  'bi-annually': '*-1,7-1',
  yearly: '*-1-1',
  annually: '*-1-1',
  anually: '*-1-1',
};

const DAY = '(?:mon(?:day)?|tue(?:sday)?|wed(?:nesday)?|thu(?:rsday)?|fri(?:day)?|sat(?:urday)?|sun(?:day)?)';
const WEEKDAYS_AT_START = new RegExp(`^${DAY}(?:(?:\\.\\.|-|,)${DAY})*,?(?=\\s|$)`, 'i');
const PART = '([\\d*,./]+)';
const DATE_AND_TIME = new RegExp(`^(?:(?:${PART}-)?${PART}([-~])${PART})?(?:(?:^|\\s+)${PART}:${PART}(?::${PART})?)?$`);

export function convertCalendarEvent(event: string): Result<ConvertedCalendarEvent, string> {
  const text = event.trim();
  const [, before = text, last = ''] = /^(.*\S)\s+([a-z][\w/+-]*)$/i.exec(text) ?? [];
  if (last === '' || WEEKDAYS_AT_START.test(last)) return convertExpression(text, null);
  const zone = findZone(last);
  return zone === null ? refused(describeUnknownZone(last)) : convertExpression(before, zone.name);
}

function convertExpression(event: string, timezone: string | null): Result<ConvertedCalendarEvent, string> {
  const text = SHORTHANDS[event.toLowerCase()] ?? event;
  const [weekdaySpec = ''] = WEEKDAYS_AT_START.exec(text) ?? [];
  const weekdays = parseWeekdays(weekdaySpec);
  const parts = DATE_AND_TIME.exec(text.slice(weekdaySpec.length).trim());
  const [, year = '*', month = '*', sign, day = '*', hour = '0', minute = '0', second = '0'] = parts ?? [];
  if (/\.0*[1-9]/.test(second.replaceAll('..', '-'))) return refused('xcron does not support fractional seconds');
  const isFromEnd = sign === '~';
  const years = parseComponent(year, 0, 2199);
  const dates = parseComponent(day, 1, isFromEnd ? 28 : 31, isFromEnd);
  const months = parseComponent(month, 1, 12);
  const hours = parseComponent(hour, 0, 23);
  const minutes = parseComponent(minute, 0, 59);
  const seconds = parseComponent(second.replace(/\.0+/g, ''), 0, 59);
  const isParsed = parts !== null && text !== '' && weekdays !== null;
  if (!isParsed || !years || !months || !dates || !hours || !minutes || !seconds)
    return refused(`${JSON.stringify(event.slice(0, 64))} is not a calendar event: see systemd.time(7)`);
  if (years.text !== '*')
    return refused(`a schedule cannot contain a year, such as ${year}: for a single run, use "xcron task create"`);
  const days = toDayFields(dates, isFromEnd, weekdays);
  const line = [minutes.text, hours.text, days.dates, months.text, days.weekdays];
  if (seconds.text !== '0') line.unshift(seconds.text);
  return ok({ schedule: line.join(' '), timezone });
}

/** One component of a calendar event, both as a cron field and as a list of values. */
interface Component {
  readonly text: string;
  readonly values: readonly number[];
}

/**
 * Parses a component. Returns null if systemd would reject it. Dates that count from the end of the month step down to
 * 1, the last day.
 */
function parseComponent(spec: string, min: number, max: number, isFromEnd = false): Component | null {
  if (spec === '*') return { text: '*', values: [] };
  const texts: string[] = [];
  const values = new Set<number>();
  for (const item of spec.split(',')) {
    const [found, first, end, stepped] = /^(\d{1,4})(?:\.\.(\d{1,4}))?(?:\/(\d{1,4}))?$/.exec(item) ?? [];
    if (found === undefined) return null;
    const from = Number(first);
    const step = Number(stepped ?? 0);
    const isOpenEnded = end === undefined && step > 0;
    const through = Number(end ?? (isOpenEnded ? (isFromEnd ? min : max) : first));
    const [low, high] = isOpenEnded && isFromEnd ? [through, from] : [from, through];
    if (low < min || high > max || low > high) return null;
    for (let value = low; value <= high; value += 1) if ((value - from) % (step || 1) === 0) values.add(value);
    const range = end === undefined ? `${from}` : `${from}-${through}`;
    texts.push(step === 0 ? range : isOpenEnded && from === min ? `*/${step}` : `${range}/${step}`);
  }
  // Replace `*` inside a list, where it would be interpreted as covering the entire list.
  const text = texts.length === 1 ? texts.join() : texts.map((one) => one.replace('*', `${min}`)).join();
  return { text, values: [...values].sort((one, other) => one - other) };
}

/**
 * Parses weekdays to numbers from 1 (Monday) to 7. Returns an empty array if they are unrestricted, and null if a range
 * runs backwards.
 */
function parseWeekdays(weekdaySpec: string): readonly number[] | null {
  const days = new Set<number>();
  for (const item of weekdaySpec.toLowerCase().split(',').filter(Boolean)) {
    const [first = 0, last = first] = item
      .split(/\.\.|-/)
      .map((name) => WEEKDAY_ABBREVIATIONS.indexOf(name.slice(0, 3)) + 1);
    if (last < first) return null;
    for (let day = first; day <= last; day += 1) days.add(day);
  }
  return days.size === 7 ? [] : [...days].sort();
}
const WEEKDAY_ABBREVIATIONS = WEEKDAY_NAMES.slice(1).map((name) => name.toLowerCase().slice(0, 3));

/**
 * Returns the day-of-month and day-of-week fields. In systemd a day must match both. In cron either is enough, unless
 * one of them starts with `*`, or the second with `+`.
 */
function toDayFields(
  dates: Component,
  isFromEnd: boolean,
  weekdays: readonly number[],
): { readonly dates: string; readonly weekdays: string } {
  const { text, values } = dates;
  if (text === '*' || (text.startsWith('*') && !isFromEnd))
    return { dates: text, weekdays: formatWeekdays(weekdays, String) || '*' };
  const cronDates = isFromEnd ? values.map((value) => (value === 1 ? 'L' : `L-${value - 1}`)).join() : text;
  if (weekdays.length === 0) return { dates: cronDates, weekdays: '*' };
  const numbered = toNumberedWeekdays(dates, isFromEnd, weekdays);
  if (numbered !== null) return { dates: '*', weekdays: numbered };
  // A number after `+` could be mistaken for a UTC offset.
  const nameOf = (day: number): string => WEEKDAY_ABBREVIATIONS[day - 1]?.toUpperCase() ?? '';
  return { dates: cronDates, weekdays: `+${formatWeekdays(weekdays, nameOf)}` };
}

const formatWeekdays = (weekdays: readonly number[], format: (day: number) => string): string =>
  toConsecutiveRanges(weekdays)
    .map(([first, last]) => (first === last ? format(first) : `${format(first)}-${format(last)}`))
    .join();

/** Returns a field such as `1#2` or `1L` if the dates are whole weeks of the month, and otherwise null. */
function toNumberedWeekdays({ values }: Component, isFromEnd: boolean, weekdays: readonly number[]): string | null {
  const withSuffix = (suffix: string): string => weekdays.map((day) => `${day % 7}${suffix}`).join();
  if (isFromEnd) return values.join() === '1,2,3,4,5,6,7' ? withSuffix('L') : null;
  const weeks = [1, 2, 3, 4, 5].filter((week) => values.includes(week * 7 - 6));
  const inWeeks = weeks.flatMap((week) => [0, 1, 2, 3, 4, 5, 6].map((day) => week * 7 - 6 + day));
  const isWholeWeeks = inWeeks.filter((day) => day <= 31).join() === values.join();
  return isWholeWeeks ? weeks.map((week) => withSuffix(`#${week}`)).join() : null;
}
