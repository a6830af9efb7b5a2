import type { Clock } from '../../../lib/base/clock.ts';

interface Computation<T> {
  readonly result: Promise<T>;
  readonly controller: AbortController;
  /** The number of callers that have not aborted. */
  callers: number;
  untilMs: number;
}

/**
 * Shares one computation among concurrent callers, and keeps its result for a time that depends on the result and on
 * how long it took. The computation is aborted only when all of its callers have aborted.
 */
export class ResultCache<T> {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #compute: (signal: AbortSignal) => Promise<T>;
  readonly #ttlMsOf: (result: T, durationMs: number) => number;
  #latest: Computation<T> | null = null;

  constructor(
    clock: Pick<Clock, 'monotonicMs'>,
    compute: (signal: AbortSignal) => Promise<T>,
    ttlMsOf: (result: T, durationMs: number) => number,
  ) {
    this.#clock = clock;
    this.#compute = compute;
    this.#ttlMsOf = ttlMsOf;
  }

  async read(signal?: AbortSignal): Promise<T> {
    signal?.throwIfAborted();
    const latest = this.#latest;
    const computation = latest !== null && this.#clock.monotonicMs() < latest.untilMs ? latest : this.#start();
    const leave = (): void => {
      computation.callers -= 1;
      if (computation.callers > 0) return;
      this.#discard(computation);
      computation.controller.abort();
    };
    computation.callers += 1;
    signal?.addEventListener('abort', leave);
    try {
      return await computation.result;
    } finally {
      signal?.removeEventListener('abort', leave);
    }
  }

  #start(): Computation<T> {
    const controller = new AbortController();
    const startedAtMs = this.#clock.monotonicMs();
    const result = this.#compute(controller.signal);
    const computation = { result, controller, callers: 0, untilMs: Number.POSITIVE_INFINITY };
    this.#latest = computation;
    result.then(
      (value) => {
        const endedAtMs = this.#clock.monotonicMs();
        computation.untilMs = endedAtMs + this.#ttlMsOf(value, endedAtMs - startedAtMs);
      },
      () => this.#discard(computation),
    );
    return computation;
  }

  #discard(computation: Computation<T>): void {
    if (this.#latest === computation) this.#latest = null;
  }
}
