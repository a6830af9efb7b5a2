import { mergeQueueStats, type QueueStats } from '../rpc/target-status.ts';

export interface QueueMetrics extends QueueStats {
  readonly oldestAgeMs: number;
}

/** Each exported queue adds time series, so only this many are selected by depth. */
export const METRICS_LARGEST_QUEUES_MAX = 50;

/** Gives parked jobs their own series, so that their age does not hide a lack of workers. No limit can have this name. */
const GROUP_LIMIT_LABEL = '(group)';

/**
 * Selects the largest queues, and the oldest queue for each pair of kind and wait reason. The alerts filter by these two
 * labels, so a large rate-limited backlog must not hide a small queue that is starved.
 */
export function selectQueueMetrics(all: readonly QueueStats[], nowMs: number): readonly QueueMetrics[] {
  // The job type is not a label.
  const queues = mergeQueueStats(
    all.map(({ jobType: _jobType, app: _app, ...queue }) =>
      queue.isGroupFull ? { ...queue, limit: GROUP_LIMIT_LABEL } : queue,
    ),
  );
  const largest = queues.toSorted((one, other) => other.depth - one.depth).slice(0, METRICS_LARGEST_QUEUES_MAX);
  const groups = Map.groupBy(queues, ({ kind, blockedBy }) => `${kind} ${blockedBy}`);
  const oldest = [...groups.values()].map((group) =>
    group.reduce((one, other) => (other.oldestDueAtMs < one.oldestDueAtMs ? other : one)),
  );
  return [...new Set([...largest, ...oldest])].map((queue) => ({
    ...queue,
    oldestAgeMs: Math.max(0, nowMs - queue.oldestDueAtMs),
  }));
}
