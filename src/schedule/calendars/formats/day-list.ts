import { ok } from '../../../lib/base/result.ts';
import type { DaySpan } from '../../types.ts';
import { formatEpochDay } from '../calendar-content.ts';
import { type CalendarEntry, normalizeLabel, type ParsedEntries } from './calendar-entry.ts';
import {
  CALENDAR_ENTRIES_MAX,
  type CalendarResult,
  refuseAll,
  refuseCalendar,
  refuseTooManyEntries,
  toEpochDay,
} from './calendar-error.ts';
import {
  applyFlags,
  describeUnknownFlag,
  findColumns,
  findDurationColumn,
  findNameCell,
  toListLine,
} from './day-columns.ts';
import { findMarker, isWorkdayLabel, whole } from './event-markers.ts';
import { checkRemainder, describeMidnightEnd } from './unread-days.ts';
import { type DateOrder, findDateOrder, normalizeMarks, rewriteDates } from './written-dates.ts';

/** Parser for plain lists and CSV files with one day or range per line. */

const LABELS_CHARS_MAX = 1_000;

export function parseDayList(
  text: string,
  locate = (index: number) => `line ${index + 1}`,
  knownOrder: DateOrder | null = null,
): CalendarResult<ParsedEntries> {
  const lines = text.split('\n');
  if (lines.length > CALENDAR_ENTRIES_MAX) return refuseTooManyEntries('lines');
  // If every row has a year-first date, dates in other forms are only labels.
  const plain = parseRows(lines, locate);
  if (plain.ok) return ok({ entries: plain.value, order: null });
  const rows = joinQuotedLines(text);
  const order = knownOrder ?? findDateOrder(rows);
  const rewritten = rows.map((row, index) => rewriteDates(row, order, locate(index)));
  const entries = parseRows(
    rewritten.map((row, index) => (row.ok ? row.value : (rows[index] ?? ''))),
    locate,
    rewritten.map((row) => (row.ok ? undefined : row.error.message)),
  );
  return entries.ok ? ok({ entries: entries.value, order }) : entries;
}

/** A comment, or a row whose quoted cells may contain line breaks. */
const ROW = /(?<=^|\n)(?: *(?:#|\/\/)[^\n]*|(?:(?<=^|[\n,;|\t]) ?"(?:[^"]|"")*"(?= ?(?:[\n,;|\t]|$))|[^\n])*)/g;

/** Puts each row on one line. Empty lines take the place of the joined ones, which preserves line numbers. */
const joinQuotedLines = (text: string): readonly string[] =>
  (text.match(ROW) ?? []).flatMap((row) =>
    row.split('\n').map((_, index, parts) => (index === 0 ? parts.join(' ') : '')),
  );

/** `dateProblems` has the same indexes as `lines`. */
function parseRows(
  lines: readonly string[],
  locate: (index: number) => string,
  dateProblems: readonly (string | undefined)[] = [],
): CalendarResult<readonly CalendarEntry[]> {
  const entries: CalendarEntry[] = [];
  const problems: string[] = [];
  const firstRow = lines.findIndex((line) => hasContent(line) && !isHeading(line));
  if (firstRow < 0) return ok([]);
  const rows = lines.slice(firstRow).filter(hasContent);
  const columns = findColumns(lines.slice(0, firstRow).filter(hasContent), rows);
  for (const [index, line] of lines.entries()) {
    if (index < firstRow || !hasContent(line)) continue;
    const location = locate(index);
    const parsed = parseLine(
      toListLine(line, columns),
      location,
      findNameCell(line, columns),
      findDurationColumn(line, columns),
    );
    const entry = parsed.ok && parsed.value !== null ? applyFlags(parsed.value, line, columns, location) : parsed;
    const dateProblem = dateProblems[index];
    if (dateProblem !== undefined) problems.push(dateProblem);
    else if (!entry.ok) problems.push(entry.error.message);
    else if (entry.value !== null) entries.push(entry.value);
    else
      problems.push(
        `${location} has no date: write it as 2027-12-24, a range as 2027-12-24/2027-12-31, and begin a comment with #`,
      );
  }
  if (problems.length > 0) return refuseAll(problems, 'lines');
  const unknownFlag = describeUnknownFlag(entries, rows, columns);
  return unknownFlag === null ? ok(entries) : refuseCalendar(unknownFlag);
}

/** False for comments and empty rows, which spreadsheets save as `;;;`. */
const hasContent = (line: string): boolean => !/^\s*(?:#|\/\/)/.test(line) && /[\p{L}\p{N}]/u.test(line);

/** Whether a line is a title or a row of column names. The only number that it may contain is a year. */
export const isHeading = (line: string): boolean => !/\d/.test(line.replace(/(?<!\d)20\d\d(?!\d)/g, ''));

/**
 * Matches a year-first date, optionally with the midnight that spreadsheets and databases append, or a year-last date,
 * whose day and month are ambiguous. 2027/1/1 (from spreadsheets) matches, but 2027-12-2 does not, because it indicates
 * a truncated file.
 */
const DATE =
  /(?<!\d)(?!\d{4}-(?:\d-|\d\d-\d(?!\d)))(?:(\d{4})([-/.])(\d{1,2})\2(\d{1,2})(?:[T\s]00:00(?::00(?:\.0+)?)?(?:Z|[+-]\d\d:\d\d)?)?|(\d{1,2})[-/.](\d{1,2})[-/.](\d{4}))(?!\d)/g;
const TIME = /^["'T\s,;]*(?!00:00)\d{1,2}:\d\d/;
const MIDNIGHT_CELL = /[,;|\t] ?"?(?:0?0:00|12:00(?::00)?\sAM)/i;
/** Matches the separator between the two days of a range. */
const RANGE_SEPARATOR = /^["'\s]*(?:\/|--?|\.\.)["'\s]*$/;
/**
 * Matches a range end that is not a full date, such as `/31`, `/P7D` or `to 31.12.`, but not a holiday name that starts
 * with a number.
 */
const PARTIAL_RANGE_END =
  /^\s*(?:\/(?!\s*\p{L}\p{L})|(?:to|until|through|bis)\s+\d|(?:--?|\.\.)\s*\d{1,2}(?:[-.]\d{1,2})?\.?\s*(?:["',;]|$))/iu;

/** Parses the day or range in a line, and its labels. The value is null if the line has no date. */
export function parseLine(
  rawLine: string,
  location: string,
  nameCell?: string,
  durationColumn?: string,
): CalendarResult<CalendarEntry | null> {
  const [line = ''] = normalizeMarks(rawLine).split(/\s#/, 1);
  const multipleDaysMessage = `${location} has more than one day: write a range as 2027-12-24/2027-12-31 or in columns named start and end, and other days on separate lines`;
  const days: number[] = [];
  let start = 0;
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
    if (days.length === 0) start = match.index;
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
  const before = line.slice(0, start);
  const after = line.slice(end);
  if (throughDay > fromDay && MIDNIGHT_CELL.test(after) && !after.includes(':59'))
    return refuseCalendar(describeMidnightEnd(location));
  const ambiguity = checkRemainder(
    { before, after, dates: days.map(formatEpochDay), allowsDatesInLabels: true, durationColumn },
    location,
  );
  if (!ambiguity.ok) return ambiguity;
  const [, comment = ''] = /\s#(.*)$/s.exec(rawLine) ?? [];
  const labels = `${before.replace(/"$/, '')}\n${after.replace(/^"/, '')}`;
  const entry = toEntry({ fromDay, throughDay }, labels.slice(0, LABELS_CHARS_MAX), comment.trim(), nameCell);
  return ok({ ...entry, ambiguity: ambiguity.value });
}

/** Cells that tables put before the name: a row number, a year or a weekday. */
const NUMBER_OR_WEEKDAY = whole(
  '\\P{L}+',
  '(?:mon|tues?|wed(?:nes)?|thu(?:rs?)?|fri|sat(?:ur)?|sun)(?:day|\\.)?',
  '(?:mon|diens|donners|frei|sams|sonn)tag|mittwoch|(?:星期|周|週).|[月火水木金土日](?:曜日?)?',
);

/**
 * Reads the text around the date as columns: the name, and then categories. The name column of a table takes
 * precedence, and a comment can only supply the name.
 */
function toEntry(span: DaySpan, labels: string, comment: string, nameCell?: string): CalendarEntry {
  // A comma is part of a name if the column next to the date has another separator.
  const cellPattern = /[;|\t] *\n|\n *[;|\t]/.test(labels) ? /"[^"\n]*"|[^;|\t\n"]+/g : /"[^"\n]*"|[^,;|\t\n"]+/g;
  const cells = (labels.match(cellPattern) ?? [])
    .map((cell) => cell.replace(/^[\s"':*-]+|[\s"':]+$/g, ''))
    .filter((cell) => /[\p{L}\p{N}]/u.test(cell));
  const texts = cells.filter((cell) => !NUMBER_OR_WEEKDAY.test(normalizeLabel(cell)));
  const unnamed = texts.length > 0 ? texts : cells;
  const names = nameCell === undefined ? unnamed : [nameCell.slice(0, LABELS_CHARS_MAX).trim()];
  const [name = comment] = names.filter((cell) => cell !== '' && !isWorkdayLabel(cell));
  const marker = findMarker({ name: texts[0] ?? '', description: '', categories: cells }, [span]);
  return { name, description: '', categories: cells, marker, days: [span] };
}

function describeYearLastDate(date: string, location: string, candidates: readonly (number | null)[]): string {
  const days = [...new Set(candidates.flatMap((day) => (day === null ? [] : [formatEpochDay(day)])))];
  if (days.length === 0) return `${date} in ${location} does not exist: write the day as 2027-12-24`;
  if (days.length === 1) return `${date} in ${location} has the year last: write ${days[0]}`;
  return `${date} in ${location} is ambiguous: write ${days.join(' or ')}`;
}
