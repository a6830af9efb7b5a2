import type { Clock } from '../../lib/base/clock.ts';
import { JOB_REPORT_GRACE_MS } from '../../tasks/limits.ts';
import { STALL_LEASE_SHARE_MIN, STALL_MS_MIN } from './limits.ts';

/** Detects when this process has not run, for example because it was frozen, and so could read no heartbeats (I16). */
export class StallDetector {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  #observedAtMs = Number.POSITIVE_INFINITY;
  /** The stalls whose grace may not have ended, oldest first. */
  #stalls: readonly { readonly endedAtMs: number; readonly lengthMs: number }[] = [];

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /** Called in each turn. Even an idle node has several a second. */
  observe(): void {
    const nowMs = this.#clock.monotonicMs();
    const lengthMs = nowMs - this.#observedAtMs;
    this.#observedAtMs = nowMs;
    if (lengthMs < STALL_MS_MIN) return;
    const recent = this.#stalls.filter(({ endedAtMs }) => nowMs - endedAtMs < JOB_REPORT_GRACE_MS);
    this.#stalls = [...recent, { endedAtMs: nowMs, lengthMs }];
  }

  /** The time since the last stall that was long enough to endanger a lease of this length. Infinity if there is none. */
  msSinceStall(leaseMs: number): number {
    // After a stall, overdue timers run before the next turn.
    this.observe();
    const stall = this.#stalls.findLast(({ lengthMs }) => lengthMs >= STALL_LEASE_SHARE_MIN * leaseMs);
    return stall === undefined ? Number.POSITIVE_INFINITY : Math.floor(this.#observedAtMs - stall.endedAtMs);
  }
}
