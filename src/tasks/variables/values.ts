/**
 * The values of variables. A value consists of digits, letters, `-` and `:`, so it needs no escaping in a URL, a header,
 * a form or JSON. That is why `time` is in UTC: the `+` of an offset would become a space in a query.
 */

import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../lib/base/time-units.ts';
import type { Zone } from '../../schedule/zones/time-zone.ts';
import type { RunTimes } from '../execution.ts';
import type { Offset, Variable } from './references.ts';

type ZoneOffsets = Pick<Zone, 'offsetSecAt' | 'offsetPeriods'>;

/** All that the values depend on. Neither the attempt nor the node is among it. */
export interface RunFacts extends RunTimes {
  readonly id: string;
  readonly nominalMs: number;
  readonly zone: ZoneOffsets;
}

interface ZonedTime {
  readonly atMs: number;
  /** The local date and time, as if they were in UTC. */
  readonly localMs: number;
}

export function evaluateVariable({ name, offset, isPrevious }: Variable, facts: RunFacts): string {
  const scheduled = findScheduledTime(isPrevious ? (facts.previous ?? facts) : facts, facts.zone);
  const { atMs, localMs } = addOffset(scheduled, offset, facts.zone);
  const local = new Date(localMs).toISOString();
  switch (name) {
    case 'date':
      return local.slice(0, 10);
    case 'year':
      return local.slice(0, 4);
    case 'month':
      return local.slice(5, 7);
    case 'day':
      return local.slice(8, 10);
    case 'hour':
      return local.slice(11, 13);
    case 'minute':
      return local.slice(14, 16);
    case 'time':
      return new Date(atMs).toISOString().replace('.000', '');
    case 'unix':
      return String(Math.floor(atMs / 1_000));
    case 'unix_ms':
      return String(atMs);
    case 'id':
      return facts.id;
  }
}

/** The local time is the one that the schedule names, even if the clock skips it. */
function findScheduledTime(
  { nominalMs, gapDelayMs = 0 }: Pick<RunFacts, 'nominalMs' | 'gapDelayMs'>,
  zone: ZoneOffsets,
): ZonedTime {
  return { atMs: nominalMs, localMs: fromInstant(nominalMs, zone).localMs - gapDelayMs };
}

/** Minutes and hours are elapsed time. Days and months keep the local time of day. */
function addOffset(from: ZonedTime, offset: Offset | null, zone: ZoneOffsets): ZonedTime {
  if (offset === null || offset.amount === 0) return from;
  switch (offset.unit) {
    case 'm':
      return fromInstant(from.atMs + offset.amount * MINUTE_MS, zone);
    case 'h':
      return fromInstant(from.atMs + offset.amount * HOUR_MS, zone);
    case 'd':
      return fromLocalTime(from.localMs + offset.amount * DAY_MS, zone);
    case 'mo':
      return fromLocalTime(addMonths(from.localMs, offset.amount), zone);
  }
}

/** A day that the month does not have becomes its last day. */
function addMonths(localMs: number, months: number): number {
  const date = new Date(localMs);
  const day = date.getUTCDate();
  // Day 0 is the last day of the month before.
  date.setUTCMonth(date.getUTCMonth() + months + 1, 0);
  return date.setUTCDate(Math.min(day, date.getUTCDate()));
}

const utcOffsetMsAt = (atMs: number, zone: ZoneOffsets): number => zone.offsetSecAt(Math.floor(atMs / 1_000)) * 1_000;

const fromInstant = (atMs: number, zone: ZoneOffsets): ZonedTime => ({
  atMs,
  localMs: atMs + utcOffsetMsAt(atMs, zone),
});

/**
 * A repeated local time means its first occurrence, and a skipped one the end of the gap, as in a schedule.
 * The local fields stay as they are, so that a gap at midnight cannot change the date.
 */
function fromLocalTime(localMs: number, zone: ZoneOffsets): ZonedTime {
  const withEarlierOffsetMs = localMs - utcOffsetMsAt(localMs - DAY_MS, zone);
  const withLaterOffsetMs = localMs - utcOffsetMsAt(localMs + DAY_MS, zone);
  const exactMs = [withEarlierOffsetMs, withLaterOffsetMs].find((atMs) => fromInstant(atMs, zone).localMs === localMs);
  if (exactMs !== undefined) return { atMs: exactMs, localMs };
  const [, afterGap] = zone.offsetPeriods(
    Math.floor(withLaterOffsetMs / 1_000),
    Math.ceil(withEarlierOffsetMs / 1_000),
  );
  return { atMs: afterGap === undefined ? withEarlierOffsetMs : afterGap.startSec * 1_000, localMs };
}
