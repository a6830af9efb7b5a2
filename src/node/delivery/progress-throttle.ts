import type { Clock, Timer } from '../../lib/base/clock.ts';
import type { AttemptReport } from '../rpc/messages.ts';
import { formatAttemptKey } from './in-flight-attempts.ts';

/**
 * Throttles progress reports. Only the latest report of each attempt is kept, and written after a delay, so a target
 * may report at any rate without filling the log (I10).
 */
export class ProgressThrottle {
  readonly #clock: Clock;
  readonly #deferred = new Map<string, { report: AttemptReport; readonly timer: Timer }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  defer(report: AttemptReport, delayMs: number, write: (latest: AttemptReport) => void): void {
    const key = formatAttemptKey(report);
    const existing = this.#deferred.get(key);
    if (existing !== undefined) {
      existing.report = report;
      return;
    }
    const timer = this.#clock.setTimer(delayMs, () => {
      const latest = this.#deferred.get(key)?.report;
      this.#deferred.delete(key);
      if (latest !== undefined) write(latest);
    });
    this.#deferred.set(key, { report, timer });
  }

  /** Drops the deferred reports, which is safe because they only contain progress. */
  stop(): void {
    for (const { timer } of this.#deferred.values()) timer.cancel();
    this.#deferred.clear();
  }
}
