import { BACKLOG_SCAN_QUEUES_FRACTION, PINNED_QUEUES_MAX } from '../limits.ts';
import { GroupedRuns, type GroupedRunsOptions } from './grouped-runs.ts';
import { JobQueueBudget } from './job-queue-budget.ts';
import { PositionHeap } from './position-heap.ts';
import type { PositionEntry } from './position-store.ts';
import { type Namespace, type Queue, secondOf } from './queue.ts';
import {
  formatLaneId,
  formatQueueId,
  isSameQueueKey,
  isTargetQueueKey,
  type QueueKey,
  SHARED_QUEUE_KEY,
} from './queue-key.ts';

/** Determines whether a run may open a new queue when the number of queues is near its limit. */
export type QueuePlacement =
  /** The run is part of a large scan, which must leave some queues for other runs. */
  | 'bulk'
  | 'normal'
  /** The run cannot start, so it must not return to an overflow queue, which would offer it again immediately. */
  | 'blocked'
  /** The queue has a gate. The number of gates is bounded, so it does not count against `queuesMax`. */
  | 'pinned';

/** Creates, finds and deletes queues. To bound their number (Q7), further targets share "overflow" queues. */
export class QueueTable {
  readonly #options: GroupedRunsOptions;
  readonly #queuesMax: number;
  readonly #byKey = new Map<string, Queue>();
  readonly #byId: (Queue | undefined)[] = [];
  readonly #recent = new Map<QueueKey['kind'], Queue>();
  readonly #freeIds: number[] = [];
  readonly #namespaces = new Map<string | null, Namespace>();
  readonly #jobQueues = new JobQueueBudget();
  #pinnedQueues = 0;

  constructor(options: GroupedRunsOptions, queuesMax: number) {
    this.#options = options;
    this.#queuesMax = queuesMax;
  }

  get size(): number {
    return this.#byKey.size;
  }
  all(): Iterable<Queue> {
    return this.#byKey.values();
  }
  find(key: QueueKey): Queue | undefined {
    // Most lookups of a turn are for the same few queues, and an id is costly to build.
    const recent = this.#recent.get(key.kind);
    if (recent !== undefined && recent.state !== 'deleted' && isSameQueueKey(recent.key, key)) return recent;
    const queue = this.#byKey.get(formatQueueId(key));
    if (queue !== undefined) this.#recent.set(key.kind, queue);
    return queue;
  }
  queueOf(entry: PositionEntry): Queue {
    return this.#byId[this.#options.store.queueId(entry)] as Queue;
  }

  /**
   * Returns the wanted queue, creating it if necessary, or an overflow queue. Past its share of `queuesMax`, a run goes
   * to an overflow queue of its namespace and limit. Future runs get one per second, so that they do not wait behind an
   * earlier backlog. Past twice `queuesMax`, all runs share one queue.
   */
  open(wanted: QueueKey, placement: QueuePlacement, futureAtMs: number | null): Queue {
    const known = this.find(wanted);
    if (known !== undefined) return known;
    if (wanted.jobType !== null && !this.#jobQueues.admits(wanted))
      return this.open({ ...wanted, jobType: null, endpointApp: undefined }, placement, futureAtMs);
    const count = this.#byKey.size - this.#pinnedQueues - this.#jobQueues.size;
    const key = wanted.jobType === null ? this.#boundedKey(wanted, placement, count) : wanted;
    const isPerSecond = key !== wanted && key.gate === null && futureAtMs !== null && count < this.#queuesMax;
    const mapKey = `${formatQueueId(key)}${isPerSecond ? secondOf(futureAtMs) : ''}`;
    return this.#byKey.get(mapKey) ?? this.#create(key, mapKey, placement);
  }

  delete({ id, key, mapKey, namespace, runs }: Queue): void {
    if (runs instanceof GroupedRuns) runs.close();
    this.#byKey.delete(mapKey);
    this.#byId[id] = undefined;
    this.#freeIds.push(id);
    if (key.jobType !== null) this.#jobQueues.add(key, -1);
    else this.#pinnedQueues -= Number(key.gate !== null);
    namespace.queues -= 1;
    if (namespace.queues === 0) this.#namespaces.delete(namespace.name);
  }

  #create(key: QueueKey, mapKey: string, placement: QueuePlacement): Queue {
    const name = key.namespace;
    const namespace = this.#namespaces.get(name) ?? {
      name,
      ready: {},
      servedAt: new Map(),
      queues: 0,
      readyQueues: 0,
      starts: 0,
      reserved: { second: 0, count: 0 },
      prefersUnchecked: true,
    };
    this.#namespaces.set(name, namespace);
    namespace.queues += 1;
    const queue: Queue = {
      id: this.#freeIds.pop() ?? this.#byId.length,
      key,
      mapKey,
      waitsFor: key.gate?.id ?? (isTargetQueueKey(key) ? formatLaneId(key) : null),
      namespace,
      runs: key.app === null ? new PositionHeap(this.#options.store) : new GroupedRuns(key, key.app, this.#options),
      isBulk: placement !== 'normal',
      state: 'sleeping',
      list: null,
      limitId: '',
      timer: null,
      hadCacheMiss: false,
      refusedInTurn: 0,
      offered: { sinceStart: 0, count: 0 },
      waits: null,
    };
    this.#byId[queue.id] = queue;
    this.#byKey.set(mapKey, queue);
    if (key.jobType !== null) this.#jobQueues.add(key, 1);
    else this.#pinnedQueues += Number(key.gate !== null);
    return queue;
  }

  #boundedKey(wanted: QueueKey, placement: QueuePlacement, count: number): QueueKey {
    if (placement === 'pinned') return this.#pinnedKey(wanted);
    if (count < this.#queuesMax * { bulk: BACKLOG_SCAN_QUEUES_FRACTION, normal: 1, blocked: 2 }[placement])
      return wanted;
    return count < 2 * this.#queuesMax ? overflowKey(wanted) : SHARED_QUEUE_KEY;
  }

  #pinnedKey(wanted: QueueKey): QueueKey {
    const isShared = wanted.kind === 'circuit_breaker' && this.#pinnedQueues >= PINNED_QUEUES_MAX;
    return isShared ? { ...wanted, namespace: null } : wanted;
  }
}

const overflowKey = ({ namespace, limit, kind, lane }: QueueKey): QueueKey => ({
  ...SHARED_QUEUE_KEY,
  namespace,
  limit,
  kind,
  lane: lane === 'failing' ? lane : null,
});
