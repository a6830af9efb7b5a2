import { ok } from '../../../lib/base/result.ts';
import type { CalendarEntry, ParsedEntries } from './calendar-entry.ts';
import { type CalendarResult, refuseAll, refuseCalendar, truncateForMessage } from './calendar-error.ts';
import { COLUMNS_MAX, findColumns, isKnownColumn } from './day-columns.ts';
import { isHeading, parseDayList } from './day-list.ts';
import type { DateOrder } from './written-dates.ts';

export interface JsonRow {
  readonly fields: ReadonlyMap<string, unknown>;
  readonly location: string;
}

const DEPTH_MAX = 8;
/** Every row has a cell for the first fields and the known ones. Other fields only lengthen their own row. */
const FIRST_COLUMNS = 12;
const SHARED_COLUMNS_MAX = 40;
const DATE_FIELD = /^(?:(?:holiday|event|start)?[-_ ]?date|start|begin|from|datum|дата|日期|日付)$/i;
/** A Unicode noncharacter takes the place of `#`, which would comment out the later fields. */
const MASKED_HASH = '\uFDD0';
const unmask = (text: string): string => text.replaceAll(MASKED_HASH, '#');

/** A nested object keeps its braces, so Google's `"end": {"date": …}`, which is exclusive, forms no range. */
function toText(value: unknown, depth = 0): string {
  if (typeof value !== 'object' || value === null) return String(value ?? '');
  const parts = depth < DEPTH_MAX ? Object.values(value).map((part) => toText(part, depth + 1)) : [];
  return Array.isArray(value) ? parts.join(', ') : `{${parts.join(', ')}}`;
}

const toCell = (value: unknown): string =>
  `"${toText(value)
    .replace(/\p{Cc}/gu, ' ')
    .replaceAll('#', MASKED_HASH)
    .replaceAll('"', '""')}"`;

/** An event of FullCalendar needs no `allDay`, but other lists have a `title` too. */
function describeExclusiveEnd({ days }: CalendarEntry, row: JsonRow | undefined): string | undefined {
  const isRange = days.some(({ fromDay, throughDay }) => throughDay > fromDay);
  if (!isRange || !row?.fields.has('title') || !row.fields.get('end')) return undefined;
  return `"end" in ${row.location} may be exclusive, as in FullCalendar: set it to the last day off, and rename "title" to "name"`;
}

/** Reads objects as the rows of a table, whose columns are their field names. */
export function parseJsonRows(objects: readonly JsonRow[], order: DateOrder | null): CalendarResult<ParsedEntries> {
  if (objects.length === 0) return ok({ entries: [], order });
  const allNames = [...new Set(objects.flatMap(({ fields }) => [...fields.keys()]))];
  const names = allNames.slice(0, COLUMNS_MAX).filter((name, index) => index < FIRST_COLUMNS || isKnownColumn(name));
  if (allNames.length > COLUMNS_MAX || names.length > SHARED_COLUMNS_MAX)
    return refuseCalendar('the days have too many different fields: remove the unused ones');
  // A line with a number would be a row.
  const heading = names.map((name) => toCell(name.replace(/\d/g, ''))).join('\t');
  const rows = objects.map(({ fields }) =>
    [...new Set([...names, ...fields.keys()])].map((name) => toCell(fields.get(name))).join('\t'),
  );
  const flags = findColumns([heading], rows).flags.map(({ index }) => names[index] ?? '');
  const problems = objects.flatMap(({ fields, location }, index) => {
    const dates = [...fields].flatMap(([name, value]) => (DATE_FIELD.test(name) ? toText(value) : []));
    if (isHeading(dates.length > 0 ? dates.join() : (rows[index] ?? '')))
      return `the object in ${location} has no date: add "date": "2027-12-24"`;
    // FullCalendar's events end on the day after their last day.
    if (fields.has('allDay') && fields.get('end') && fields.get('end') !== fields.get('start'))
      return `"end" in ${location} may be exclusive: set it to the last day off, and remove "allDay"`;
    const missing = flags.find((name) => !fields.has(name));
    return missing === undefined
      ? []
      : `the object in ${location} has no "${truncateForMessage(missing)}": add true or false`;
  });
  if (problems.length > 0) return refuseAll(problems, 'lines');
  const parsed = parseDayList([heading, ...rows].join('\n'), (index) => objects[index - 1]?.location ?? '', order);
  if (!parsed.ok) return refuseCalendar(unmask(parsed.error.message));
  const entries = parsed.value.entries.map((entry, index) => ({
    ...entry,
    ambiguity: describeExclusiveEnd(entry, objects[index]) ?? entry.ambiguity,
    name: unmask(entry.name),
    categories: entry.categories.map(unmask),
  }));
  return ok({ ...parsed.value, entries });
}
