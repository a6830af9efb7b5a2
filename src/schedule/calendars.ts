import { mergeDaySpans } from './days-off.ts';
import { CACHED_MERGED_CALENDARS_MAX } from './limits.ts';
import { createLruMap } from './lru-map.ts';
import type { Calendars, DaySpan, DaysOff, Schedule } from './types.ts';

const DAY_MS = 86_400_000;
const NONE: Calendars = {};

export const formatEpochDay = (day: number): string => new Date(day * DAY_MS).toISOString().slice(0, 10);
const parseEpochDay = (date: string): number => Date.parse(`${date}T00:00:00Z`) / DAY_MS;

/** Formats a single day, or an inclusive range of days. */
export const formatDaySpan = ({ fromDay, throughDay }: DaySpan): string =>
  fromDay === throughDay ? formatEpochDay(fromDay) : `${formatEpochDay(fromDay)}/${formatEpochDay(throughDay)}`;

/** Serializes the days of a calendar to their stored form. */
export const serializeCalendarDays = (days: readonly DaySpan[]): string => days.map(formatDaySpan).join(',');

export const parseCalendarDays = (days: string): readonly DaySpan[] =>
  days.split(',').map((span) => {
    const [from = '', through = from] = span.split('/');
    return { fromDay: parseEpochDay(from), throughDay: parseEpochDay(through) };
  });

export const qualifyCalendarName = (namespace: string | undefined, name: string): string =>
  namespace === undefined ? name : `${namespace}/${name}`;

/** Returns a calendar's name without its namespace. */
export const stripCalendarNamespace = (name: string): string => name.slice(name.indexOf('/') + 1);

/**
 * Looks up a calendar in the task's namespace, and then among the calendars without a namespace. Returns undefined if
 * there is none.
 */
export const findCalendar = (name: string, calendars: Calendars = NONE): string | undefined =>
  [name, stripCalendarNamespace(name)].flatMap((one) => (Object.hasOwn(calendars, one) ? [calendars[one]] : []))[0];

/** Tasks are repeatedly reloaded from the state with the same excluded days, so the merged result is cached. */
const mergedDaysCache = new WeakMap<Calendars, ReturnType<typeof createLruMap<string, readonly DaySpan[]>>>();

function mergeExcludedDays({ days, calendars: names = [] }: DaysOff, calendars: Calendars): readonly DaySpan[] {
  const cache = mergedDaysCache.get(calendars) ?? createLruMap<string, readonly DaySpan[]>(CACHED_MERGED_CALENDARS_MAX);
  mergedDaysCache.set(calendars, cache);
  const key = `${names.join()} ${JSON.stringify(days)}`;
  const cached = cache.get(key);
  if (cached !== undefined) return cached;
  const named = names.flatMap((name) => {
    const text = findCalendar(name, calendars);
    return text === undefined ? [] : parseCalendarDays(text);
  });
  const all = mergeDaySpans([...days, ...named]);
  cache.set(key, all);
  return all;
}

/** Replaces the calendar names in a schedule with their days. Fire times can only be computed from such a schedule. */
export function inlineCalendars(schedule: Schedule, calendars: Calendars = NONE): Schedule {
  const except = schedule.kind === 'once' ? undefined : schedule.within?.except;
  if (schedule.kind === 'once' || except?.calendars === undefined) return schedule;
  const { timezone } = except;
  return {
    ...schedule,
    within: { ...schedule.within, except: { timezone, days: mergeExcludedDays(except, calendars) } },
  };
}
