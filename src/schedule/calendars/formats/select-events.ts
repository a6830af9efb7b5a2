import { ok } from '../../../lib/base/result.ts';
import type { DaySpan } from '../../types.ts';
import { CALENDAR_EVENT_TEXT_CHARS_MAX, type CalendarContent, type CalendarEvent } from '../calendar-content.ts';
import { mergeDaySpans } from '../days-off.ts';
import { type CalendarEntry, type Marker, normalizeLabel } from './calendar-entry.ts';
import { type CalendarResult, refuseAll } from './calendar-error.ts';

/** Decides which events of an upload are days off, workdays or omitted. */

/** A pattern is a case-insensitive substring of an event's name, description or category. */
export interface EventFilters {
  readonly include: readonly string[];
  readonly exclude: readonly string[];
}

export interface SelectedCalendar extends CalendarContent {
  /** One sentence for each pattern that matches no event. */
  readonly warnings: readonly string[];
}

/** If the names exceed the stored size, the last kind is truncated first. */
const KIND_ORDER: readonly CalendarEvent['kind'][] = ['workday', 'day_off', 'omitted'];

const findMatches = (patterns: readonly string[], text: string): readonly string[] =>
  patterns.filter((pattern) => text.includes(normalizeLabel(pattern)));

const searchTextOf = ({ name, description, categories }: CalendarEntry): string =>
  [name, description, ...categories].map(normalizeLabel).join('\n');

/** `exclude` takes precedence over `include`, which can turn an observance into a day off. */
function applyFilters(entry: CalendarEntry, { include, exclude }: EventFilters): Marker | null {
  const { marker, name } = entry;
  const text = searchTextOf(entry);
  const [excludedBy] = findMatches(exclude, text);
  if (excludedBy !== undefined) return { kind: 'omitted', reason: `excluded by "${excludedBy}"` };
  if (include.length === 0 || marker?.kind === 'workday') return marker;
  if (marker === null)
    return findMatches(include, text).length > 0 ? null : { kind: 'omitted', reason: 'not included' };
  // A feed often gives observances and holidays the same category, so only the name or the marker can include one.
  const [, label = ''] = /^marked "(.*)"$/.exec(marker.reason) ?? [];
  return findMatches(include, `${normalizeLabel(name)}\n${normalizeLabel(label)}`).length > 0 ? null : marker;
}

export function selectEvents(
  entries: readonly CalendarEntry[],
  filters: EventFilters,
): CalendarResult<SelectedCalendar> {
  const groups = new Map<string, CalendarEvent & { readonly days: DaySpan[] }>();
  const problems: string[] = [];
  for (const entry of entries) {
    const marker = applyFilters(entry, filters);
    const problem = entry.problem ?? (entry.days.length > 0 ? entry.ambiguity : undefined);
    if (problem !== undefined && marker?.kind !== 'omitted') problems.push(problem);
    const name = entry.name.slice(0, CALENDAR_EVENT_TEXT_CHARS_MAX).toWellFormed();
    const key = JSON.stringify([name, marker]);
    const group = groups.getOrInsert(key, { name, ...(marker ?? { kind: 'day_off' as const }), days: [] });
    for (const span of entry.days) group.days.push(span);
  }
  if (problems.length > 0) return refuseAll(problems, 'events');
  const all = [...groups.values()].map((event) => ({ ...event, days: mergeDaySpans(event.days) }));
  const daysOf = (wanted: CalendarEvent['kind']) =>
    mergeDaySpans(all.flatMap(({ kind, days }) => (kind === wanted ? days : [])));
  const events = all
    .filter(({ name, kind, days }) => days.length > 0 && (name !== '' || kind === 'omitted'))
    .sort(compareEvents);
  return ok({
    daysOff: daysOf('day_off'),
    workdays: daysOf('workday'),
    events,
    warnings: findUnusedPatterns(entries, filters),
  });
}

/** The order does not depend on the file's, so that a reordered file does not change the calendar. */
const compareEvents = (one: CalendarEvent, other: CalendarEvent): number =>
  KIND_ORDER.indexOf(one.kind) - KIND_ORDER.indexOf(other.kind) ||
  (one.days[0]?.fromDay ?? 0) - (other.days[0]?.fromDay ?? 0) ||
  Number(one.name > other.name) - Number(one.name < other.name);

function findUnusedPatterns(entries: readonly CalendarEntry[], filters: EventFilters): readonly string[] {
  const text = entries.map(searchTextOf).join('\n');
  return (['include', 'exclude'] as const).flatMap((option) =>
    filters[option]
      .filter((pattern) => !text.includes(normalizeLabel(pattern)))
      .map((pattern) => `the ${option} pattern "${pattern}" matches no event`),
  );
}
