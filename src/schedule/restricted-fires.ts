import { findDaysOffEndMs, nextDayOffMs } from './calendars/days-off.ts';
import { hashToIndex } from './cron/hash-slot.ts';
import { searchLastFireMs } from './last-fire.ts';
import type { ScheduleRestrictions } from './types.ts';

type NextMs = (afterMs: number) => number | null;

/**
 * Returns the first fire after `afterMs` of a schedule with restrictions. `nextMs` returns the unrestricted times of
 * its expression or interval.
 */
export function nextRestrictedFireMs(within: ScheduleRestrictions, afterMs: number, nextMs: NextMs): number | null {
  if (within.jitter === undefined) return nextAllowedMs(within, afterMs, nextMs);
  // Jitter never delays a fire beyond the next one. So among the times that have already passed, only
  // the last one can still be due.
  const passedMs = removeJitterMs(within, afterMs, nextMs);
  const passedFireMs = passedMs === null ? null : addJitterMs(within, passedMs, nextMs);
  if (passedFireMs !== null && passedFireMs > afterMs) return passedFireMs;
  const atMs = nextAllowedMs(within, afterMs, nextMs);
  return atMs === null ? null : addJitterMs(within, atMs, nextMs);
}

/**
 * Returns the last fire up to `throughMs`. `knownFireMs` is any fire at or before it. Jitter is only added to the
 * result of the search.
 */
export function latestRestrictedFireMs(
  within: ScheduleRestrictions,
  knownFireMs: number,
  throughMs: number,
  nextMs: NextMs,
): number {
  const nextAllowed = (fromMs: number, untilMs: number) => nextAllowedMs(within, fromMs, nextMs, untilMs);
  const knownMs = removeJitterMs(within, knownFireMs, nextMs) ?? knownFireMs;
  const lastMs = searchLastFireMs(knownMs, throughMs, nextAllowed);
  const fireMs = addJitterMs(within, lastMs, nextMs);
  if (fireMs <= throughMs) return Math.max(knownFireMs, fireMs);
  // Jitter moves the last fire beyond `throughMs`, so the result is the previous fire.
  return lastMs <= knownMs
    ? knownFireMs
    : Math.max(knownFireMs, addJitterMs(within, searchLastFireMs(knownMs, lastMs - 1, nextAllowed), nextMs));
}

/** Returns the latest planned time that could have produced a fire at `fireMs`, or null if there is none. */
export function removeJitterMs(within: ScheduleRestrictions, fireMs: number, nextMs: NextMs): number | null {
  const nextAllowed = (fromMs: number, untilMs: number) => nextAllowedMs(within, fromMs, nextMs, untilMs);
  const firstMs = nextAllowed(fireMs - (within.jitter?.ms ?? 0) - 1, fireMs);
  if (firstMs === null || nextAllowed(firstMs, fireMs) === null) return firstMs;
  return searchLastFireMs(firstMs, fireMs, nextAllowed);
}

/** The jitter fraction is derived from a 32-bit hash. */
const JITTER_RESOLUTION = 2 ** 32;

/**
 * Adds the jitter: whole seconds, and always short enough to fire before the next planned time, the schedule's end and
 * the next day off. A task uses the same fraction of the maximum delay at every fire, so its runs are as far apart as
 * they would be without jitter.
 */
export function addJitterMs(within: ScheduleRestrictions, atMs: number, nextMs: NextMs): number {
  if (within.jitter === undefined) return atMs;
  const seconds = computeMaxJitterMs(within, atMs, nextMs) / 1_000;
  const fraction = hashToIndex(within.jitter.seed, 'jitter', JITTER_RESOLUTION) / JITTER_RESOLUTION;
  return atMs + Math.floor(fraction * (seconds + 1)) * 1_000;
}

export function computeMaxJitterMs(within: ScheduleRestrictions, atMs: number, nextMs: NextMs): number {
  const { jitter, endsAtMs = Infinity } = within;
  const beforeMs = Math.min(
    nextAllowedMs(within, atMs, nextMs, atMs + (jitter?.ms ?? 0)) ?? Infinity,
    endsAtMs + 1,
    nextDayOffMs(within, atMs) ?? Infinity,
  );
  return Math.max(0, Math.floor(Math.min(jitter?.ms ?? 0, beforeMs - atMs - 1) / 1_000)) * 1_000;
}

/**
 * Returns the first time after `afterMs` that the restrictions allow, or null if there is none up to `throughMs`. The
 * bound keeps the search from scanning all later days off.
 */
function nextAllowedMs(
  within: ScheduleRestrictions,
  afterMs: number,
  nextMs: NextMs,
  throughMs = Infinity,
): number | null {
  const { startsAtMs, endsAtMs = Infinity } = within;
  const lastMs = Math.min(endsAtMs, throughMs);
  let fromMs = startsAtMs === undefined ? afterMs : Math.max(afterMs, startsAtMs - 1);
  for (;;) {
    const atMs = nextMs(fromMs);
    if (atMs === null || atMs > lastMs) return null;
    const untilMs = findDaysOffEndMs(within, atMs);
    if (untilMs === null) return atMs;
    // If an hour repeats at midnight, the clock returns to the excepted day for a moment. The fires in
    // that time are skipped one by one.
    fromMs = Math.max(atMs, untilMs - 1);
  }
}
