import type { NamedLimit } from './operation.ts';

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
