import type { EventEmitter } from 'node:events';
import { AWAITED_JOBS_MAX } from '../limits.ts';

/** Limits the requests that wait for a task or a run, and ends their waits at shutdown. */
export class WaitingRequests {
  readonly #max: number;
  readonly #isShareUsed: () => boolean;
  readonly #waiting = new Set<AbortController>();
  #jobCount = 0;
  #isShuttingDown = false;

  constructor(max: number, isShareUsed = () => false) {
    this.#max = max;
    this.#isShareUsed = isShareUsed;
  }

  get size(): number {
    return this.#waiting.size;
  }

  /**
   * Runs `wait` with a signal that aborts when the connection closes or the server shuts down. Resolves to false, without
   * running it, if too many requests or jobs are waiting.
   */
  async run(
    connection: EventEmitter & { readonly destroyed: boolean },
    wait: (signal: AbortSignal) => Promise<void>,
    jobCount = 0,
  ): Promise<boolean> {
    if (this.#isShuttingDown || connection.destroyed) return true;
    if (this.#waiting.size >= this.#max || this.#jobCount + jobCount > AWAITED_JOBS_MAX || this.#isShareUsed())
      return false;
    const controller = new AbortController();
    const abort = (): void => controller.abort();
    this.#waiting.add(controller);
    this.#jobCount += jobCount;
    connection.once('close', abort);
    try {
      await wait(controller.signal);
      return true;
    } finally {
      connection.off('close', abort);
      this.#waiting.delete(controller);
      this.#jobCount -= jobCount;
    }
  }

  endAll(): void {
    this.#isShuttingDown = true;
    for (const controller of this.#waiting) controller.abort();
  }
}
