import { getDisplayZone } from '../components/time-zone.ts';
import type { FailureFilter } from '../route.ts';

/** The preset time ranges of the failures page. */
export const TIME_RANGE_PRESETS: readonly (readonly [since: string, words: string])[] = [
  ['', 'All'],
  ['week', '7 days'],
  ['yesterday', 'Since yesterday'],
  ['hour', 'Last hour'],
];

const HOUR_MS = 3_600_000;
/** Relative ranges are rounded to this step, so that the API query does not change on every render. */
const ROUNDING_MS = 60_000;

/**
 * Returns the start of a time range, or an empty string if it is unbounded. "Yesterday" is computed in the display time
 * zone.
 */
export function resolveRangeStart({ since, from }: Pick<FailureFilter, 'since' | 'from'>, nowMs: number): string {
  if (since === 'hour') return toRoundedIso(nowMs - HOUR_MS);
  if (since === 'week') return toRoundedIso(nowMs - 7 * 24 * HOUR_MS);
  if (since !== 'yesterday') return from;
  const day = new Date(nowMs);
  if (getDisplayZone() === 'utc')
    return toRoundedIso(Date.UTC(day.getUTCFullYear(), day.getUTCMonth(), day.getUTCDate() - 1));
  return toRoundedIso(new Date(day.getFullYear(), day.getMonth(), day.getDate() - 1).getTime());
}

const toRoundedIso = (ms: number): string => new Date(Math.floor(ms / ROUNDING_MS) * ROUNDING_MS).toISOString();
