import type { StateMeta } from '../entities.ts';
import type { NamedLimit, TargetSettings } from './operation.ts';
import type { Quota } from './quotas.ts';

/**
 * Calendars are limited, because all of them are stored in one row of the state. The limits apply to each namespace,
 * and to the calendars without one. Ten years of public holidays take 2,000 characters.
 */
export const CALENDARS_MAX = 200;
export const CALENDARS_CHARS_MAX = 400_000;
/** The additional size of the event names. Every flush serializes and hashes that row. */
export const CALENDARS_EVENTS_CHARS_MAX = 64_000;
/** The totals for all namespaces. Calendars without a namespace do not count, so an operator always has room. */
export const ALL_NAMESPACES_CALENDARS_MAX = { count: 2_000, dayChars: 2_000_000, eventChars: 320_000 } as const;

/** Named limits and target settings are limited in number, because all of them are stored in one row of the state. */
export const CONFIGURED_LIMITS_MAX = 100;

/** The highest concurrency of one target, for all nodes together. Each node's `max_in_flight` still applies. */
export const TARGET_CONCURRENCY_MAX = 10_000;

export function setNamedLimit({ limits, ...meta }: StateMeta, name: string, limit: NamedLimit | null): StateMeta {
  const all = replaceEntry(limits, name, limit);
  return all === null ? meta : { ...meta, limits: all };
}

export function setQuota({ quotas, ...meta }: StateMeta, namespace: string, quota: Quota | null): StateMeta {
  const all = replaceEntry(quotas, namespace, quota);
  return all === null ? meta : { ...meta, quotas: all };
}

export function setTargetSettings(
  { targets, ...meta }: StateMeta,
  name: string,
  settings: TargetSettings | null,
): StateMeta {
  const all = replaceEntry(targets, name, settings);
  return all === null ? meta : { ...meta, targets: all };
}

export function setHealthCheck({ healthChecks, ...meta }: StateMeta, prefix: string, url: string | null): StateMeta {
  const all = replaceEntry(healthChecks, prefix, url);
  return all === null ? meta : { ...meta, healthChecks: all };
}

/** Sets or removes a calendar, and marks it as changed so that the tasks that reference it are replanned. */
export function setCalendar(
  { calendars, calendarsChanged, ...meta }: StateMeta,
  name: string,
  days: string | null,
  atMs: number,
): StateMeta {
  const all = replaceEntry(calendars, name, days);
  const changed = replaceEntry(calendarsChanged, name, atMs) ?? {};
  return { ...meta, ...(all === null ? {} : { calendars: all }), calendarsChanged: changed };
}

export function markCalendarReplanned(
  { calendarsChanged, ...meta }: StateMeta,
  name: string,
  changedAtMs: number,
): StateMeta {
  // The mark stays if the calendar has changed again since.
  const isLatestChange = calendarsChanged?.[name] === changedAtMs;
  const remaining = isLatestChange ? replaceEntry(calendarsChanged, name, null) : (calendarsChanged ?? null);
  return remaining === null ? meta : { ...meta, calendarsChanged: remaining };
}

/**
 * Sets or deletes one entry. The result is sorted by name, or null if empty, so that equal states have the same form
 * (invariant I4).
 */
function replaceEntry<T>(
  entries: Readonly<Record<string, T>> = {},
  name: string,
  value: T | null,
): Record<string, T> | null {
  const others = Object.entries(entries).filter(([other]) => other !== name);
  const all = value === null ? others : [...others, [name, value] as const];
  return all.length === 0 ? null : Object.fromEntries(all.sort(([one], [other]) => (one < other ? -1 : 1)));
}

const RATE_UNIT_MS = { s: 1_000, m: 60_000, h: 3_600_000 } as const;

/** Parses `10/s`, `300/m` or `1000/h`. Returns null for any other text. */
export function parseRate(text: string): NamedLimit['rate'] | null {
  const [, digits = '', unit = ''] = /^([1-9]\d{0,4})\/([smh])$/.exec(text) ?? [];
  return digits === '' ? null : { count: Number(digits), perMs: RATE_UNIT_MS[unit as keyof typeof RATE_UNIT_MS] };
}

/**
 * Returns the interval between callbacks that stays within a rate limit, even if some requests take up to `marginMs`
 * longer than others to reach the target.
 */
export const rateIntervalMs = ({ count, perMs }: NonNullable<NamedLimit['rate']>, marginMs: number): number =>
  (perMs + marginMs) / count;

const formatRate = ({ count, perMs }: NonNullable<NamedLimit['rate']>): string =>
  `${count}/${perMs === RATE_UNIT_MS.s ? 's' : perMs === RATE_UNIT_MS.m ? 'm' : 'h'}`;

/** The limit as the API returns it. */
export const toLimitJson = ({ concurrency, rate }: NamedLimit) => ({
  concurrency: concurrency ?? null,
  rate: rate === undefined ? null : formatRate(rate),
});
