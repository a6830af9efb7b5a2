import { setNewest } from '../../lib/collections/recent-map.ts';
import { CRON_TIMEOUT_MAX_MS, DEFAULT_ATTEMPT_TIMEOUT_MS } from '../../tasks/limits.ts';

/** A response that took this long suggests that the target has a queue. */
export const QUEUED_RESPONSE_MS = DEFAULT_ATTEMPT_TIMEOUT_MS / 2;
/** How long such a response shows that the queue is moving. */
const MOVING_QUEUE_TTL_MS = 60_000;
/** Requests that start this close together may reach the target in any order. */
const SAME_START_MS = 1_000;
/**
 * A frequent task that waits for a slot loses runs. So requests give their slots back if a target responds to this many
 * such tasks within MOVING_QUEUE_TTL_MS, which takes more than a few workers.
 */
const AMPLE_RESPONSES = 24;
const TRACKED_TARGETS_MAX = 2_000;

interface SlowResponse {
  readonly startedMs: number;
  readonly endedMs: number;
}

/**
 * Distinguishes a request that waits in a target's queue from one that hangs: the target is still responding to earlier
 * requests (decision 0041). The responses come from the log, so they include those of other nodes. Times are monotonic.
 */
export class TargetProgress {
  /** Sorted by start, with at most one for each second. A response replaces those to later requests. */
  readonly #responses = new Map<string, readonly SlowResponse[]>();
  /** The times of the latest slow responses to frequent tasks, oldest first. */
  readonly #frequent = new Map<string, readonly number[]>();

  /** `intervalMs` is the time between the runs of the task, up to CRON_TIMEOUT_MAX_MS. */
  recordSlowResponse(target: string, durationMs: number, endedMs: number, intervalMs: number): void {
    // Such a response would hold slots through the task's whole next run.
    if (intervalMs <= MOVING_QUEUE_TTL_MS) return;
    const startedMs = SAME_START_MS * Math.floor((endedMs - durationMs) / SAME_START_MS);
    const earlier = (this.#responses.get(target) ?? []).filter(
      (one) => one.startedMs < startedMs && endedMs - one.endedMs < CRON_TIMEOUT_MAX_MS,
    );
    setNewest(this.#responses, target, [...earlier, { startedMs, endedMs }], TRACKED_TARGETS_MAX);
    if (intervalMs >= CRON_TIMEOUT_MAX_MS) return;
    const times = [...(this.#frequent.get(target) ?? []), endedMs];
    setNewest(this.#frequent, target, times.slice(-AMPLE_RESPONSES), TRACKED_TARGETS_MAX);
  }

  /** Returns when the target last responded slowly to a request that had started by this time. */
  lastProgressMs(target: string, startedMs: number): number {
    const latest = this.#responses.get(target)?.findLast((one) => one.startedMs <= startedMs + SAME_START_MS);
    return latest?.endedMs ?? Number.NEGATIVE_INFINITY;
  }

  isQueuedAtTarget(target: string, startedMs: number, nowMs: number): boolean {
    const ampleSinceMs = this.#frequent.get(target)?.at(-AMPLE_RESPONSES) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - ampleSinceMs < MOVING_QUEUE_TTL_MS) return false;
    return nowMs - this.lastProgressMs(target, startedMs) < MOVING_QUEUE_TTL_MS;
  }
}
