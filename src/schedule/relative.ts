import { ok } from '../lib/base/result.ts';
import type { ScheduleToken } from './cron/cron-expression.ts';
import { localToInstantSec } from './cron/cron-fires.ts';
import { isWrittenInDays } from './day-interval.ts';
import { quoteInput, refuseSchedule, type ScheduleParseResult } from './errors.ts';
import { parseDurationWords } from './interval.ts';
import { FIRE_TIME_MAX_MS } from './limits.ts';
import type { OnceSchedule, ScheduleParseContext } from './types.ts';
import { findZone } from './zones/time-zone.ts';

/** Whether the schedule is relative to the time of the request: `now`, `in 5 minutes`, `in 3 days`. */

export const isRelativeSchedule = (words: readonly ScheduleToken[]): boolean => {
  const [first, ...more] = words.map(({ text }) => text.toLowerCase());
  return first === 'in' || (first === 'now' && more.length === 0);
};

/**
 * Parses a relative schedule. The text is stored with the instant, so that a retry of the same request can be
 * recognized.
 */
export function parseRelativeSchedule(
  words: readonly ScheduleToken[],
  end: number,
  context: ScheduleParseContext,
): ScheduleParseResult<OnceSchedule> {
  const { relativeToMs: fromMs, timezone } = context;
  const text = words.map((word) => word.text.toLowerCase()).join(' ');
  if (fromMs === undefined) {
    const message = `${quoteInput(text)} is relative to the time at which a task is submitted, but this schedule is parsed again later: use a timestamp, such as 2027-03-14T07:00:00Z.`;
    return refuseSchedule('schedule_instant', words[0]?.start ?? 0, message);
  }
  const inMs = text === 'now' ? ok(0) : parseDurationWords(words.slice(1), end);
  if (!inMs.ok) return inMs;
  if (fromMs + inMs.value > FIRE_TIME_MAX_MS)
    return refuseSchedule('schedule_instant', words[1]?.start ?? 0, `${quoteInput(text)} is after the year 9999.`);
  const atMs = isWrittenInDays(words.slice(1), inMs.value)
    ? addLocalDays(fromMs, inMs.value, timezone)
    : fromMs + inMs.value;
  return ok({ kind: 'once', format: new Date(atMs).toISOString(), atMs, asked: text });
}

/** Adds whole days while keeping the local time of day across DST changes. */
function addLocalDays(fromMs: number, inMs: number, timezone: string): number {
  const zone = findZone(timezone);
  const fromSec = Math.floor(fromMs / 1_000);
  if (zone === null) return fromMs + inMs;
  const localSec = fromSec + zone.offsetSecAt(fromSec) + inMs / 1_000;
  return localToInstantSec(zone, localSec) * 1_000 + (fromMs % 1_000);
}
