import { DAY_MS } from '../../../lib/base/time-units.ts';
import { parseDuration } from '../../../lib/text/duration.ts';
import { parseTimestamp } from '../../../schedule/instant.ts';

/** The start or end of a time range in the past. A date becomes an instant only once its time zone is known. */
export type TimeBound =
  { readonly kind: 'instant'; readonly atMs: number } | { readonly kind: 'date'; readonly day: number };

export const TIME_BOUND_CHARS_MAX = 40;
export const INVALID_TIME_BOUND_MESSAGE =
  'must be a duration such as 30d or 2h, a date such as 2027-03-14, or a timestamp such as 2027-03-14T07:00:00Z';

const DATE = /^\d{4}-\d{2}-\d{2}$/;

/**
 * Restores the `+` of a UTC offset such as `2027-01-01T09:00:00+01:00`. In a query string, an unencoded `+` decodes to
 * a space.
 */
export const restoreOffsetPlus = (raw: string): string =>
  raw.replace(/^(\d{4}-\d\d?-\d\d?[Tt \t]+\d\S*[ \t]*) (?=\d{2}:?\d{2}$)/, '$1+');

/** Parses a duration before `nowMs`, a date or a timestamp. Returns null if the text is none of these. */
export function parseTimeBound(text: string, nowMs: number): TimeBound | null {
  const agoMs = parseDuration(text);
  if (agoMs !== null) return { kind: 'instant', atMs: Math.max(0, nowMs - agoMs) };
  const isDate = DATE.test(text);
  const atMs = parseTimestamp(isDate ? `${text}T00:00:00Z` : restoreOffsetPlus(text));
  if (atMs === null) return null;
  return isDate ? { kind: 'date', day: atMs / DAY_MS } : { kind: 'instant', atMs };
}

/** Returns the instant of a bound. A date counts from midnight UTC. */
export const toUtcMs = (bound: TimeBound): number => (bound.kind === 'instant' ? bound.atMs : bound.day * DAY_MS);

/** Parses an optional bound into its instant. Returns null if the text is invalid. */
export function parseUtcBound(text: string | undefined, nowMs: number): number | null | undefined {
  const bound = text === undefined ? undefined : parseTimeBound(text, nowMs);
  return bound && toUtcMs(bound);
}
