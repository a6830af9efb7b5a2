import type { Clock } from '../clock.ts';

/** Shares one computation among concurrent callers, and keeps its result for a time that depends on the result. */
export class ResultCache<T> {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #compute: () => Promise<T>;
  readonly #ttlMsOf: (result: T) => number;
  #latest: { untilMs: number; readonly result: Promise<T> } | null = null;

  constructor(clock: Pick<Clock, 'monotonicMs'>, compute: () => Promise<T>, ttlMsOf: (result: T) => number) {
    this.#clock = clock;
    this.#compute = compute;
    this.#ttlMsOf = ttlMsOf;
  }

  read(): Promise<T> {
    if (this.#latest !== null && this.#clock.monotonicMs() < this.#latest.untilMs) return this.#latest.result;
    const latest = { untilMs: Number.POSITIVE_INFINITY, result: this.#compute() };
    this.#latest = latest;
    latest.result.then(
      (result) => {
        latest.untilMs = this.#clock.monotonicMs() + this.#ttlMsOf(result);
      },
      () => {
        this.#latest = null;
      },
    );
    return latest.result;
  }
}
