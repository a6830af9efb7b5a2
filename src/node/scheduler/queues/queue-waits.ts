import { type WaitCause, type WaitSegment, WaitTimeline } from './wait-timeline.ts';

/**
 * The blocked periods of one queue. While a named limit blocks the queue, the cause is read from the limit's timeline,
 * because it can alternate between concurrency and rate without the queue being woken.
 */
export class QueueWaits {
  readonly #own = new WaitTimeline();
  #limit: { readonly timeline: WaitTimeline; readonly sinceMs: number } | null = null;

  block(cause: WaitCause, nowMs: number): void {
    this.#own.set(cause, nowMs);
  }

  blockByLimit(timeline: WaitTimeline, nowMs: number): void {
    this.#limit = { timeline, sinceMs: nowMs };
  }

  /** Ends the current period, and drops the periods that precede every run of the queue. */
  unblock(nowMs: number, oldestDueAtMs: number): void {
    this.#own.dropBefore(oldestDueAtMs);
    this.#own.set(null, nowMs);
    if (this.#limit !== null) this.#own.append(this.#limit.timeline.since(this.#limit.sinceMs, nowMs));
    this.#limit = null;
  }

  since(fromMs: number, nowMs: number): readonly WaitSegment[] {
    const own = this.#own.since(fromMs, nowMs);
    if (this.#limit === null) return own;
    return [...own, ...this.#limit.timeline.since(Math.max(fromMs, this.#limit.sinceMs), nowMs)];
  }
}
