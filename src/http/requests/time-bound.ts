import { parseInstant } from '../../schedule/instant.ts';
import { normalizeYamlTimestamp } from '../../schedule/instant-formats.ts';
import { parseDuration } from '../../text/duration.ts';

/** The start or end of a time range in the past. A date becomes an instant only once its time zone is known. */
export type TimeBound =
  | { readonly kind: 'instant'; readonly atMs: number }
  | { readonly kind: 'date'; readonly day: number };

export const TIME_BOUND_CHARS_MAX = 40;
export const INVALID_TIME_BOUND_MESSAGE =
  'must be a duration such as 30d or 2h, a date such as 2027-03-14, or a timestamp such as 2027-03-14T07:00:00Z';

const DAY_MS = 86_400_000;
const DATE = /^\d{4}-\d{2}-\d{2}$/;
const TIMESTAMP = /^\d{4}-\d{2}-\d{2}T\d{2}:\d{2}(:\d{2}(\.\d{1,9})?)?(Z|[+-]\d{2}:\d{2})$/i;

/** Parses a duration before `nowMs`, a date or a timestamp. Returns null if the text is none of these. */
export function parseTimeBound(text: string, nowMs: number): TimeBound | null {
  const agoMs = parseDuration(text);
  if (agoMs !== null) return { kind: 'instant', atMs: Math.max(0, nowMs - agoMs) };
  const isDate = DATE.test(text);
  // In a query string, the unencoded `+` of a UTC offset decodes to a space.
  const written = isDate ? `${text}T00:00:00Z` : text.replace(/ (?=\d{2}:\d{2}$)/, '+');
  const timestamp = normalizeYamlTimestamp(written) ?? written;
  const parsed = TIMESTAMP.test(timestamp) ? parseInstant([{ text: timestamp, start: 0 }], 'UTC') : null;
  if (parsed?.ok !== true) return null;
  return isDate ? { kind: 'date', day: parsed.value / DAY_MS } : { kind: 'instant', atMs: parsed.value };
}

/** Returns the instant of a bound. A date counts from midnight UTC. */
export const toUtcMs = (bound: TimeBound): number => (bound.kind === 'instant' ? bound.atMs : bound.day * DAY_MS);
