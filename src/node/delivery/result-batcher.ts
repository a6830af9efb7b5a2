import type { Clock, Timer } from '../../lib/base/clock.ts';
import { RESULT_BATCH_WINDOW_MS } from './limits.ts';

/**
 * Batches results that arrive close together. Each alone would cost the leader a turn, a log entry and a flush, plus
 * messages to every node. An isolated result is reported immediately.
 */
export class ResultBatcher {
  readonly #clock: Clock;
  #waiting: (() => void)[] = [];
  #timer: Timer | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(report: () => void): void {
    this.#waiting.push(report);
    if (this.#timer === null) this.flush();
  }

  /** Reports the current batch now, and restarts the batching window. */
  flush(): void {
    const waiting = this.#waiting;
    if (waiting.length === 0) return;
    this.#waiting = [];
    this.#timer?.cancel();
    this.#timer = this.#clock.setTimer(RESULT_BATCH_WINDOW_MS, () => {
      this.#timer = null;
      this.flush();
    });
    for (const report of waiting) report();
  }
}
