import { first, takeFirst } from '../../../lib/collections/ordered-set.ts';
import type { WaitReason } from '../../../tasks/runs/queue-kinds.ts';
import { QUEUE_WAKES_PER_TURN_MAX } from '../limits.ts';
import type { Namespace, Queue } from './queue.ts';
import type { QueueKey } from './queue-key.ts';
import { type WaitCause, WaitTimeline } from './wait-timeline.ts';

export interface BlockingPolicy {
  /**
   * Returns why the head of this queue cannot start, or null if it can. After `target_concurrency` and
   * `task_concurrency`, the caller must call `wake` when the lane frees a slot. Limits and quotas are polled.
   */
  blockerOf(key: QueueKey): WaitReason | null;
  causeOf(key: QueueKey, blocker: WaitReason): WaitCause;
}

/** The queues that one named limit or in-flight quota blocks, and why it has blocked them. */
interface Waiters {
  readonly byNamespace: Map<Namespace, Set<Queue>>;
  readonly timeline: WaitTimeline;
}

/** The queues that wait for a named limit or a quota. Each turn polls one queue per limit (Q4 in `scheduler.ts`). */
export class LimitWaiters {
  readonly #policy: BlockingPolicy;
  readonly #byLimit = new Map<string, Waiters>();
  #sequence = 0;

  constructor(policy: BlockingPolicy) {
    this.#policy = policy;
  }

  /** Adds a blocked queue. Returns the record of when and why the limit has blocked, which its queues share. */
  add(queue: Queue, blocker: WaitReason, nowMs: number): WaitTimeline {
    queue.limitId = blockerIdOf(queue.key, blocker);
    const waiters = this.#byLimit.get(queue.limitId) ?? { byNamespace: new Map(), timeline: new WaitTimeline() };
    this.#byLimit.set(queue.limitId, waiters);
    const list: Set<Queue> = waiters.byNamespace.get(queue.namespace) ?? new Set();
    waiters.byNamespace.set(queue.namespace, list);
    queue.list = list.add(queue);
    waiters.timeline.set(this.#policy.causeOf(queue.key, blocker), nowMs);
    return waiters.timeline;
  }

  remove(queue: Queue): void {
    const { list, namespace, limitId } = queue;
    queue.list = null;
    if (list?.delete(queue) !== true || list.size > 0) return;
    const byNamespace = this.#byLimit.get(limitId)?.byNamespace;
    if (byNamespace?.delete(namespace) && byNamespace.size === 0) this.#byLimit.delete(limitId);
  }

  onServed({ key, namespace }: Queue): void {
    if (key.limit !== null) namespace.servedAt.set(limitIdOf(key), ++this.#sequence);
  }

  /** Calls `wake` for some queues of each limit that no longer blocks them. */
  poll(nowMs: number, wake: (queue: Queue) => void): void {
    for (const [limit, waiters] of this.#byLimit) {
      const key = firstWaiter(waiters)?.key;
      const blocker = key === undefined ? null : this.#policy.blockerOf(key);
      if (key !== undefined && isBlockedBy(limit, key, blocker))
        waiters.timeline.set(this.#policy.causeOf(key, blocker), nowMs);
      else for (const queue of selectToWake(limit, waiters)) wake(queue);
    }
  }

  /** Whether `poll` would wake a queue. */
  get hasOpenLimit(): boolean {
    for (const [limit, waiters] of this.#byLimit) {
      const key = firstWaiter(waiters)?.key;
      if (key !== undefined && !isBlockedBy(limit, key, this.#policy.blockerOf(key))) return true;
    }
    return false;
  }

  /** Yields one blocked queue for each named limit that blocks any. */
  *listKeys(): Iterable<QueueKey> {
    for (const [limit, waiters] of this.#byLimit) {
      const key = firstWaiter(waiters)?.key;
      if (key !== undefined && limit === limitIdOf(key)) yield key;
    }
  }

  clear(): void {
    this.#byLimit.clear();
  }
}

/** Selects queues of the namespaces that the limit has served least recently. */
function selectToWake(limit: string, { byNamespace }: Waiters): readonly Queue[] {
  const servedAt = (namespace: Namespace): number => namespace.servedAt.get(limit) ?? 0;
  const next: Namespace[] = [];
  for (const namespace of byNamespace.keys()) {
    const last = next[QUEUE_WAKES_PER_TURN_MAX - 1];
    if (last !== undefined && servedAt(last) <= servedAt(namespace)) continue;
    next[Math.min(next.length, QUEUE_WAKES_PER_TURN_MAX - 1)] = namespace;
    next.sort((a, b) => servedAt(a) - servedAt(b));
  }
  const share = QUEUE_WAKES_PER_TURN_MAX / next.length;
  return next.flatMap((namespace) => takeFirst(byNamespace.get(namespace) ?? new Set<Queue>(), share));
}

export const isLimitBlocker = (blocker: WaitReason | null): blocker is WaitReason =>
  blocker !== null && blocker !== 'target_concurrency' && blocker !== 'task_concurrency';

/** Failing runs get only a share of a named limit, so they wait for it separately. */
const limitIdOf = ({ limit, lane }: QueueKey): string => `${limit}${lane === 'failing' ? ' failing' : ''}`;

/** A quota blocks queues as a named limit does. The name of a limit contains no line break. */
const blockerIdOf = (key: QueueKey, blocker: WaitReason): string =>
  blocker === 'namespace_quota' ? `quota\n${key.namespace}` : limitIdOf(key);

const isBlockedBy = (limitId: string, key: QueueKey, blocker: WaitReason | null): blocker is WaitReason =>
  isLimitBlocker(blocker) && blockerIdOf(key, blocker) === limitId;

function firstWaiter({ byNamespace }: Waiters): Queue | undefined {
  const [queues] = byNamespace.values();
  return queues && first(queues);
}
