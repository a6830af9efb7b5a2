import { type Clock, waitForNextTurn } from '../../../../lib/base/clock.ts';

/** A callback needs several turns of the event loop, so a check that took longer is followed by a pause this long. */
const PAUSE_MS = 10;

/** Checks large bodies one at a time, with other work in between. Parsing 1 MiB of JSON takes 20 to 60 ms. */
export class CheckQueue {
  readonly #clock: Clock;
  readonly #lastByOrigin = new Map<string, Promise<unknown>>();
  #last: Promise<void> = Promise.resolve();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Only the first check of each origin is queued, so origins take turns. */
  async run<T>(origin: string, check: () => Promise<T>): Promise<T> {
    const enqueue = (): Promise<T> => this.#enqueue(check);
    const result = this.#lastByOrigin.get(origin)?.then(enqueue, enqueue) ?? enqueue();
    this.#lastByOrigin.set(origin, result);
    try {
      return await result;
    } finally {
      if (this.#lastByOrigin.get(origin) === result) this.#lastByOrigin.delete(origin);
    }
  }

  async #enqueue<T>(check: () => Promise<T>): Promise<T> {
    const previous = this.#last;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#last = promise;
    await previous;
    await waitForNextTurn(this.#clock);
    const startedMs = this.#clock.monotonicMs();
    try {
      return await check();
    } finally {
      if (this.#clock.monotonicMs() - startedMs > PAUSE_MS) this.#clock.setTimer(PAUSE_MS, resolve);
      else resolve();
    }
  }
}
