import { type Clock, systemClock } from '../clock.ts';
import { parseDuration } from '../duration.ts';
import { parseRfc3339 } from '../http/requests/task-draft.ts';
import { CLOCK_MS_MAX, CLOCK_MS_MIN } from '../node/limits.ts';
import type { MovableClock } from './types.ts';

/** The part of a node that its clock uses. */
export interface Moved {
  /**
   * Resolves when everything that is due now was sent and answered. Returns when something is due next, or null if that
   * is after `untilMs`.
   */
  waitUntilIdle(untilMs: number): Promise<number | null>;
}

interface Inside {
  readonly clock: Clock;
  readonly nodes: Set<Moved>;
}

const INSIDE = new WeakMap<MovableClock, Inside>();

/** Returns undefined for an object that `movableClock` has not made. */
export const insideOf = (clock: MovableClock): Inside | undefined => INSIDE.get(clock);

const RANGE = `from ${new Date(CLOCK_MS_MIN).toISOString()} to ${new Date(CLOCK_MS_MAX).toISOString()}`;

export function createMovableClock(start: string | Date = new Date()): MovableClock {
  const startMs = instantOf(start);
  if (startMs === null || startMs < CLOCK_MS_MIN || startMs > CLOCK_MS_MAX)
    throw new TypeError(`a clock can begin at any instant ${RANGE}, such as '2027-01-01T00:00:00Z'`);
  let nowMs = startMs;
  const moveTo = (ms: number): void => {
    nowMs = Math.max(nowMs, ms);
  };
  const clock: Clock = {
    ...systemClock,
    nowMs: () => nowMs,
    // Leases and rates go on in real time, and are moved as well.
    monotonicMs: () => systemClock.monotonicMs() + nowMs - startMs,
  };
  const nodes = new Set<Moved>();
  let moving: Promise<void> = Promise.resolve();

  async function advanceTo(untilMs: number): Promise<void> {
    for (;;) {
      const next = await Promise.all([...nodes].map((node) => node.waitUntilIdle(untilMs)));
      const nextAtMs = Math.min(untilMs, ...next.filter((ms) => ms !== null));
      if (nextAtMs <= nowMs) return;
      moveTo(nextAtMs);
    }
  }

  const movable: MovableClock = {
    now: () => new Date(nowMs),
    advance(by) {
      // One after the other, so that two calls of an hour each are two hours.
      const moved = moving.then(() => advanceTo(targetOf(by, nowMs)));
      moving = moved.catch(() => {});
      return moved;
    },
  };
  INSIDE.set(movable, { clock, nodes });
  return movable;
}

function targetOf(by: string | Date, nowMs: number): number {
  const durationMs = typeof by === 'string' ? parseDuration(by) : null;
  const untilMs = durationMs === null ? instantOf(by) : nowMs + durationMs;
  if (untilMs === null)
    throw new TypeError(
      `a clock is moved by a duration such as '90s', '5m' or '36h', or to an instant; not by '${by}'`,
    );
  if (untilMs < nowMs)
    throw new RangeError(`this clock only moves forward, and it is ${new Date(nowMs).toISOString()}`);
  if (untilMs > CLOCK_MS_MAX) throw new RangeError(`a clock can show any instant ${RANGE}`);
  return untilMs;
}

function instantOf(instant: string | Date): number | null {
  const ms = typeof instant === 'string' ? parseRfc3339(instant) : instant.getTime();
  return ms === null || Number.isNaN(ms) ? null : ms;
}
