import { DAY_MS } from '../lib/base/time-units.ts';
import type { IntervalSchedule, Schedule, ScheduleParseContext } from './types.ts';
import { findZone, UTC_ZONE } from './zones/time-zone.ts';

/**
 * Anchors an interval without `starts_at` so that it keeps the fires of a previous one of the same length. An interval
 * therefore keeps its phase when `starts_at` is removed.
 */
export function keepIntervalPhase(schedule: Schedule, { previous, within, nowMs }: ScheduleParseContext): Schedule {
  if (schedule.kind !== 'every' || previous?.kind !== 'every' || schedule.everyMs !== previous.everyMs) return schedule;
  if (within?.startsAtMs !== undefined) return schedule;
  const removedStartMs = previous.within?.startsAtMs;
  const anchorMs = removedStartMs === undefined ? previous.anchorMs : findAnchorMs(schedule, removedStartMs, nowMs);
  return { ...schedule, anchorMs };
}

/**
 * Returns the latest instant up to `nowMs` that is one or more whole periods before `fireMs`. An interval of days takes
 * its local time from the anchor, so the periods are counted in local time, and a time that the clock skips is omitted.
 */
function findAnchorMs({ everyMs, timezone = 'UTC' }: IntervalSchedule, fireMs: number, nowMs: number): number {
  const zone = findZone(timezone) ?? UTC_ZONE;
  const offsetMsAt = (atMs: number): number => zone.offsetSecAt(Math.floor(atMs / 1_000)) * 1_000;
  for (let periods = Math.max(1, Math.floor((fireMs - nowMs) / everyMs)); ; periods += 1) {
    const localMs = fireMs + offsetMsAt(fireMs) - periods * everyMs;
    const candidates = [localMs - offsetMsAt(localMs - DAY_MS), localMs - offsetMsAt(localMs + DAY_MS)];
    const anchorMs = candidates.find((atMs) => atMs + offsetMsAt(atMs) === localMs);
    if (anchorMs !== undefined && anchorMs <= nowMs) return anchorMs;
  }
}
