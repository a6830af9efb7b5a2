import type { Clock } from '../../../src/lib/base/clock.ts';

/** A manual clock that advances only on request, and can skip over hours in which nothing happens. */
export interface ManualClock extends Clock {
  /** Jumps the monotonic and wall clocks forward. Overdue timers then run once. */
  jump(ms: number): Promise<void>;
  /** Advances time, running each timer at its due time. */
  advance(ms: number): Promise<void>;
  /** Steps only the wall clock, as when an administrator sets it. */
  stepWallClock(byMs: number): void;
}

interface PendingTimer {
  readonly atMs: number;
  readonly run: () => void;
}

export function createManualClock(fromMs: number): ManualClock {
  let monotonicMs = 0;
  let wallMs = fromMs;
  const timers = new Set<PendingTimer>();
  const turns: (() => void)[] = [];

  /** Waits until no work is pending at the current time. */
  async function waitUntilIdle(): Promise<void> {
    for (let idleRounds = 0; idleRounds < 2; idleRounds += 1) {
      if (turns.length > 0) idleRounds = 0;
      for (const run of turns.splice(0)) run();
      await new Promise<void>((resolve) => setImmediate(resolve));
    }
  }

  async function runUntil(untilMs: number): Promise<void> {
    for (;;) {
      let first: PendingTimer | null = null;
      for (const timer of timers)
        if (timer.atMs <= untilMs && (first === null || timer.atMs < first.atMs)) first = timer;
      if (first === null) break;
      timers.delete(first);
      monotonicMs = Math.max(monotonicMs, first.atMs);
      first.run();
      await waitUntilIdle();
    }
    monotonicMs = Math.max(monotonicMs, untilMs);
  }

  return {
    nowMs: () => Math.floor(wallMs + monotonicMs),
    monotonicMs: () => monotonicMs,
    setTimer(delayMs, run) {
      const timer = { atMs: monotonicMs + delayMs, run };
      timers.add(timer);
      return { cancel: () => void timers.delete(timer) };
    },
    nextTurn: (run) => void turns.push(run),
    async jump(ms) {
      monotonicMs += ms;
      for (const timer of [...timers].filter(({ atMs }) => atMs <= monotonicMs)) {
        if (timers.delete(timer)) timer.run();
      }
      await waitUntilIdle();
    },
    async advance(ms) {
      await waitUntilIdle();
      await runUntil(monotonicMs + ms);
    },
    stepWallClock(byMs) {
      wallMs += byMs;
    },
  };
}
