import type { QueueStats } from '../../rpc/target-status.ts';
import type { GroupedRuns } from './grouped-runs.ts';
import type { PositionHeap } from './position-heap.ts';
import type { QueueKey } from './queue-key.ts';
import type { QueueWaits } from './queue-waits.ts';
import type { ReadyNamespace } from './ready-queues.ts';

/**
 * A queue holds runs in due order, and is deleted when it is empty. Its head determines its state:
 *
 *   sleeping --head is due--> ready --no slot, no rate token, breaker open--> blocked --wake--> ready
 *                             ready --head's rows not in memory--> loading --> ready
 */
export interface Queue {
  readonly id: number;
  readonly key: QueueKey;
  readonly mapKey: string;
  /** The id of the lane or gate that wakes the queue. */
  readonly waitsFor: string | null;
  readonly namespace: Namespace;
  readonly runs: GroupedRuns | PositionHeap;
  /** Whether the queue was created for a backlog. */
  readonly isBulk: boolean;
  state: 'sleeping' | 'ready' | 'blocked' | 'loading' | 'deleted';
  /** The set that holds the queue while it is ready, or blocked by a named limit. */
  list: Set<Queue> | null;
  /** The limit or quota that last blocked the queue. */
  limitId: string;
  /** Set while the queue sleeps, or waits for its gate to open. Any other timer of the queue is stale. */
  timer: QueueTimer | null;
  /** Whether the head missed the row cache, and no run has been taken since. */
  hadCacheMiss: boolean;
  /** The last turn of the scheduler in which the queue was found unable to start a job. */
  refusedInTurn: number;
  /** How many of its runs went before other queues since `sinceStart`, the last start of its job type. */
  readonly offered: { sinceStart: number; count: number };
  /** Null until the queue is first blocked. */
  waits: QueueWaits | null;
}

/** A queue whose runs go to the workers of an app. */
export type JobQueue = Queue & { readonly runs: GroupedRuns };

export interface QueueView extends Pick<QueueStats, 'depth' | 'oldestDueAtMs' | 'blockedBy'> {
  readonly key: QueueKey;
}

export interface QueueTimer {
  readonly atMs: number;
  readonly sequence: number;
  readonly queue: Queue;
}

export interface Namespace extends ReadyNamespace<Queue> {
  /** The sequence number of the last run that each limit has admitted. */
  readonly servedAt: Map<string, number>;
  queues: number;
  /** How many runs that were due in this second have taken a reserved slot. */
  reserved: { readonly second: number; count: number };
}

export const secondOf = (atMs: number): number => Math.floor(atMs / 1_000);

export const needsSlot = ({ kind }: QueueKey): boolean => kind === 'first_attempt' || kind === 'retry';
