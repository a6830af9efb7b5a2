import { ok } from '../../../lib/base/result.ts';
import { type CalendarEntry, normalizeLabel } from './calendar-entry.ts';
import { type CalendarResult, refuseCalendar, truncateForMessage } from './calendar-error.ts';
import { isWeekendDay, whole } from './event-markers.ts';

/**
 * The CSV columns that change the meaning of a row: the start and end of a range, yes/no flags, and the name. A range
 * includes both days, and is one day if its end is empty.
 */

const START = /\b(?:start|begin|from\b|first\b|von\b|anfang|début|inicio|desde)|начал|开始|開始/u;
const END =
  /\b(?:end(?:s|e|date|datum)?|last day|last date|fin)\b|^(?:date |datum )?(?:to|until|through|bis|hasta)\b|конец|оконч|结束|結束|終了/u;
/** Names such as `fiscal_year_end` or `end_exclusive`, which do not hold the first or last day off. */
const OTHER_BOUND = /\b(?:week|month|quarter|year|fiscal|excl|exclusive)\b/;
/** Includes `24.12.` and `Dec 24`, so that a bound without a year is refused instead of ignored. */
const DATE_CELL = /\d{4}[-/.]|^[ "]{0,2}(?:\d\d?(?:\.\d\d?\.|\/\d\d?|[ -][A-Z][a-z]{2})|[A-Z][a-z]{2} \d\d?)[ "]{0,2}$/;
const DURATION_NAME = /^(?:(?:number of |no\. of |num_?)?days|duration.*|length|tage|dauer|[天日]数)$/i;
const DATE_NAME = whole('date|day|datum|дата|日期|日付');
/** The headings of the column with the holiday's name, best first. `day name` and `country name` are not among them. */
const NAME_COLUMNS = [
  whole(
    '(?:(?:holiday|event) )?(?:name|title)|name of (?:the )?holiday|bezeichnung|nom|nombre|nome|название|.*名[称稱前]|祝日名',
  ),
  whole(
    '(?:(?:public|bank) )?holidays?|event|occasion|feiertag|праздник|节假日|节日|祝日|(?:local|english) name|name \\p{L}{2}',
  ),
  whole('(?:holiday )?description|summary|subject|reason'),
];
const YES = whole('1(?:[.,]0+)?|true|t|yes|y|x|ja|wahr|oui|vrai|sí|да|истина|是|○');
const NO = whole('0(?:[.,]0+)?|false|f|no|n|nein|falsch|non|faux|нет|ложь|否');

/** Column names without spaces. A day that is not a `holiday` can still be a weekend day, unlike one that is not `off`. */
const FLAG_NAMES = [
  ['holiday', whole('(?:public|bank|federal|national)?holiday|closed|feiertag|праздник|节假日|祝日')],
  ['off', whole('dayoff|offday|off|non(?:work|working|business)day|выходной|放假|休日')],
  ['work', whole('(?:work|working|business|trading)day|working|arbeitstag|рабочий(?:день)?|工作日|上班|営業日')],
] as const;

export const COLUMNS_MAX = 200;
/** A table with rows for a whole week lists more than days off. */
const WEEK_DAYS = 7;
const MONTH_DAYS = 28;

export interface Columns {
  readonly separator: string;
  readonly names: readonly string[];
  /** The index of the column with the holiday's name. */
  readonly nameIndex?: number | undefined;
  readonly range: { readonly start: number; readonly end: number } | null;
  readonly flags: readonly { readonly index: number; readonly kind: (typeof FLAG_NAMES)[number][0] }[];
}

/** Splits a row at the separators outside quotation marks. The cells keep their quotation marks. */
function splitRow(row: string, separator: string): string[] {
  const cells = [''];
  let isQuoted = false;
  for (const character of row) {
    if (character === '"') isQuoted = !isQuoted;
    if (character === separator && !isQuoted && cells.length < COLUMNS_MAX) cells.push('');
    else cells[cells.length - 1] += character;
  }
  return cells;
}

const unquote = (cell = ''): string => cell.replace(/["']/g, '').trim();

function parseFlag(cell: string | undefined): boolean | null {
  const [value = ''] = normalizeLabel(unquote(cell)).split(' #', 1);
  if (YES.test(value)) return true;
  return NO.test(value) ? false : null;
}

/** `headings` are the lines above the first row: titles, column names and notes. */
export function findColumns(headings: readonly string[], rows: readonly string[]): Columns {
  const width = (separator: string): number => {
    const [row = 0, ...above] = [rows[0] ?? '', ...headings.slice(-3)].map((line) => splitRow(line, separator).length);
    return above.length === 0 ? row : Math.min(row, Math.max(...above));
  };
  const [separator = ','] = ['\t', ';', '|', ','].sort((one, other) => width(other) - width(one));
  const table = rows.map((row) => splitRow(row, separator));
  const candidates = headings.slice(-3).map((heading) => parseHeading(heading, separator, table));
  const known = candidates.findLast(({ range, flags }) => range !== null || flags.length > 0);
  const named = candidates.findLast(({ nameIndex }) => nameIndex !== undefined);
  return known ?? named ?? candidates.at(-1) ?? { separator, names: [], range: null, flags: [] };
}

const toWords = (name: string): string => normalizeLabel(name.replace(/(?<=[a-z])(?=[A-Z])|[^\p{L}]/gu, ' '));

function findFlagKind(words: string): (typeof FLAG_NAMES)[number][0] | undefined {
  const stem = words.replaceAll(' ', '').replace(/^(?:is|是否)|(?:flag|ind|yn|フラグ)$/g, '');
  return FLAG_NAMES.find(([, pattern]) => pattern.test(stem))?.[0];
}

export function isKnownColumn(name: string): boolean {
  const words = toWords(truncateForMessage(name));
  const isNamed = [START, END, DATE_NAME, ...NAME_COLUMNS].some((pattern) => pattern.test(words));
  return isNamed || DURATION_NAME.test(name) || findFlagKind(words) !== undefined;
}

function parseHeading(heading: string, separator: string, table: readonly (readonly string[])[]): Columns {
  const names = splitRow(heading, separator).map((cell) => truncateForMessage(unquote(cell)));
  const words = names.map(toWords);
  const findDates = (pattern: RegExp): number =>
    words.findIndex(
      (name, index) =>
        pattern.test(name) && !OTHER_BOUND.test(name) && table.some((cells) => DATE_CELL.test(cells[index] ?? '')),
    );
  const [start = -1] = [START, DATE_NAME].map(findDates).filter((index) => index >= 0);
  const end = findDates(END);
  const flags = words.flatMap((name, index) => {
    const kind = findFlagKind(name);
    if (kind === undefined) return [];
    // A column that is only called "Holiday" usually contains names.
    return name.startsWith('is ') || table.some((cells) => parseFlag(cells[index]) !== null) ? [{ index, kind }] : [];
  });
  const hasText = (index: number): boolean =>
    !flags.some((flag) => flag.index === index) &&
    !/\d{4}[-/.]\d/.test(table[0]?.[index] ?? '') &&
    !table.every((cells) => /^\P{L}+$/u.test(cells[index] ?? ''));
  const nameIndex = NAME_COLUMNS.map((pattern) =>
    words.findIndex((name, index) => words.length > 1 && pattern.test(name) && hasText(index)),
  ).find((index) => index >= 0);
  return { separator, names, nameIndex, flags, range: start < 0 || end < 0 || start === end ? null : { start, end } };
}

/** Returns the cell of the name column, or undefined if the table or this row has none. */
export function findNameCell(row: string, { separator, nameIndex }: Columns): string | undefined {
  const cell = nameIndex === undefined ? undefined : splitRow(row, separator)[nameIndex]?.trim();
  const [, quoted] = /^"(.*)"/.exec(cell ?? '') ?? [];
  return quoted?.replaceAll('""', '"') ?? cell?.split(/\s#/, 1)[0];
}

/** Returns the name of a column that gives this row a length of several days. */
export function findDurationColumn(row: string, { separator, names }: Columns): string | undefined {
  const index = names.findIndex((name) => DURATION_NAME.test(name));
  return index >= 0 && Number.parseFloat(unquote(splitRow(row, separator)[index])) > 1 ? names[index] : undefined;
}

/** Rewrites a row as a line of a list: with its range in one cell, and without its flags. */
export function toListLine(row: string, { separator, range, flags }: Columns): string {
  const cells = splitRow(row, separator);
  if (range !== null && /\d/.test(cells[range.end] ?? '')) {
    const start = unquote(cells[range.start]);
    // With a date in a third column, dropping the end would turn a range into one day.
    if (start === '' && cells.filter((cell) => DATE_CELL.test(cell)).length > 1) return row;
    cells[range.start] = start === '' ? '' : `${start}/${unquote(cells[range.end])}`;
    cells[range.end] = '';
  }
  for (const { index } of flags) if (parseFlag(cells[index]) !== null) cells[index] = '';
  return cells.join(separator);
}

/**
 * A row is a day off if any of its flags says so, such as yes in `is_holiday` or no in `is_workday`. An empty flag
 * means no.
 */
export function applyFlags(
  entry: CalendarEntry,
  row: string,
  { separator, names, flags }: Columns,
  location: string,
): CalendarResult<CalendarEntry> {
  if (flags.length === 0) return ok(entry);
  const cells = splitRow(row, separator);
  let isOff = false;
  for (const { index, kind } of flags) {
    // A row that was added by hand, or that has an unpaired quotation mark, must not count as a "no".
    if (index >= cells.length)
      return refuseCalendar(`${location} has no column "${names[index]}": add 1 or 0, and check its quotation marks`);
    const text = unquote(cells[index]);
    const value = text === '' ? false : parseFlag(text);
    if (value === null)
      return refuseCalendar(
        `the column "${names[index]}" has "${truncateForMessage(text)}" in ${location}: write 1 or 0`,
      );
    isOff ||= kind === 'work' ? !value : value;
  }
  if (isOff) return ok({ ...entry, marker: null });
  if (entry.marker !== null) return ok(entry);
  const isWorked = flags.some(({ kind }) => kind !== 'holiday');
  const isWeekend = entry.days.every(
    ({ fromDay, throughDay }) =>
      throughDay - fromDay < 2 && [fromDay, throughDay].every((day) => isWeekendDay({ fromDay: day, throughDay: day })),
  );
  return ok(isWorked && isWeekend ? { ...entry, marker: { kind: 'workday' } } : { ...entry, days: [] });
}

/**
 * Describes a yes/no column with an unknown meaning in a table with a row for every day. In a list of holidays, such a
 * column (`fixed`, `nationwide`) is harmless.
 */
export function describeUnknownFlag(
  entries: readonly CalendarEntry[],
  rows: readonly string[],
  { separator, names, flags }: Columns,
): string | null {
  const days = new Set(entries.flatMap((entry) => entry.days.map(({ fromDay }) => fromDay)));
  const isDaily = days.size >= WEEK_DAYS && days.size > (Math.max(...days) - Math.min(...days)) / 2;
  if (flags.length > 0 || !isDaily) return null;
  const table = rows.map((row) => splitRow(row, separator).map(parseFlag));
  const index = (table[0] ?? []).findIndex((_, column) => {
    const values = new Set(table.map((row) => row[column]));
    // Codes such as 0, 1 and 2 only count in a long table. A short one can be a closure with weekday numbers.
    return values.has(false) && values.size > 1 && (!values.has(null) || days.size >= MONTH_DAYS);
  });
  if (index < 0) return null;
  const name = names[index] ? `"${names[index]}"` : index + 1;
  return `column ${name} looks like a flag, but its meaning is unknown: name it is_holiday or is_workday in a header row, or remove it`;
}
