import type { Clock } from '../../../lib/base/clock.ts';
import type { QueueStats } from '../../rpc/target-status.ts';
import type { Scheduler } from '../../scheduler/scheduler.ts';
import type { LeaderService, NextDelayMs } from '../service-runner.ts';

/** A queue counts as backlogged once its oldest run is overdue by this much. */
export const BACKLOG_AGE_THRESHOLD_MS = 10_000;
export const BACKLOG_WARNING_INTERVAL_MS = 60_000;
export const BACKLOG_POLL_INTERVAL_MS = 1_000;
/** The delay after a scan that found nothing to report. A scan visits every queue and can take 20 ms. */
export const BACKLOG_SCAN_INTERVAL_MS = 10_000;

interface BacklogMonitorOptions {
  readonly clock: Pick<Clock, 'nowMs' | 'monotonicMs'>;
  readonly scheduler: Pick<Scheduler, 'status'>;
  readonly onQueueBehind: (queue: QueueStats, ageMs: number) => void;
}

/**
 * Leader service that reports a backlogged queue, at most once a minute. The log line starts with
 * `a queue is falling behind`.
 */
export class BacklogMonitor implements LeaderService {
  readonly name = 'backlog-monitor';
  readonly intervalMs = BACKLOG_POLL_INTERVAL_MS;
  readonly #options: BacklogMonitorOptions;
  /** The time of the last warning, by the monotonic clock. */
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(options: BacklogMonitorOptions) {
    this.#options = options;
  }

  /** After downtime, every missed run is overdue. A new leader gets time to send these runs before it warns. */
  get firstDelayMs(): number {
    return Math.max(
      BACKLOG_AGE_THRESHOLD_MS,
      this.#warnedAtMs + BACKLOG_WARNING_INTERVAL_MS - this.#options.clock.monotonicMs(),
    );
  }

  run(): NextDelayMs {
    const { clock, scheduler, onQueueBehind } = this.#options;
    const nowMs = clock.nowMs();
    const cutoffMs = nowMs - BACKLOG_AGE_THRESHOLD_MS;
    const { oldestQueuedAtMs } = scheduler.status;
    if (oldestQueuedAtMs === null || oldestQueuedAtMs > cutoffMs) return;
    const behind = scheduler.status
      .queueStats()
      .filter((queue) => queue.oldestDueAtMs <= cutoffMs && !isReportedElsewhere(queue));
    // A named limit can hold a backlog for hours by design, which must not hide a starved queue.
    const queue = findOldest(behind.filter((candidate) => !isThrottled(candidate))) ?? findOldest(behind);
    if (queue === undefined) return BACKLOG_SCAN_INTERVAL_MS;
    onQueueBehind(queue, nowMs - queue.oldestDueAtMs);
    this.#warnedAtMs = clock.monotonicMs();
    return BACKLOG_WARNING_INTERVAL_MS;
  }
}

const isReportedElsewhere = ({ blockedBy, hold }: QueueStats): boolean =>
  (blockedBy === 'target_down' && hold === undefined) || blockedBy === 'retry_budget' || blockedBy === 'no_sender';

const isThrottled = ({ blockedBy }: QueueStats): boolean =>
  blockedBy === 'rate_limit' || blockedBy === 'limit_concurrency' || blockedBy === 'namespace_quota';

function findOldest(queues: readonly QueueStats[]): QueueStats | undefined {
  let oldest: QueueStats | undefined;
  for (const queue of queues) if (oldest === undefined || queue.oldestDueAtMs < oldest.oldestDueAtMs) oldest = queue;
  return oldest;
}
