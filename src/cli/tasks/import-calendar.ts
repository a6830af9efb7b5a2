import { ok, type Result, refused } from '../../result.ts';
import { findZone } from '../../schedule/time-zone.ts';
import { toConsecutiveRanges, WEEKDAY_NAMES } from '../../schedule/words.ts';
import { describeUnknownZone } from '../../schedule/zone-reading.ts';

/** Turns calendar events of systemd.time(7) into schedules. */

interface Calendar {
  readonly schedule: string;
  /** From the end of the expression. */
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

export function readCalendar(event: string): Result<Calendar, string> {
  const text = event.trim();
  const [, before = text, last = ''] = /^(.*\S)\s+([a-z][\w/+-]*)$/i.exec(text) ?? [];
  if (last === '' || WEEKDAYS_AT_START.test(last)) return read(text, null);
  const zone = findZone(last);
  return zone === null ? refused(describeUnknownZone(last)) : read(before, zone.name);
}

function read(event: string, timezone: string | null): Result<Calendar, string> {
  const text = SHORTHANDS[event.toLowerCase()] ?? event;
  const [named = ''] = WEEKDAYS_AT_START.exec(text) ?? [];
  const weekdays = weekdaysIn(named);
  const parts = DATE_AND_TIME.exec(text.slice(named.length).trim());
  const [, year = '*', month = '*', sign, day = '*', hour = '0', minute = '0', second = '0'] = parts ?? [];
  if (/\.0*[1-9]/.test(second.replaceAll('..', '-'))) return refused('xcron has no fractions of seconds');
  const isFromEnd = sign === '~';
  const years = componentOf(year, 0, 2199);
  const dates = componentOf(day, 1, isFromEnd ? 28 : 31, isFromEnd);
  const [months, hours, minutes] = [componentOf(month, 1, 12), componentOf(hour, 0, 23), componentOf(minute, 0, 59)];
  const seconds = componentOf(second.replace(/\.0+/g, ''), 0, 59);
  const isRead = parts !== null && text !== '' && weekdays !== null;
  if (!isRead || !years || !months || !dates || !hours || !minutes || !seconds)
    return refused(`${JSON.stringify(event.slice(0, 64))} is no calendar event: see systemd.time(7)`);
  if (years.text !== '*')
    return refused(`a schedule has no year, such as ${year}: for a single run, use "xcron task create"`);
  const days = daysOf(dates, isFromEnd, weekdays);
  if (days === null) {
    return refused(
      `xcron has no line for ${named} on certain dates, unless these are the first to the fifth, or the last, of a month`,
    );
  }
  const line = [minutes.text, hours.text, days.dates, months.text, days.weekdays];
  if (seconds.text !== '0') line.unshift(seconds.text);
  return ok({ schedule: line.join(' '), timezone });
}

/** A component of the expression, as a field of a crontab line and as numbers. */
interface Component {
  readonly text: string;
  readonly values: readonly number[];
}

/** Null if systemd would not read it. Dates that are counted from the end go down to 1, the last day. */
function componentOf(written: string, min: number, max: number, isFromEnd = false): Component | null {
  if (written === '*') return { text: '*', values: [] };
  const texts: string[] = [];
  const values = new Set<number>();
  for (const item of written.split(',')) {
    const [found, first, end, stepped] = /^(\d{1,4})(?:\.\.(\d{1,4}))?(?:\/(\d{1,4}))?$/.exec(item) ?? [];
    if (found === undefined) return null;
    const [from, step] = [Number(first), Number(stepped ?? 0)];
    const isOpen = end === undefined && step > 0;
    const through = Number(end ?? (isOpen ? (isFromEnd ? min : max) : first));
    const [low, high] = isOpen && isFromEnd ? [through, from] : [from, through];
    if (low < min || high > max || low > high) return null;
    for (let value = low; value <= high; value += 1) if ((value - from) % (step || 1) === 0) values.add(value);
    const range = end === undefined ? `${from}` : `${from}-${through}`;
    texts.push(step === 0 ? range : isOpen && from === min ? `*/${step}` : `${range}/${step}`);
  }
  // A star within a list would be read as all of the list.
  const text = texts.length === 1 ? texts.join() : texts.map((one) => one.replace('*', `${min}`)).join();
  return { text, values: [...values].sort((one, other) => one - other) };
}

/** From 1 (Monday) to 7. Empty if none is named, and null if a range runs backwards. */
function weekdaysIn(named: string): readonly number[] | null {
  const days = new Set<number>();
  for (const item of named.toLowerCase().split(',').filter(Boolean)) {
    const [first = 0, last = first] = item.split(/\.\.|-/).map((name) => NAMES.indexOf(name.slice(0, 3)) + 1);
    if (last < first) return null;
    for (let day = first; day <= last; day += 1) days.add(day);
  }
  return days.size === 7 ? [] : [...days].sort();
}
const NAMES = WEEKDAY_NAMES.slice(1).map((name) => name.toLowerCase().slice(0, 3));

/**
 * The two day fields. A day has to match both here, while in a crontab line one is enough, unless a field begins with a
 * star. Null if no line says it.
 */
function daysOf(
  { text, values }: Component,
  isFromEnd: boolean,
  weekdays: readonly number[],
): { readonly dates: string; readonly weekdays: string } | null {
  const ranges = toConsecutiveRanges(weekdays).map(([first, last]) =>
    first === last ? `${first}` : `${first}-${last}`,
  );
  if (text === '*' || (text.startsWith('*') && !isFromEnd)) return { dates: text, weekdays: ranges.join() || '*' };
  if (weekdays.length === 0) {
    const fromEnd = values.map((value) => (value === 1 ? 'L' : `L-${value - 1}`));
    return { dates: isFromEnd ? fromEnd.join() : text, weekdays: '*' };
  }
  const each = (which: string): string => weekdays.map((day) => `${day % 7}${which}`).join();
  if (isFromEnd) return values.join() === '1,2,3,4,5,6,7' ? { dates: '*', weekdays: each('L') } : null;
  const weeks = [1, 2, 3, 4, 5].filter((week) => values.includes(week * 7 - 6));
  const inWeeks = weeks.flatMap((week) => [0, 1, 2, 3, 4, 5, 6].map((day) => week * 7 - 6 + day));
  return inWeeks.filter((day) => day <= 31).join() === values.join()
    ? { dates: '*', weekdays: weeks.map((week) => each(`#${week}`)).join() }
    : null;
}
