import type { Clock } from '../../lib/base/clock.ts';
import type { AttemptRef } from '../../tasks/evolve/event.ts';
import { formatAttemptKey } from './in-flight-attempts.ts';

/**
 * The last heartbeat of each lease that is in the log. Not every heartbeat is logged, so the leader checks here before
 * it expires a lease. A new leader does not need them, because it extends the leases.
 */
export class HeartbeatTracker {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  readonly #heartbeats = new Map<string, { readonly atMs: number; readonly leaseMs: number }>();
  #sizeAfterSweep = 0;

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  record(attempt: AttemptRef, leaseMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    this.#heartbeats.set(formatAttemptKey(attempt), { atMs: nowMs, leaseMs });
    // Sweeping only when the map has doubled keeps the average cost of a heartbeat constant.
    if (this.#heartbeats.size <= 2 * this.#sizeAfterSweep) return;
    for (const [key, last] of this.#heartbeats) if (nowMs - last.atMs >= last.leaseMs) this.#heartbeats.delete(key);
    this.#sizeAfterSweep = this.#heartbeats.size;
  }

  /** The time since the last heartbeat. One that is older than its lease may be forgotten. */
  ageMsOf(attempt: AttemptRef): number | undefined {
    const last = this.#heartbeats.get(formatAttemptKey(attempt));
    return last === undefined ? undefined : Math.ceil(this.#clock.monotonicMs() - last.atMs);
  }
}
