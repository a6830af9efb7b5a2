import { ok } from '../../lib/base/result.ts';
import type { ParsedEntries } from './calendar-entry.ts';
import { type CalendarResult, refuseAll, refuseCalendar, truncateForMessage } from './calendar-error.ts';
import { COLUMNS_MAX, findColumns } from './day-columns.ts';
import { isHeading, parseDayList } from './day-list.ts';
import type { DateOrder } from './written-dates.ts';

export interface JsonRow {
  readonly fields: ReadonlyMap<string, unknown>;
  readonly location: string;
}

const DEPTH_MAX = 8;

/** A nested object keeps its braces, so Google's `"end": {"date": …}`, which is exclusive, forms no range. */
function toText(value: unknown, depth = 0): string {
  if (typeof value !== 'object' || value === null) return String(value ?? '');
  const parts = depth < DEPTH_MAX ? Object.values(value).map((part) => toText(part, depth + 1)) : [];
  return Array.isArray(value) ? parts.join(', ') : `{${parts.join(', ')}}`;
}

const toCell = (value: unknown): string =>
  `"${toText(value)
    .replace(/\p{Cc}/gu, ' ')
    .replaceAll('"', '""')}"`;

/** Reads objects as the rows of a table, whose columns are their field names. */
export function parseJsonRows(objects: readonly JsonRow[], order: DateOrder | null): CalendarResult<ParsedEntries> {
  if (objects.length === 0) return ok({ entries: [], order });
  const names = [...new Set(objects.flatMap(({ fields }) => [...fields.keys()]))];
  if (names.length > COLUMNS_MAX)
    return refuseCalendar(`the days have more than ${COLUMNS_MAX} different fields: remove the unused ones`);
  // A line with a number would be a row.
  const heading = names.map((name) => toCell(name.replace(/\d/g, ''))).join('\t');
  const rows = objects.map(({ fields }) => names.map((name) => toCell(fields.get(name))).join('\t'));
  const flags = findColumns([heading], rows).flags.map(({ index }) => names[index] ?? '');
  const problems = objects.flatMap(({ fields, location }, index) => {
    if (isHeading(rows[index] ?? '')) return `the object in ${location} has no date: add "date": "2027-12-24"`;
    const missing = flags.find((name) => !fields.has(name));
    return missing === undefined
      ? []
      : `the object in ${location} has no "${truncateForMessage(missing)}": add true or false`;
  });
  if (problems.length > 0) return refuseAll(problems, 'lines');
  return parseDayList([heading, ...rows].join('\n'), (index) => objects[index - 1]?.location ?? '', order);
}
