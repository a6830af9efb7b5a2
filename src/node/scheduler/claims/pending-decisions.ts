import { formatPositionKey, type QueuedRef } from '../queues/queue-key.ts';

/** The runs with a proposed decision that is not applied yet. A run has at most one, and is refreshed afterwards. */
export class PendingDecisions {
  readonly #runs = new Set<string>();

  get size(): number {
    return this.#runs.size;
  }

  has(run: QueuedRef): boolean {
    return this.#runs.has(formatPositionKey(run));
  }

  add(run: QueuedRef): void {
    this.#runs.add(formatPositionKey(run));
  }

  delete(run: QueuedRef): void {
    this.#runs.delete(formatPositionKey(run));
  }

  clear(): void {
    this.#runs.clear();
  }
}
