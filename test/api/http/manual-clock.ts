import type { Clock } from '../../../src/lib/base/clock.ts';
import { systemClock } from '../../../src/lib/base/clock.ts';

export interface ManualClock extends Clock {
  advance(ms: number): void;
}

/**
 * A clock whose wall time advances only when the test moves it. Timers and durations are real, because the tests use
 * real sockets.
 */
export function createManualClock(from = '2027-01-01T00:00:00.000Z'): ManualClock {
  let nowMs = Date.parse(from);
  return {
    ...systemClock,
    nowMs: () => nowMs,
    advance(ms) {
      nowMs += ms;
    },
  };
}
