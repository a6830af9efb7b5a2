import type { TargetState } from '../../tasks/lifecycle.ts';
import type { JobHoldReason, QueueKind, WaitReason } from '../../tasks/runs/queue-kinds.ts';

/** The leader's view of its targets and queues, as it sends it to other nodes. */

export interface QueueStats {
  readonly namespace: string | null;
  /** An origin or `xcron://NAME`. Null for an overflow queue, which many targets share. */
  readonly target: string | null;
  readonly limit: string | null;
  /** Absent for other tasks, for retries that wait for a retry budget, and for job types that share a queue. */
  readonly jobType?: string;
  /** The qualified app of `jobType`, if the target is an endpoint. */
  readonly app?: string;
  readonly hold?: JobHoldReason;
  /** Set if its jobs wait for their `group_concurrency`. */
  readonly isGroupFull?: true;
  readonly kind: QueueKind;
  /** The queue holds runs for paths whose last request was slow. */
  readonly isSlowPath: boolean;
  /** The number of runs that are due. Never 0. */
  readonly depth: number;
  readonly oldestDueAtMs: number;
  /** Why the queue is blocked. Null if it is only waiting to be served. */
  readonly blockedBy: WaitReason | null;
}

/** Adds up the queues that have the same labels. The oldest one determines what blocks them. */
export function mergeQueueStats(queues: readonly QueueStats[]): readonly QueueStats[] {
  const merged = new Map<string, QueueStats>();
  for (const stats of queues) {
    const { namespace, target, app, jobType, limit, kind, isSlowPath, isGroupFull } = stats;
    const id = JSON.stringify([namespace, target, app, jobType, limit, kind, isSlowPath, isGroupFull]);
    const other = merged.get(id);
    const older = other !== undefined && other.oldestDueAtMs < stats.oldestDueAtMs ? other : stats;
    merged.set(id, { ...older, depth: stats.depth + (other?.depth ?? 0) });
  }
  return [...merged.values()];
}

/** The runs that are due and queued for one target, or in all overflow queues. */
export interface QueueBacklog {
  /** The total depth of all queues, including those that `queues` omits. */
  readonly queued: number;
  /** The largest queues, largest first. */
  readonly queues: readonly Omit<QueueStats, 'target'>[];
}

/** The due runs and the connected workers of one worker name. */
export interface WorkerBacklog {
  readonly depth: number;
  /** The part of `depth` whose job type no connected worker declares. Absent if there is none. */
  readonly undeclared?: number;
  readonly oldestDueAtMs: number | null;
  /** The number of worker processes that poll. In-process workers count only in `slots`. */
  readonly pollers: number;
  readonly slots: number;
}

/** The backlog window of one namespace on a route. */
export interface RouteWindow {
  readonly route: string;
  readonly namespace: string | null;
  readonly size: number;
  readonly held: number;
}

export interface TargetStatus {
  /** Set for `xcron://NAME`. It includes the queues of the name's paths. */
  readonly worker?: WorkerBacklog;
  /** The target's name, in the same form as in `Outage`. */
  readonly target: string;
  readonly state: TargetState;
  /** When the target stopped responding, and its last response or error. Both are null while the target is up. */
  readonly sinceMs: number | null;
  readonly reason: string | null;
  /** The number of runs queued for the target, and the due time of the oldest. */
  readonly waiting: number;
  readonly oldestDueAtMs: number | null;
  /** The target's concurrency limit, or null if it uses the default. */
  readonly concurrency: number | null;
  /** Set while the default is lowered, because requests have timed out in the target's queue. */
  readonly loweredConcurrency?: number | undefined;
  /** The active windows of an origin that hold the most runs. Absent if there are none. */
  readonly backlogWindows?: readonly RouteWindow[];
  /**
   * For connected receivers: the total number of callbacks that they accept concurrently, and since when they are
   * connected.
   */
  readonly connected?: { readonly places: number; readonly sinceMs: number };
  /** Absent in the response to a retry. */
  readonly backlog?: QueueBacklog;
}

export interface TargetStatusList {
  /** Targets that are not up come first. Each group is sorted by its number of runs, descending. */
  readonly targets: readonly TargetStatus[];
  /** Absent if the overflow queues are empty. */
  readonly overflow?: QueueBacklog;
  /** True if the list is truncated. */
  readonly isCut: boolean;
  /** Set if the request had a scope. */
  readonly usage?: QueueUsage;
}

/** Selects the queues of one namespace, one origin or worker, or one named limit. */
export interface UsageScope {
  readonly namespace?: string;
  readonly target?: string;
  readonly limit?: string;
}

export interface QueueUsage {
  /** The queues in the scope, largest first. */
  readonly queues: readonly QueueStats[];
  /** By origin: the claimed runs that wait in the local queue of a sender. */
  readonly queuedAtSenders: Readonly<Record<string, number>>;
  readonly isCut: boolean;
}
