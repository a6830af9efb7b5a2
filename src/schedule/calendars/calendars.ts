import { CACHED_MERGED_CALENDARS_MAX } from '../limits.ts';
import { createLruMap } from '../lru-map.ts';
import type { Calendars, DaysOff, InlinedDaysOff, Schedule } from '../types.ts';
import { decodeCalendar, stripCalendarEvents } from './calendar-content.ts';
import { mergeDaySpans } from './days-off.ts';

const NONE: Calendars = {};

export const qualifyCalendarName = (namespace: string | undefined, name: string): string =>
  namespace === undefined ? name : `${namespace}/${name}`;

/** Returns a calendar's name without its namespace. */
export const stripCalendarNamespace = (name: string): string => name.slice(name.indexOf('/') + 1);

/** Returns the name of the calendar that a task's reference means. A namespace's calendar shadows a global one. */
export const resolveCalendarName = (calendars: Calendars, referenced: string): string =>
  Object.hasOwn(calendars, referenced) ? referenced : stripCalendarNamespace(referenced);

/**
 * Looks up a calendar in the task's namespace, and then among the calendars without a namespace. Returns undefined if
 * there is none.
 */
export const findCalendar = (name: string, calendars: Calendars = NONE): string | undefined =>
  [name, stripCalendarNamespace(name)].flatMap((one) => (Object.hasOwn(calendars, one) ? [calendars[one]] : []))[0];

export const listMissingCalendars = (schedule: Schedule, calendars: Calendars): readonly string[] =>
  (schedule.kind === 'once' ? [] : (schedule.within?.except?.calendars ?? []))
    .filter((name) => findCalendar(name, calendars) === undefined)
    .map(stripCalendarNamespace);

type MergedDays = Pick<InlinedDaysOff, 'days' | 'extraWorkdays'>;

/** Tasks are repeatedly reloaded from the state with the same excluded days, so the merged result is cached. */
const mergedDaysCache = new WeakMap<Calendars, ReturnType<typeof createLruMap<string, MergedDays>>>();

function mergeCalendars({ days, calendars: names = [] }: DaysOff, calendars: Calendars): MergedDays {
  const cache = mergedDaysCache.getOrInsertComputed(calendars, () => createLruMap(CACHED_MERGED_CALENDARS_MAX));
  const key = `${names.join()} ${JSON.stringify(days)}`;
  const cached = cache.get(key);
  if (cached !== undefined) return cached;
  const contents = names.map((name) => decodeCalendar(stripCalendarEvents(findCalendar(name, calendars) ?? '')));
  const extraWorkdays = mergeDaySpans(contents.flatMap(({ workdays }) => workdays));
  const merged = {
    days: mergeDaySpans([...days, ...contents.flatMap(({ daysOff }) => daysOff)]),
    ...(extraWorkdays.length === 0 ? {} : { extraWorkdays }),
  };
  cache.set(key, merged);
  return merged;
}

/** Replaces the calendar names in a schedule with their days. Fire times can only be computed from such a schedule. */
export function inlineCalendars(schedule: Schedule, calendars: Calendars = NONE): Schedule {
  const except = schedule.kind === 'once' ? undefined : schedule.within?.except;
  if (schedule.kind === 'once' || except?.calendars === undefined) return schedule;
  const { timezone } = except;
  return {
    ...schedule,
    within: { ...schedule.within, except: { timezone, ...mergeCalendars(except, calendars) } },
  };
}
