import type { Clock } from '../../src/lib/base/clock.ts';

/** A fake clock that advances only when the test advances it. Timers fire in order, each at its own time. */
export interface SteppedClock extends Clock {
  pass(ms: number): void;
  /** Simulates a stalled process: time advances, but timers fire late, during the next `pass`. */
  stall(ms: number): void;
  /** Steps only the wall clock, as when an operator sets the time. */
  jump(ms: number): void;
  readonly timers: number;
}

export function createSteppedClock(fromMs: number): SteppedClock {
  let monotonicMs = 0;
  let offsetMs = fromMs;
  const timers = new Set<{ readonly atMs: number; readonly run: () => void }>();
  const next = (deadlineMs: number) =>
    [...timers].filter(({ atMs }) => atMs <= deadlineMs).sort((a, b) => a.atMs - b.atMs)[0] ?? null;
  return {
    nowMs: () => offsetMs + monotonicMs,
    monotonicMs: () => monotonicMs,
    setTimer(delayMs, run) {
      const timer = { atMs: monotonicMs + delayMs, run };
      timers.add(timer);
      return { cancel: () => void timers.delete(timer) };
    },
    nextTurn: (run) => void setImmediate(run),
    pass(ms) {
      const untilMs = monotonicMs + ms;
      for (let timer = next(untilMs); timer !== null; timer = next(untilMs)) {
        timers.delete(timer);
        monotonicMs = Math.max(monotonicMs, timer.atMs);
        timer.run();
      }
      monotonicMs = untilMs;
    },
    stall(ms) {
      monotonicMs += ms;
    },
    jump(ms) {
      offsetMs += ms;
    },
    get timers() {
      return timers.size;
    },
  };
}
