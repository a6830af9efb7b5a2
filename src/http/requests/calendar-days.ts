import { decodeText, plainLineEnds, UNDECODED } from '../../decoded-text.ts';
import { parsedJson } from '../../parsed-json.ts';
import { ok } from '../../result.ts';
import { formatEpochDay } from '../../schedule/calendars.ts';
import { mergeDaySpans } from '../../schedule/days-off.ts';
import type { DaySpan } from '../../schedule/types.ts';
import { DAY_MS, dayOf, ENTRIES_MAX, fault, type Read, shown, tooMany } from './calendar-fault.ts';
import { readEvents } from './icalendar.ts';
import { itemsAt, malformedDetail, spanAt } from './json-body.ts';

const BYTES_MAX = 1_024 * 1_024;
const SPANS_MAX = 1_000;
/** How far ahead repeated events count. */
const YEARS_AHEAD = 10;

/**
 * Reads a calendar of days off: JSON, a list with a day or a range in each line, or an iCalendar file (RFC 5545). The
 * text itself tells which. One line that cannot be read refuses the whole, because a holiday must not get lost. Days
 * before the first of January of last year are left out.
 */
export function readCalendar(bytes: Uint8Array, nowMs: number): Read<readonly DaySpan[]> {
  if (bytes.length > BYTES_MAX) return fault('the calendar is larger than 1 MiB: leave out what is over');
  const text = plainLineEnds(decodeText(bytes));
  if (GLUED.test(text)) return fault('the line breaks are missing: curl keeps them with --data-binary @FILE');
  const now = new Date(nowMs);
  const window: DaySpan = {
    fromDay: Date.UTC(now.getUTCFullYear() - 1, 0, 1) / DAY_MS,
    throughDay: Date.UTC(now.getUTCFullYear() + YEARS_AHEAD, now.getUTCMonth(), now.getUTCDate()) / DAY_MS,
  };
  const spans = readSpans(text, window);
  if (!spans.ok) return spans;
  const lastDay = spans.value.reduce((last, { throughDay }) => Math.max(last, throughDay), -Infinity);
  if (lastDay === -Infinity) return fault('the calendar has no days: add one, such as 2027-12-24');
  // The day ends last at UTC-12.
  if ((lastDay + 1.5) * DAY_MS <= nowMs)
    return fault(`all its days are over: the last one was ${formatEpochDay(lastDay)}, so send a newer calendar`);
  const days = mergeDaySpans(
    spans.value
      .filter(({ throughDay }) => throughDay >= window.fromDay)
      .map(({ fromDay, throughDay }) => ({ fromDay: Math.max(fromDay, window.fromDay), throughDay })),
  );
  if (days.length <= SPANS_MAX) return ok(days);
  return fault(
    `the calendar has ${days.length} separate days or ranges, and at most ${SPANS_MAX} are allowed: leave out what repeats every week, and choose the weekdays in the schedule`,
  );
}

function readSpans(text: string, window: DaySpan): Read<readonly DaySpan[]> {
  if (text.trim() === '') return fault('the calendar is empty: send at least one day, such as 2027-12-24');
  if (text.includes('\0'))
    return fault('this is no text file: unpack an archive, save a spreadsheet as CSV, or save a text as UTF-8');
  if (/^\s*</.test(text)) return fault('this is a web page and not the calendar: download the file that it links to');
  if (/^BEGIN:V/im.test(text)) return readEvents(text, window);
  // JSON is one also behind a comment or a line of backticks. Its own message then says that they have to go.
  const first = text.split('\n').find((line) => !/^\s*(?:#|\/\/|```|$)/.test(line)) ?? '';
  return /^\s*[[{]/.test(first) ? readJson(text) : readList(text);
}

function readJson(sent: string): Read<readonly DaySpan[]> {
  const value = parsedJson(sent);
  if (value === undefined) return fault(malformedDetail(sent));
  const text = Array.isArray(value) ? `{"days":${sent}}` : sent;
  let at = spanAt(text, ['days'])?.start;
  if (at === undefined || text[at] !== '[') return fault('the JSON has no list of days: send {"days": ["2027-12-24"]}');
  const spans: DaySpan[] = [];
  let line = text.slice(0, at).split('\n').length;
  const items = itemsAt(text, ['days']);
  if (items.length > ENTRIES_MAX) return tooMany('days');
  for (const item of items) {
    const start = text.indexOf(item, at);
    line += text.slice(at, start).split('\n').length - 1;
    at = start + item.length;
    const day = parsedJson(item);
    const span = typeof day === 'string' ? readLine(day, `line ${line}`) : ok(null);
    if (!span.ok) return span;
    if (span.value === null) return fault(`${shown(item)} in line ${line} is no day: write it as "2027-12-24"`);
    spans.push(span.value);
  }
  return ok(spans);
}

function readList(text: string): Read<readonly DaySpan[]> {
  const spans: DaySpan[] = [];
  const lines = text.split('\n');
  if (lines.length > ENTRIES_MAX) return tooMany('lines');
  for (const [index, line] of lines.entries()) {
    // Spreadsheets save empty rows as `;;;`.
    if (/^\s*(?:#|\/\/)/.test(line) || !/[\p{L}\p{N}]/u.test(line)) continue;
    const place = `line ${index + 1}`;
    const span = readLine(line, place);
    if (!span.ok) return span;
    if (span.value !== null) spans.push(span.value);
    else if (spans.length > 0 || !isHeading(line)) {
      if (line.includes(UNDECODED)) return fault(`${place} is not UTF-8: save the file as UTF-8`);
      return fault(`${place} has no day: write it as 2027-12-24, and begin a comment with #`);
    }
  }
  return ok(spans);
}

/** `curl -d @FILE` sends all lines of a file as one. */
const GLUED = /^BEGIN:VCALENDAR[A-Z]|\d-\d\d-\d{6}-\d\d-/;

/** A title or the names of the columns. The only number in it may be a year. */
const isHeading = (line: string): boolean => !/\d/.test(line.replace(/(?<!\d)20\d\d(?!\d)/g, ''));

/**
 * A date with the year first, perhaps with the midnight that spreadsheets and databases add. Or one with the year last,
 * in which nobody can tell the day from the month. Spreadsheets write 2027/1/1, but 2027-12-2 is the end of a cut file.
 */
const DATE =
  /(?<!\d)(?!\d{4}-(?:\d-|\d\d-\d(?!\d)))(?:(\d{4})([-/.])(\d{1,2})\2(\d{1,2})(?:[T\s]00:00(?::00(?:\.0+)?)?(?:Z|[+-]\d\d:\d\d)?)?|(\d{1,2})[-/.](\d{1,2})[-/.](\d{4}))(?!\d)/g;
const TIME = /^["'T\s,;]*(?!00:00)\d{1,2}:\d\d/;
/** The signs between the two days of a range. */
const THROUGH = /^["'\s]*(?:\/|--?|\.\.)["'\s]*$/;
/** The end of a range that is not a whole date, such as `/31`, `/P7D` or `to 31.12.`. A name may begin with a number. */
const OTHER_END =
  /^\s*(?:\/(?!\s*\p{L}\p{L})|(?:to|until|through|bis)\s+\d|(?:--?|\.\.)\s*\d{1,2}(?:[-.]\d{1,2})?\.?\s*(?:["',;]|$))/iu;

/** The day or the range in a line, whatever name stands beside it. Null if there is none. */
function readLine(written: string, place: string): Read<DaySpan | null> {
  const [line = ''] = written
    // Word processors turn hyphens into dashes and put invisible marks around dates.
    .replace(/[\u2010-\u2015\u2212]/g, '-')
    .replace(/[\u200b-\u200f\u202a-\u202e\u2060-\u2069]/g, '')
    .split(/\s#/, 1);
  const several = `${place} has more than one day: write a range as 2027-12-24/2027-12-31, and other days in lines of their own`;
  const days: number[] = [];
  let end = 0;
  for (const match of line.matchAll(DATE)) {
    const [date, year, , month = '', day = '', one = '', other = '', lastYear = ''] = match;
    if (year === undefined)
      return fault(yearLast(date, place, [dayOf(lastYear, other, one), dayOf(lastYear, one, other)]));
    const at = dayOf(year, month, day);
    if (at === null) return fault(`${date} in ${place} does not exist: correct the date`);
    if (days.length > 1 || (days.length === 1 && !THROUGH.test(line.slice(end, match.index)))) return fault(several);
    days.push(at);
    end = match.index + date.length;
    if (TIME.test(line.slice(end))) return fault(`${date} in ${place} has a time of day: a calendar has whole days`);
  }
  const [fromDay, throughDay = fromDay] = days;
  if (fromDay === undefined || throughDay === undefined) return ok(null);
  if (OTHER_END.test(line.slice(end))) return fault(several);
  if (throughDay < fromDay)
    return fault(
      `the range in ${place} runs backwards: write ${formatEpochDay(throughDay)}/${formatEpochDay(fromDay)}`,
    );
  return ok({ fromDay, throughDay });
}

function yearLast(date: string, place: string, read: readonly (number | null)[]): string {
  const days = [...new Set(read.flatMap((day) => (day === null ? [] : [formatEpochDay(day)])))];
  if (days.length === 0) return `${date} in ${place} does not exist: write the day as 2027-12-24`;
  if (days.length === 1) return `${date} in ${place} has the year last: write ${days[0]}`;
  return `${date} in ${place} can be two days: write ${days.join(' or ')}`;
}
