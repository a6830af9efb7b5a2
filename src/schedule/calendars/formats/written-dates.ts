import { ok } from '../../../lib/base/result.ts';
import { MONTH_NAMES } from '../../format-values.ts';
import { formatEpochDay } from '../calendar-content.ts';
import { type CalendarResult, refuseCalendar, toEpochDay } from './calendar-error.ts';
import { ENGLISH_WEEKDAY } from './date-words.ts';
import { expandShortRanges } from './short-ranges.ts';
import { checkRemainder, describeMidnightEnd } from './unread-days.ts';

/** Rewrites dates such as `25.12.2027` and `Dec 25, 2027` as `2027-12-25`. */

const MONTHS = MONTH_NAMES.map((name) => name.toLowerCase());
const MONTH_NAME = `(?<month>${MONTHS.flatMap((name) => [name, name.slice(0, 3)]).join('|')}|sept)`;
const DAY_END = String.raw`(?!\d)(?:st|nd|rd|th)?`;
const DAY = String.raw`(?<day>\d\d?)${DAY_END}`;
/** A group name may repeat only in different alternatives. */
const BARE_DAY = String.raw`\d\d?${DAY_END}`;
const YEAR = String.raw`(?<year>(?:19|2\d)\d\d)`;
const GAP = String.raw`[-/.,\p{Zs}]{0,3}`;
const MARK = String.raw`[-/.]\p{Zs}?`;
const TIME = String.raw`[T\s](?:(?:0?0:00(?::00(?:\.0{1,9})?)?|12:00(?::00)?\s?AM)|(?<time>(?:at )?\d\d?(?::\d\d(?::\d\d)?(?:\s?[AP]M)?|\s?[AP]M\b)))`;
/** Every repetition is bounded, so a search takes linear time. */
const FORMS = [
  String.raw`(?<first>\d\d?)${MARK}(?<second>\d\d?)${MARK}${YEAR}`,
  String.raw`${DAY}(?: of)?[-/.\p{Zs}]{0,3}${MONTH_NAME}${GAP}${YEAR}`,
  `${MONTH_NAME}${GAP}${DAY}${GAP}${YEAR}`,
  `${YEAR}[-/. ]${MONTH_NAME}[-/. ]${DAY}`,
  String.raw`${YEAR}[年년] ?(?<month>\d\d?)[月월] ?${DAY}[日일]`,
  String.raw`${YEAR}(?<month>0[1-9]|1[0-2])(?<day>[0-3]\d)`,
  // A line that ends with 2027-12-2 may have been truncated.
  String.raw`${YEAR}(?:-(?=\d-|\d\d-\d\D)|\. )(?<month>\d\d?)${MARK}${DAY}`,
].map(
  (form) =>
    String.raw`(?<![a-z\d])(?:${ENGLISH_WEEKDAY}\.?,?\p{Zs}{1,3})?${form}(?!\d|-\d\d-\d\d(?![-\d]))(?:${TIME})?`,
);
const WRITTEN_DATE = new RegExp(FORMS.join('|'), 'giu');
/** Days that could pass for row numbers, as in `24, 25, 26 Dec 2027` and `24., 25.12.2027`. */
const LISTED_DAYS = new RegExp(
  String.raw`^(?:${BARE_DAY}, ){1,30}${BARE_DAY} ${MONTH_NAME}[^,]*$|^(?:${BARE_DAY}\., ?|${BARE_DAY}, [0-3]?\d, ){1,30}${BARE_DAY}[. ]`,
  'iu',
);

/** The order of day and month in a file, and the date that shows it. */
export interface DateOrder {
  readonly first: 'day' | 'month';
  readonly example: string;
}

/** Word processors turn hyphens into dashes and put invisible marks around dates. */
export const normalizeMarks = (line: string): string =>
  line.replace(/[\u2010-\u2015\u2212]/g, '-').replace(/[\u200b-\u200f\u202a-\u202e\u2060-\u2069]/g, '');

/** Returns no dates unless one begins the line or fills a cell, alone or in a range. Comments are skipped. */
function findDates(line: string): readonly RegExpExecArray[] {
  const [text = ''] = line.split(/(?:^|\s)#|^\s*\/\//, 1);
  // Calendars contain no NUL, so it can stand for a date.
  const masked = text.replace(WRITTEN_DATE, '\0');
  const cells = masked.match(/"[^"]*"|[^,;|\t"]+/g) ?? [];
  const isListed = /^[\s"'*•-]*\0/.test(masked) || cells.some((cell) => /^[\s"']*\0(?:[\s/.-]+\0)?[\s"']*$/.test(cell));
  return isListed ? [...text.matchAll(WRITTEN_DATE)] : [];
}

function orderOf({ 0: example, groups: { first, second } = {} }: RegExpExecArray): DateOrder | null {
  if (Number(first) > 12 && Number(second) <= 12) return { first: 'day', example };
  return Number(second) > 12 && Number(first) <= 12 ? { first: 'month', example } : null;
}

/** The first date with a number above 12 decides. */
export const findDateOrder = (lines: readonly string[]): DateOrder | null =>
  lines.flatMap((line) =>
    findDates(expandShortRanges(normalizeMarks(line))).flatMap((date) => orderOf(date) ?? []),
  )[0] ?? null;

function parseDate(match: RegExpExecArray, order: DateOrder | null, location: string): CalendarResult<string> {
  const { year = '', month = '', day = '', first, second = '', time } = match.groups ?? {};
  const subject = `${match[0]} in ${location}`;
  if (time !== undefined) return refuseCalendar(`${subject} has a time of day: only full days are supported`);
  const own = orderOf(match);
  if (own !== null && order !== null && own.first !== order.first)
    return refuseCalendar(
      `${subject} has the ${own.first} first, but ${order.example} has the ${order.first} first: use one order`,
    );
  const monthNumber = MONTHS.findIndex((name) => name.startsWith(month.toLowerCase())) + 1 || month;
  const readings =
    first === undefined
      ? [toEpochDay(year, String(monthNumber), day)]
      : [
          order?.first === 'month' ? null : toEpochDay(year, second, first),
          order?.first === 'day' ? null : toEpochDay(year, first, second),
        ];
  const [date, other = date] = readings.filter((reading) => reading !== null).map(formatEpochDay);
  if (date === undefined) return refuseCalendar(`${subject} does not exist: correct the date`);
  return date === other ? ok(date) : refuseCalendar(`${subject} is ambiguous: write ${date} or ${other}`);
}

export function rewriteDates(rawLine: string, order: DateOrder | null, location: string): CalendarResult<string> {
  const line = expandShortRanges(normalizeMarks(rawLine));
  const matches = findDates(line);
  if (matches.length === 0) return ok(rawLine);
  const dates: string[] = [];
  const texts: string[] = [];
  let end = 0;
  for (const match of matches) {
    const date = parseDate(match, order, location);
    if (!date.ok) return date;
    if (dates.length === 1 && dates[0] !== date.value && match[0].includes(':'))
      return refuseCalendar(describeMidnightEnd(location));
    dates.push(date.value);
    texts.push(line.slice(end, match.index));
    end = match.index + match[0].length;
  }
  if (LISTED_DAYS.test(line))
    return refuseCalendar(`the first day in ${location} has no year: write each date in full`);
  const [before = '', ...between] = texts;
  const after = [...line.slice(end).split(/\s#/, 1), ...between].join('\n');
  const checked = checkRemainder({ before, after, dates: dates.slice(0, 2), allowsDatesInLabels: false }, location);
  if (!checked.ok) return checked;
  return ok(texts.map((text, index) => text + dates[index]).join('') + line.slice(end));
}
