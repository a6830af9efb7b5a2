import { isRecord } from '../../../lib/base/is-record.ts';
import { ok } from '../../../lib/base/result.ts';
import { extractRawJsonItems, findJsonSpan } from '../../../lib/text/json-span.ts';
import { describeJsonError } from '../../../lib/text/json-syntax-error.ts';
import { tryParseJson } from '../../../lib/text/try-parse-json.ts';
import type { DaySpan } from '../../types.ts';
import { mergeDaySpans } from '../days-off.ts';
import type { CalendarEntry, Marker, ParsedEntries } from './calendar-entry.ts';
import {
  CALENDAR_ENTRIES_MAX,
  type CalendarResult,
  refuseAll,
  refuseCalendar,
  refuseTooManyEntries,
  truncateForMessage,
} from './calendar-error.ts';
import { parseLine } from './day-list.ts';
import { type JsonRow, parseJsonRows } from './json-rows.ts';
import { type DateOrder, findDateOrder, rewriteDates } from './written-dates.ts';

/** Parses a list of days, or an object as the API returns it. Only `days` and `workdays` affect scheduling. */
export function parseJsonCalendar(sent: string): CalendarResult<ParsedEntries> {
  const value = tryParseJson(sent);
  if (value === undefined) return refuseCalendar(describeJsonError(sent));
  const text = Array.isArray(value) ? `{"days":${sent}}` : sent;
  const { days, workdays, events } = (Array.isArray(value) ? { days: value } : value) as Record<string, unknown>;
  if (!Array.isArray(days) && !(days === undefined && Array.isArray(workdays)))
    return refuseCalendar('the JSON has no list of days: send {"days": ["2027-12-24"]}');
  if (typeof workdays === 'string' && /\d{4}/.test(workdays))
    return refuseCalendar('"workdays" is not a list of days: send {"workdays": ["2027-05-08"]}');
  const items = [days, workdays].flatMap((list): unknown[] =>
    Array.isArray(list) ? list.slice(0, CALENDAR_ENTRIES_MAX) : [],
  );
  const values = items.flatMap((item) => (isRecord(item) ? Object.values(item) : [item]));
  const order = findDateOrder(values.filter((item) => typeof item === 'string'));
  const off = Array.isArray(days) ? parseDays(text, 'days', order) : ok([]);
  if (!off.ok) return off;
  const extra = Array.isArray(workdays) ? parseDays(text, 'workdays', order) : ok([]);
  if (!extra.ok) return extra;
  const entries = [...off.value, ...extra.value.map((entry) => ({ ...entry, marker: WORKDAY }))];
  if (!Array.isArray(events)) return ok({ entries, order });
  if (events.length > CALENDAR_ENTRIES_MAX) return refuseTooManyEntries('events');
  return ok({ entries: nameDays(entries, events.flatMap(parseEvent)), order });
}

const WORKDAY: Marker = { kind: 'workday' };

function parseDay(day: string, order: DateOrder | null, location: string): CalendarResult<CalendarEntry | null> {
  const plain = parseLine(day, location);
  if (plain.ok && plain.value !== null) return plain;
  const rewritten = rewriteDates(day, order, location);
  return rewritten.ok ? parseLine(rewritten.value, location) : rewritten;
}

function parseDays(text: string, field: string, order: DateOrder | null): CalendarResult<readonly CalendarEntry[]> {
  const items = extractRawJsonItems(text, [field]);
  if (items.length > CALENDAR_ENTRIES_MAX) return refuseTooManyEntries(field);
  const entries: CalendarEntry[] = [];
  const problems: string[] = [];
  const objects: JsonRow[] = [];
  let at = findJsonSpan(text, [field])?.start ?? 0;
  let line = text.slice(0, at).split('\n').length;
  for (const item of items) {
    const start = text.indexOf(item, at);
    line += text.slice(at, start).split('\n').length - 1;
    at = start + item.length;
    const location = `line ${line}`;
    line += item.split('\n').length - 1;
    const day = tryParseJson(item);
    const entry = typeof day === 'string' ? parseDay(day, order, location) : ok(null);
    if (!entry.ok) problems.push(entry.error.message);
    else if (entry.value !== null) entries.push(entry.value);
    else if (isRecord(day)) objects.push({ fields: new Map(Object.entries(day)), location });
    else problems.push(`${truncateForMessage(item)} in ${location} is not a date: write it as "2027-12-24"`);
  }
  if (problems.length > 0) return refuseAll(problems, 'lines');
  const rows = parseJsonRows(objects, order);
  return rows.ok ? ok([...entries, ...rows.value.entries]) : rows;
}

/** Skips an item of another shape, because the JSON of other programs can have its own `events`. */
function parseEvent(item: unknown): readonly CalendarEntry[] {
  const { name, kind, reason, days } = (item ?? {}) as Record<string, unknown>;
  if (typeof name !== 'string' || !Array.isArray(days)) return [];
  if (kind !== 'day_off' && kind !== 'workday' && kind !== 'omitted') return [];
  const spans = days.slice(0, CALENDAR_ENTRIES_MAX).flatMap((day) => {
    const entry = parseLine(String(day), '');
    return entry.ok ? (entry.value?.days ?? []) : [];
  });
  const omitted: Marker = { kind: 'omitted', reason: typeof reason === 'string' ? reason : '' };
  const marker = { day_off: null, workday: WORKDAY, omitted }[kind];
  return [{ name, description: '', categories: [], marker, days: mergeDaySpans(spans) }];
}

/** Restricts the events to the listed days, and removes their days from the unnamed entries, so that filters apply. */
function nameDays(entries: readonly CalendarEntry[], events: readonly CalendarEntry[]): readonly CalendarEntry[] {
  const omitted = events.filter(({ marker }) => marker?.kind === 'omitted');
  const named = [undefined, 'workday'].flatMap((kind) => {
    const isKind = ({ marker }: CalendarEntry): boolean => marker?.kind === kind;
    const listed = entries.filter(isKind);
    const own = events.filter(isKind);
    const unlisted = subtractSpans([EVERY_DAY], mergeDaySpans(listed.flatMap(({ days }) => days)));
    // A range that includes an unlisted day is out of date, so it loses its name.
    const current = own.map((event) => ({ ...event, days: event.days.filter((span) => !overlaps(span, unlisted)) }));
    const covered = mergeDaySpans(current.flatMap(({ days }) => days));
    const unnamed = mergeDaySpans(listed.flatMap(({ name, days }) => (name === '' ? days : [])));
    const marker = kind === undefined ? null : WORKDAY;
    return [
      ...current,
      ...listed.filter(({ name }) => name !== ''),
      { name: '', description: '', categories: [], marker, days: subtractSpans(unnamed, covered) },
    ];
  });
  return [...named, ...omitted];
}

const EVERY_DAY: DaySpan = { fromDay: -Infinity, throughDay: Infinity };

const overlaps = (span: DaySpan, others: readonly DaySpan[]): boolean =>
  others.some(({ fromDay, throughDay }) => fromDay <= span.throughDay && span.fromDay <= throughDay);

/** Both lists must be sorted and merged. */
function subtractSpans(spans: readonly DaySpan[], removed: readonly DaySpan[]): readonly DaySpan[] {
  const remaining: DaySpan[] = [];
  let index = 0;
  for (const { fromDay, throughDay } of spans) {
    let day = fromDay;
    for (let next = removed[index]; next !== undefined && next.fromDay <= throughDay; next = removed[++index]) {
      if (next.fromDay > day) remaining.push({ fromDay: day, throughDay: next.fromDay - 1 });
      day = Math.max(day, next.throughDay + 1);
      if (next.throughDay > throughDay) break;
    }
    if (day <= throughDay) remaining.push({ fromDay: day, throughDay });
  }
  return remaining;
}
