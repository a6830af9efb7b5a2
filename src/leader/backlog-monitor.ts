import type { Clock } from '../clock.ts';
import type { QueueStats } from '../scheduler/queues/queue-stats.ts';
import type { Scheduler } from '../scheduler/scheduler.ts';

/** A queue counts as backlogged once its oldest run is overdue by this much. */
export const BACKLOG_AGE_MS = 10_000;
export const BACKLOG_WARNING_INTERVAL_MS = 60_000;
export const BACKLOG_POLL_INTERVAL_MS = 1_000;
/** The delay after a scan that found nothing to report. A scan visits every queue and can take 20 ms. */
export const BACKLOG_SCAN_INTERVAL_MS = 10_000;

interface BacklogMonitorOptions {
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'oldestQueuedAtMs' | 'queueStats'>;
  readonly onQueueBehind: (queue: QueueStats, ageMs: number) => void;
}

/**
 * Reports a backlogged queue, at most once a minute. It is polled after each turn of the leader, so it needs no timer.
 */
export class BacklogMonitor {
  readonly #options: BacklogMonitorOptions;
  #isLeader = false;
  /** The time of the next poll, by the monotonic clock. */
  #nextPollAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: BacklogMonitorOptions) {
    this.#options = options;
  }

  start(): void {
    this.#isLeader = true;
    // After downtime, every missed run is overdue. A new leader gets time to send these runs before it warns.
    this.#nextPollAtMs = Math.max(this.#nextPollAtMs, this.#options.clock.monotonicMs() + BACKLOG_AGE_MS);
  }

  stop(): void {
    this.#isLeader = false;
  }

  afterTurn(): void {
    if (!this.#isLeader) return;
    const monotonicMs = this.#options.clock.monotonicMs();
    if (monotonicMs >= this.#nextPollAtMs) this.#nextPollAtMs = monotonicMs + this.#poll();
  }

  /** Returns the delay until the next poll. */
  #poll(): number {
    const { clock, scheduler, onQueueBehind } = this.#options;
    const nowMs = clock.nowMs();
    const cutoffMs = nowMs - BACKLOG_AGE_MS;
    const { oldestQueuedAtMs } = scheduler;
    if (oldestQueuedAtMs === null || oldestQueuedAtMs > cutoffMs) return BACKLOG_POLL_INTERVAL_MS;
    const behind = scheduler
      .queueStats()
      .filter((queue) => queue.oldestDueAtMs <= cutoffMs && !isReportedElsewhere(queue));
    // A named limit can hold a backlog for hours by design, which must not hide a starved queue.
    const queue = findOldest(behind.filter((candidate) => !isThrottled(candidate))) ?? findOldest(behind);
    if (queue === undefined) return BACKLOG_SCAN_INTERVAL_MS;
    onQueueBehind(queue, nowMs - queue.oldestDueAtMs);
    return BACKLOG_WARNING_INTERVAL_MS;
  }
}

const isReportedElsewhere = ({ blockedBy }: QueueStats): boolean =>
  blockedBy === 'target_down' || blockedBy === 'retry_budget' || blockedBy === 'no_sender';

const isThrottled = ({ blockedBy }: QueueStats): boolean =>
  blockedBy === 'rate_limit' || blockedBy === 'limit_concurrency';

function findOldest(queues: readonly QueueStats[]): QueueStats | undefined {
  let oldest: QueueStats | undefined;
  for (const queue of queues) if (oldest === undefined || queue.oldestDueAtMs < oldest.oldestDueAtMs) oldest = queue;
  return oldest;
}
