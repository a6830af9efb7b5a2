import { parseRfc3339 } from '../api/http/requests/task-draft.ts';
import { type Clock, systemClock } from '../lib/base/clock.ts';
import { parseDuration } from '../lib/text/duration.ts';
import { PLAUSIBLE_CLOCK_MAX_MS, PLAUSIBLE_CLOCK_MIN_MS } from '../node/replication/limits.ts';
import type { MovableClock } from './types.ts';

/** The part of a node that a movable clock drives. */
export interface ClockDrivenNode {
  /**
   * Resolves when every callback that is due now has been sent and has completed. The result is the next due time, or
   * null if that is after `untilMs`.
   */
  waitUntilIdle(untilMs: number): Promise<number | null>;
}

interface MovableClockInternals {
  readonly clock: Clock;
  readonly nodes: Set<ClockDrivenNode>;
}

const INTERNALS = new WeakMap<MovableClock, MovableClockInternals>();

/** Returns the internals of a clock, or undefined if `movableClock` did not create the object. */
export const getClockInternals = (clock: MovableClock): MovableClockInternals | undefined => INTERNALS.get(clock);

const RANGE_DESCRIPTION = `from ${new Date(PLAUSIBLE_CLOCK_MIN_MS).toISOString()} to ${new Date(PLAUSIBLE_CLOCK_MAX_MS).toISOString()}`;

export function createMovableClock(start: string | Date = new Date()): MovableClock {
  const startMs = parseInstant(start);
  if (startMs === null || startMs < PLAUSIBLE_CLOCK_MIN_MS || startMs > PLAUSIBLE_CLOCK_MAX_MS)
    throw new TypeError(
      `the start time of a clock must be in the range ${RANGE_DESCRIPTION}, such as '2027-01-01T00:00:00Z'`,
    );
  let nowMs = startMs;
  const clock: Clock = {
    ...systemClock,
    nowMs: () => nowMs,
    // Leases and rate limits advance with real time, and also when the clock is moved.
    monotonicMs: () => systemClock.monotonicMs() + nowMs - startMs,
  };
  const nodes = new Set<ClockDrivenNode>();
  let pendingAdvance: Promise<void> = Promise.resolve();

  async function advanceTo(untilMs: number): Promise<void> {
    for (;;) {
      const next = await Promise.all([...nodes].map((node) => node.waitUntilIdle(untilMs)));
      if (nowMs >= untilMs) return;
      // The clock stays if work has just become due, because rate limits also advance with real time.
      nowMs = Math.max(nowMs, Math.min(untilMs, ...next.filter((ms) => ms !== null)));
    }
  }

  const movable: MovableClock = {
    now: () => new Date(nowMs),
    advance(by) {
      // Calls are serialized, so that two concurrent advances of one hour add up to two hours.
      const advanced = pendingAdvance.then(() => advanceTo(resolveTargetMs(by, nowMs)));
      pendingAdvance = advanced.catch(() => {});
      return advanced;
    },
  };
  INTERNALS.set(movable, { clock, nodes });
  return movable;
}

function resolveTargetMs(by: string | Date, nowMs: number): number {
  const durationMs = typeof by === 'string' ? parseDuration(by) : null;
  const untilMs = durationMs === null ? parseInstant(by) : nowMs + durationMs;
  if (untilMs === null)
    throw new TypeError(`advance takes a duration such as '90s', '1h30m' or '7d', or a timestamp; got '${by}'`);
  if (untilMs < nowMs)
    throw new RangeError(`this clock only moves forward, and its current time is ${new Date(nowMs).toISOString()}`);
  if (untilMs > PLAUSIBLE_CLOCK_MAX_MS)
    throw new RangeError(`the time of a clock must be in the range ${RANGE_DESCRIPTION}`);
  return untilMs;
}

function parseInstant(instant: string | Date): number | null {
  const ms = typeof instant === 'string' ? parseRfc3339(instant) : instant.getTime();
  return ms === null || Number.isNaN(ms) ? null : ms;
}
