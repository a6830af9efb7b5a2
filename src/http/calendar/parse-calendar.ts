import { ok } from '../../result.ts';
import { formatEpochDay } from '../../schedule/calendar-content.ts';
import { mergeDaySpans } from '../../schedule/days-off.ts';
import type { DaySpan } from '../../schedule/types.ts';
import { decodeText, normalizeLineEndings, UNDECODABLE_MARKER } from '../../text-encoding.ts';
import { tryParseJson } from '../../try-parse-json.ts';
import { describeJsonError, extractRawJsonItems, findJsonSpan } from '../requests/json-body.ts';
import {
  CALENDAR_ENTRIES_MAX,
  type CalendarResult,
  DAY_MS,
  refuseCalendar,
  refuseTooManyEntries,
  toEpochDay,
  truncateForMessage,
} from './calendar-error.ts';
import { parseICalendar } from './icalendar.ts';

const BYTES_MAX = 1_024 * 1_024;
const SPANS_MAX = 1_000;
/** How many years ahead recurring events are expanded. */
const YEARS_AHEAD = 10;

/**
 * Parses a calendar of excluded days. The format is detected from the content: JSON, a list with one day or range per
 * line, or iCalendar (RFC 5545). One invalid line rejects the entire calendar, so that no holiday is silently lost.
 * Days before 1 January of last year are dropped.
 */
export function parseCalendar(bytes: Uint8Array, nowMs: number): CalendarResult<readonly DaySpan[]> {
  if (bytes.length > BYTES_MAX)
    return refuseCalendar('the calendar is larger than 1 MiB: remove the days that are in the past');
  const text = normalizeLineEndings(decodeText(bytes));
  if (JOINED_LINES.test(text))
    return refuseCalendar('the line breaks are missing: curl keeps them with --data-binary @FILE');
  const now = new Date(nowMs);
  const window: DaySpan = {
    fromDay: Date.UTC(now.getUTCFullYear() - 1, 0, 1) / DAY_MS,
    throughDay: Date.UTC(now.getUTCFullYear() + YEARS_AHEAD, now.getUTCMonth(), now.getUTCDate()) / DAY_MS,
  };
  const spans = parseSpans(text, window);
  if (!spans.ok) return spans;
  const lastDay = spans.value.reduce((last, { throughDay }) => Math.max(last, throughDay), -Infinity);
  if (lastDay === -Infinity) return refuseCalendar('the calendar has no days: add one, such as 2027-12-24');
  // UTC-12 is the last time zone in which a day ends.
  if ((lastDay + 1.5) * DAY_MS <= nowMs)
    return refuseCalendar(
      `all days of the calendar are in the past: the last one was ${formatEpochDay(lastDay)}, so send a newer calendar`,
    );
  const days = mergeDaySpans(
    spans.value
      .filter(({ throughDay }) => throughDay >= window.fromDay)
      .map(({ fromDay, throughDay }) => ({ fromDay: Math.max(fromDay, window.fromDay), throughDay })),
  );
  if (days.length <= SPANS_MAX) return ok(days);
  return refuseCalendar(
    `the calendar has ${days.length} separate days or ranges, and at most ${SPANS_MAX} are allowed: remove the days that repeat every week, and choose the weekdays in the schedule`,
  );
}

function parseSpans(text: string, window: DaySpan): CalendarResult<readonly DaySpan[]> {
  if (text.trim() === '') return refuseCalendar('the calendar is empty: send at least one day, such as 2027-12-24');
  if (text.includes('\0'))
    return refuseCalendar(
      'this is not a text file: unpack an archive, save a spreadsheet as CSV, or save text as UTF-8',
    );
  if (/^\s*</.test(text))
    return refuseCalendar('this is a web page, not a calendar: download the file that it links to');
  if (/^BEGIN:V/im.test(text)) return parseICalendar(text, window);
  // Detect JSON even after a comment or a Markdown code fence. The JSON error message then advises removing them.
  const first = text.split('\n').find((line) => !/^\s*(?:#|\/\/|```|$)/.test(line)) ?? '';
  return /^\s*[[{]/.test(first) ? parseJsonDays(text) : parseDayList(text);
}

function parseJsonDays(sent: string): CalendarResult<readonly DaySpan[]> {
  const value = tryParseJson(sent);
  if (value === undefined) return refuseCalendar(describeJsonError(sent));
  const text = Array.isArray(value) ? `{"days":${sent}}` : sent;
  let at = findJsonSpan(text, ['days'])?.start;
  if (at === undefined || text[at] !== '[')
    return refuseCalendar('the JSON has no list of days: send {"days": ["2027-12-24"]}');
  const spans: DaySpan[] = [];
  let line = text.slice(0, at).split('\n').length;
  const items = extractRawJsonItems(text, ['days']);
  if (items.length > CALENDAR_ENTRIES_MAX) return refuseTooManyEntries('days');
  for (const item of items) {
    const start = text.indexOf(item, at);
    line += text.slice(at, start).split('\n').length - 1;
    at = start + item.length;
    const day = tryParseJson(item);
    const span = typeof day === 'string' ? parseLine(day, `line ${line}`) : ok(null);
    if (!span.ok) return span;
    if (span.value === null)
      return refuseCalendar(`${truncateForMessage(item)} in line ${line} is not a date: write it as "2027-12-24"`);
    spans.push(span.value);
  }
  return ok(spans);
}

function parseDayList(text: string): CalendarResult<readonly DaySpan[]> {
  const spans: DaySpan[] = [];
  const lines = text.split('\n');
  if (lines.length > CALENDAR_ENTRIES_MAX) return refuseTooManyEntries('lines');
  for (const [index, line] of lines.entries()) {
    // Spreadsheets save empty rows as `;;;`.
    if (/^\s*(?:#|\/\/)/.test(line) || !/[\p{L}\p{N}]/u.test(line)) continue;
    const location = `line ${index + 1}`;
    const span = parseLine(line, location);
    if (!span.ok) return span;
    if (span.value !== null) spans.push(span.value);
    else if (spans.length > 0 || !isHeading(line)) {
      if (line.includes(UNDECODABLE_MARKER)) return refuseCalendar(`${location} is not UTF-8: save the file as UTF-8`);
      return refuseCalendar(`${location} has no date: write it as 2027-12-24, and begin a comment with #`);
    }
  }
  return ok(spans);
}

/** Detects missing line breaks, which `curl -d @FILE` strips. */
const JOINED_LINES = /^BEGIN:VCALENDAR[A-Z]|\d-\d\d-\d{6}-\d\d-/;

/** Whether a line is a title or a row of column names. The only number that it may contain is a year. */
const isHeading = (line: string): boolean => !/\d/.test(line.replace(/(?<!\d)20\d\d(?!\d)/g, ''));

/**
 * Matches a year-first date, optionally with the midnight that spreadsheets and databases append, or a year-last date,
 * whose day and month are ambiguous. 2027/1/1 (from spreadsheets) matches, but 2027-12-2 does not, because it indicates
 * a truncated file.
 */
const DATE =
  /(?<!\d)(?!\d{4}-(?:\d-|\d\d-\d(?!\d)))(?:(\d{4})([-/.])(\d{1,2})\2(\d{1,2})(?:[T\s]00:00(?::00(?:\.0+)?)?(?:Z|[+-]\d\d:\d\d)?)?|(\d{1,2})[-/.](\d{1,2})[-/.](\d{4}))(?!\d)/g;
const TIME = /^["'T\s,;]*(?!00:00)\d{1,2}:\d\d/;
/** Matches the separator between the two days of a range. */
const RANGE_SEPARATOR = /^["'\s]*(?:\/|--?|\.\.)["'\s]*$/;
/**
 * Matches a range end that is not a full date, such as `/31`, `/P7D` or `to 31.12.`, but not a holiday name that starts
 * with a number.
 */
const PARTIAL_RANGE_END =
  /^\s*(?:\/(?!\s*\p{L}\p{L})|(?:to|until|through|bis)\s+\d|(?:--?|\.\.)\s*\d{1,2}(?:[-.]\d{1,2})?\.?\s*(?:["',;]|$))/iu;

/** Parses the day or range in a line and ignores any label. The value is null if the line has no date. */
function parseLine(rawLine: string, location: string): CalendarResult<DaySpan | null> {
  const [line = ''] = rawLine
    // Word processors turn hyphens into dashes and put invisible marks around dates.
    .replace(/[\u2010-\u2015\u2212]/g, '-')
    .replace(/[\u200b-\u200f\u202a-\u202e\u2060-\u2069]/g, '')
    .split(/\s#/, 1);
  const multipleDaysMessage = `${location} has more than one day: write a range as 2027-12-24/2027-12-31, and other days on separate lines`;
  const days: number[] = [];
  let end = 0;
  for (const match of line.matchAll(DATE)) {
    const [date, year, , month = '', day = '', one = '', other = '', lastYear = ''] = match;
    if (year === undefined)
      return refuseCalendar(
        describeYearLastDate(date, location, [toEpochDay(lastYear, other, one), toEpochDay(lastYear, one, other)]),
      );
    const at = toEpochDay(year, month, day);
    if (at === null) return refuseCalendar(`${date} in ${location} does not exist: correct the date`);
    if (days.length > 1 || (days.length === 1 && !RANGE_SEPARATOR.test(line.slice(end, match.index))))
      return refuseCalendar(multipleDaysMessage);
    days.push(at);
    end = match.index + date.length;
    if (TIME.test(line.slice(end)))
      return refuseCalendar(`${date} in ${location} has a time of day: only full days are supported`);
  }
  const [fromDay, throughDay = fromDay] = days;
  if (fromDay === undefined || throughDay === undefined) return ok(null);
  if (PARTIAL_RANGE_END.test(line.slice(end))) return refuseCalendar(multipleDaysMessage);
  if (throughDay < fromDay)
    return refuseCalendar(
      `the range in ${location} runs backwards: write ${formatEpochDay(throughDay)}/${formatEpochDay(fromDay)}`,
    );
  return ok({ fromDay, throughDay });
}

function describeYearLastDate(date: string, location: string, candidates: readonly (number | null)[]): string {
  const days = [...new Set(candidates.flatMap((day) => (day === null ? [] : [formatEpochDay(day)])))];
  if (days.length === 0) return `${date} in ${location} does not exist: write the day as 2027-12-24`;
  if (days.length === 1) return `${date} in ${location} has the year last: write ${days[0]}`;
  return `${date} in ${location} is ambiguous: write ${days.join(' or ')}`;
}
