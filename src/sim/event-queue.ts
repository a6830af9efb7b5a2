import { Heap } from '../lib/collections/heap.ts';

/**
 * The simulator's discrete event queue, ordered by virtual time. Events with the same time run in the order in which
 * they were scheduled.
 */
export interface EventQueue {
  readonly nowMs: number;
  /** The time of the next event, or Infinity if the queue is empty. */
  readonly nextMs: number;
  after(delayMs: number, run: () => void): void;
  /** Advances time to the next event and runs it. Returns false if the queue is empty. */
  step(): boolean;
}

interface ScheduledEvent {
  readonly atMs: number;
  readonly sequence: number;
  readonly run: () => void;
}

export function createEventQueue(): EventQueue {
  const heap = new Heap<ScheduledEvent>((a, b) => a.atMs - b.atMs || a.sequence - b.sequence);
  let nowMs = 0;
  let sequence = 0;

  return {
    get nowMs() {
      return nowMs;
    },
    get nextMs() {
      return heap.first?.atMs ?? Number.POSITIVE_INFINITY;
    },
    after(delayMs, run) {
      sequence += 1;
      heap.push({ atMs: nowMs + Math.max(0, delayMs), sequence, run });
    },
    step() {
      const next = heap.pop();
      if (next === undefined) return false;
      nowMs = next.atMs;
      next.run();
      return true;
    },
  };
}
