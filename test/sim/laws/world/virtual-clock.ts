/**
 * The time of a world. It has two kinds of events: the node's timers, most of which only poll, and the events of the
 * targets. A skip may pass over the timers, which then fire late, but never over an event of a target.
 */
import assert from 'node:assert/strict';
import type { Clock, Timer } from '../../../../src/lib/base/clock.ts';
import { createEventQueue } from '../../../../src/sim/event-queue.ts';

/** More rounds at one instant mean that the node waits for a later time by polling. */
const ROUNDS_MAX = 20_000;

interface PendingTimer {
  readonly atMs: number;
  readonly run: () => void;
}

export class VirtualClock implements Clock {
  readonly #startMs: number;
  readonly #events = createEventQueue();
  readonly #timers = new Set<PendingTimer>();
  readonly #turns: (() => void)[] = [];

  constructor(startMs: number) {
    this.#startMs = startMs;
  }

  readonly nowMs = (): number => this.#startMs + this.#events.nowMs;
  readonly monotonicMs = (): number => this.#events.nowMs;
  readonly nextTurn = (run: () => void): void => void this.#turns.push(run);
  readonly setTimer = (delayMs: number, run: () => void): Timer => {
    const timer = { atMs: this.nowMs() + Math.max(1, Math.ceil(delayMs)), run };
    this.#timers.add(timer);
    return { cancel: () => void this.#timers.delete(timer) };
  };

  /** Schedules an event of a target. */
  after(delayMs: number, run: () => void): void {
    this.#events.after(delayMs, run);
  }

  get nextEventAtMs(): number {
    return this.#startMs + this.#events.nextMs;
  }

  /** Returns the time of the first timer after `fromMs`, or Infinity. */
  findNextTimerAtMs(fromMs = 0): number {
    let nextMs = Number.POSITIVE_INFINITY;
    for (const { atMs } of this.#timers) if (atMs > fromMs) nextMs = Math.min(nextMs, atMs);
    return nextMs;
  }

  /** Runs the events on the way, and then the timers that have become due. */
  async moveTo(atMs: number): Promise<void> {
    this.#events.after(Math.max(0, atMs - this.nowMs()), () => {});
    while (this.nextEventAtMs <= Math.max(atMs, this.nowMs())) this.#events.step();
    const due = [...this.#timers].filter((timer) => timer.atMs <= atMs).sort((one, other) => one.atMs - other.atMs);
    for (const timer of due) {
      if (this.#timers.delete(timer)) timer.run();
      // A late timer must take effect before the next one. Otherwise a worker whose poll has just ended counts as gone.
      if (timer.atMs < atMs) await this.drain();
    }
  }

  /** Runs the turns and promises that need no time to pass. */
  async drain(): Promise<void> {
    let rounds = 0;
    do {
      rounds += 1;
      assert.ok(rounds <= ROUNDS_MAX, `the node keeps taking turns at ${new Date(this.nowMs()).toISOString()}`);
      for (const run of this.#turns.splice(0)) run();
      await new Promise((resolve) => setImmediate(resolve));
    } while (this.#turns.length > 0);
  }
}
