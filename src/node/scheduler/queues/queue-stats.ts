import type { WaitReason } from '../../../tasks/runs/queue-kinds.ts';
import { mergeQueueStats, type QueueStats } from '../../rpc/target-status.ts';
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
  return mergeQueueStats(
    Array.from(
      queues,
      ({ key: { namespace, target, jobType, endpointApp: app, limit, kind, lane, gate }, blockedBy, ...counts }) => ({
        namespace,
        target,
        ...(jobType === null ? {} : { jobType }),
        ...(app === undefined ? {} : { app }),
        ...(gate?.hold === undefined || blockedBy === null ? {} : { hold: gate.hold }),
        limit,
        kind: kind === 'backoff' || kind === 'released' ? 'retry' : kind,
        isSlowPath: lane === 'slow paths',
        ...counts,
        blockedBy: hasSender ? blockedBy : 'no_sender',
      }),
    ),
  );
}
