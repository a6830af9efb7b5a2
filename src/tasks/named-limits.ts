import type { StateMeta } from './entities.ts';
import type { NamedLimit, TargetSettings } from './operation.ts';

/** All calendars are in one row of the state, too. Ten years of public holidays take 2,000 characters. */
export const CALENDARS_MAX = 200;
export const CALENDARS_CHARS_MAX = 400_000;

/** There can only be a few limits, and settings of targets, because all of them are in one row of the state. */
export const LIMITS_MAX = 100;

/** The highest concurrency of one target, for all nodes together. Each node's `max_in_flight` still applies. */
export const TARGET_CONCURRENCY_MAX = 10_000;

export function withLimit({ limits, ...meta }: StateMeta, name: string, limit: NamedLimit | null): StateMeta {
  const all = replaced(limits, name, limit);
  return all === null ? meta : { ...meta, limits: all };
}

export function withTarget({ targets, ...meta }: StateMeta, name: string, settings: TargetSettings | null): StateMeta {
  const all = replaced(targets, name, settings);
  return all === null ? meta : { ...meta, targets: all };
}

export function withHealthCheck({ healthChecks, ...meta }: StateMeta, prefix: string, url: string | null): StateMeta {
  const all = replaced(healthChecks, prefix, url);
  return all === null ? meta : { ...meta, healthChecks: all };
}

/** The tasks that name the calendar are looked through afterwards. */
export function withCalendar(
  { calendars, calendarsChanged, ...meta }: StateMeta,
  name: string,
  days: string | null,
  atMs: number,
): StateMeta {
  const all = replaced(calendars, name, days);
  const changed = replaced(calendarsChanged, name, atMs) ?? {};
  return { ...meta, ...(all === null ? {} : { calendars: all }), calendarsChanged: changed };
}

export function withCalendarFollowed(
  { calendarsChanged, ...meta }: StateMeta,
  name: string,
  changedAtMs: number,
): StateMeta {
  // It has changed again since.
  const isOver = calendarsChanged?.[name] === changedAtMs;
  const left = isOver ? replaced(calendarsChanged, name, null) : (calendarsChanged ?? null);
  return left === null ? meta : { ...meta, calendarsChanged: left };
}

/** Sorted by name, and null if none are left, so that equal states have the same form (I4). */
function replaced<T>(known: Readonly<Record<string, T>> = {}, name: string, value: T | null): Record<string, T> | null {
  const others = Object.entries(known).filter(([other]) => other !== name);
  const all = value === null ? others : [...others, [name, value] as const];
  return all.length === 0 ? null : Object.fromEntries(all.sort(([one], [other]) => (one < other ? -1 : 1)));
}

const UNITS = { s: 1_000, m: 60_000, h: 3_600_000 } as const;

/** Reads `10/s`, `300/m` or `1000/h`. Returns null for everything else. */
export function readRate(text: string): NamedLimit['rate'] | null {
  const [, digits = '', unit = ''] = /^([1-9]\d{0,4})\/([smh])$/.exec(text) ?? [];
  return digits === '' ? null : { count: Number(digits), perMs: UNITS[unit as keyof typeof UNITS] };
}

/**
 * The pause between two callbacks that keeps a rate, although some take up to `spareMs` longer than others until they
 * reach their target.
 */
export const pauseMs = ({ count, perMs }: NonNullable<NamedLimit['rate']>, spareMs: number): number =>
  (perMs + spareMs) / count;

const rateInWords = ({ count, perMs }: NonNullable<NamedLimit['rate']>): string =>
  `${count}/${perMs === UNITS.s ? 's' : perMs === UNITS.m ? 'm' : 'h'}`;

/** The limit as the API returns it. */
export const limitInWords = ({ concurrency, rate }: NamedLimit) => ({
  concurrency: concurrency ?? null,
  rate: rate === undefined ? null : rateInWords(rate),
});
