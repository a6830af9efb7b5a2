import type { TaskId } from '../../tasks/task.ts';
import type { FeedEvent } from './feed-event.ts';

/**
 * Buffers the claim events of preclaimed runs for one subscriber, and releases each at its due time. If a claim is
 * withdrawn before then, the subscriber never sees it.
 */
export class PreclaimEventBuffer {
  readonly #claims = new Map<string, FeedEvent>();

  get isEmpty(): boolean {
    return this.#claims.size === 0;
  }

  /** Processes the subscriber's next event, and returns the events to publish now. */
  handleEvent(event: FeedEvent, nowMs: number): readonly FeedEvent[] {
    const { visibleAtMs, taskId, runs, kind } = event;
    if (visibleAtMs !== null && visibleAtMs > nowMs) {
      for (const run of runs) this.#claims.set(keyOf(taskId, run), event);
      return [];
    }
    if (this.isEmpty) return [event];
    const pendingClaims =
      kind === 'TaskCancelled' ? this.#takeAll(taskId) : runs.flatMap((run) => this.#take(taskId, run));
    if (pendingClaims.length === 0 || kind === 'TaskCancelled') return [event];
    const isWithdrawn = kind === 'AttemptWithheld' || kind === 'AttemptLost' || kind === 'ExecutionsWithdrawn';
    // If this node's clock is behind, a run can end before it is due here. Its claim is then published first.
    return isWithdrawn ? [] : [...pendingClaims, event];
  }

  /** Removes and returns the claim events of runs that are now due. */
  takeDue(nowMs: number): readonly FeedEvent[] {
    if (this.isEmpty) return [];
    const due = [...this.#claims].filter(([, { visibleAtMs }]) => (visibleAtMs ?? 0) <= nowMs);
    for (const [key] of due) this.#claims.delete(key);
    return due.map(([, event]) => event);
  }

  #take(taskId: TaskId | null, run: number): readonly FeedEvent[] {
    const key = keyOf(taskId, run);
    const claim = this.#claims.get(key);
    this.#claims.delete(key);
    return claim === undefined ? [] : [claim];
  }

  #takeAll(taskId: TaskId | null): readonly FeedEvent[] {
    return [...this.#claims.values()]
      .filter((claim) => claim.taskId === taskId)
      .flatMap(({ runs }) => runs.flatMap((run) => this.#take(taskId, run)));
  }
}

const keyOf = (taskId: TaskId | null, run: number): string => `${taskId}/${run}`;
