import type { QueueStats } from '../../rpc/target-status.ts';
import type { WaitReason } from '../../tasks/runs/queue-kinds.ts';
import type { QueueKey } from './queue-key.ts';

/** The statistics of one queue, for the API, the metrics and the log. */

export type RunLocation =
  | { readonly state: 'not_due'; readonly queue: QueueKey }
  | { readonly state: 'queued'; readonly queue: QueueKey; readonly blockedBy: WaitReason | null };

export interface QueueView extends Pick<QueueStats, 'depth' | 'oldestDueAtMs' | 'blockedBy'> {
  readonly key: QueueKey;
}

/** Merges the queues that differ only in internal parts of their keys. */
export function collectQueueStats(queues: Iterable<QueueView>, hasSender: boolean): readonly QueueStats[] {
  const merged = new Map<string, QueueStats>();
  const add = (stats: QueueStats): void => {
    const id = JSON.stringify([stats.namespace, stats.target, stats.limit, stats.kind, stats.isSlowPath]);
    const other = merged.get(id);
    const older = other !== undefined && other.oldestDueAtMs < stats.oldestDueAtMs ? other : stats;
    merged.set(id, { ...older, depth: stats.depth + (other?.depth ?? 0) });
  };
  for (const { key, depth, oldestDueAtMs, blockedBy } of queues) {
    const { namespace, target, limit } = key;
    const kind = key.kind === 'backoff' || key.kind === 'released' ? 'retry' : key.kind;
    const reason = hasSender ? blockedBy : 'no_sender';
    add({
      namespace,
      target,
      limit,
      kind,
      isSlowPath: key.lane === 'slow paths',
      depth,
      oldestDueAtMs,
      blockedBy: reason,
    });
  }
  return [...merged.values()];
}
