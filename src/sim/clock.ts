import type { EventQueue } from './event-queue.ts';

/** The monotonic clock of one simulated node. It may drift fast or slow, but never runs backwards. */
export interface SimulatedClock {
  monotonicMs(): number;
  /** Converts a delay on this clock to the simulator's global time. */
  worldMs(delayMs: number): number;
  setRate(rate: number): void;
}

export function createSimulatedClock(queue: EventQueue): SimulatedClock {
  let rate = 1;
  let sinceMs = queue.nowMs;
  let countedMs = queue.nowMs;
  const monotonicMs = (): number => countedMs + (queue.nowMs - sinceMs) * rate;
  return {
    monotonicMs,
    worldMs: (delayMs) => delayMs / rate,
    setRate(next) {
      countedMs = monotonicMs();
      sinceMs = queue.nowMs;
      rate = next;
    },
  };
}
