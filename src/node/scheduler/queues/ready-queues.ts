import { first, moveToEnd } from '../../../lib/collections/ordered-set.ts';

/**
 * Queue priorities, highest first. The first three are for targets that hold few slots, and may use reserved slots.
 * - `responsive`: the head has just become due, and the target responds quickly.
 * - `on_time`: the head has just become due.
 * - `catching_up`: the target responds quickly.
 * - `bypassing`: as `below_share`, while the long requests of other targets fill the nodes. It has a reserve too.
 * - `below_share`: the target holds less than an equal share of the slots.
 */
const PRIORITIES = ['responsive', 'on_time', 'catching_up', 'bypassing', 'below_share', 'backlog'] as const;
/** Prevents starvation: under a steady overload of on-time runs, late queues still get one in this many starts. */
const LATE_START_INTERVAL = 8;
export type QueuePriority = (typeof PRIORITIES)[number];

/** The ready queues of one priority. Queues whose rows were just loaded go first, before the cache evicts the rows. */
interface ReadyList<Queue> {
  readonly loaded: Set<Queue>;
  readonly others: Set<Queue>;
}

export interface ReadyNamespace<Queue> {
  readonly name: string | null;
  readonly ready: Partial<Record<QueuePriority | 'unchecked', ReadyList<Queue>>>;
  readyQueues: number;
  starts: number;
  prefersUnchecked: boolean;
}

interface ReadyQueue<Queue> {
  readonly namespace: ReadyNamespace<Queue>;
  readonly hadCacheMiss: boolean;
  list: Set<Queue> | null;
}

interface ReadyQueuesOptions<Queue> {
  /** Whether the namespace may take another slot at this priority. */
  admits(namespace: string | null, priority: QueuePriority): boolean;
  /** False if the rows of the queue's head are missing, and no more rows may be loaded now. */
  mayTry(queue: Queue): boolean;
}

/**
 * Decides which queue gets the next slot of the nodes. Namespaces are served round robin. Within a namespace, unchecked
 * queues alternate with queues that need slots, which are served by priority, and round robin within a priority.
 */
export class ReadyQueues<Queue extends ReadyQueue<Queue>> {
  readonly #options: ReadyQueuesOptions<Queue>;
  /** Namespaces with ready queues, least recently served first. */
  readonly namespaces = new Set<ReadyNamespace<Queue>>();

  constructor(options: ReadyQueuesOptions<Queue>) {
    this.#options = options;
  }

  add(queue: Queue, priority: QueuePriority | 'unchecked'): void {
    const { namespace } = queue;
    namespace.ready[priority] ??= { loaded: new Set(), others: new Set() };
    queue.list = namespace.ready[priority][queue.hadCacheMiss ? 'loaded' : 'others'].add(queue);
    namespace.readyQueues += 1;
    this.namespaces.add(namespace);
  }

  remove(queue: Queue): void {
    const { namespace } = queue;
    queue.list?.delete(queue);
    queue.list = null;
    namespace.readyQueues -= 1;
    if (namespace.readyQueues === 0) this.namespaces.delete(namespace);
  }

  isListedAs(queue: Queue, priority: QueuePriority | 'unchecked'): boolean {
    const list = queue.namespace.ready[priority];
    return queue.list === list?.others || queue.list === list?.loaded;
  }

  next(): Queue | undefined {
    for (const namespace of this.namespaces) {
      const queue = this.#nextOf(namespace);
      if (queue !== undefined) return queue;
    }
    return undefined;
  }

  onServed(namespace: ReadyNamespace<Queue>, needsSlot: boolean): void {
    namespace.prefersUnchecked = needsSlot;
    namespace.starts += Number(needsSlot);
    moveToEnd(this.namespaces, namespace);
  }

  #nextOf({ name, ready, starts, prefersUnchecked }: ReadyNamespace<Queue>): Queue | undefined {
    const { admits } = this.#options;
    const unchecked = this.#firstOf(ready.unchecked);
    if (unchecked !== undefined && prefersUnchecked) return unchecked;
    const prefersLate =
      starts % LATE_START_INTERVAL === LATE_START_INTERVAL - 1 && this.#firstOf(ready.on_time) !== undefined;
    const late = prefersLate ? (this.#firstOf(ready.bypassing) ?? this.#firstOf(ready.below_share)) : undefined;
    if (late !== undefined && admits(name, 'on_time')) return late;
    for (const priority of PRIORITIES) {
      const queue = this.#firstOf(ready[priority]);
      if (queue !== undefined && admits(name, priority)) return queue;
    }
    return unchecked;
  }

  #firstOf(list: ReadyList<Queue> | undefined): Queue | undefined {
    const queue = list && (first(list.loaded) ?? first(list.others));
    return queue !== undefined && this.#options.mayTry(queue) ? queue : undefined;
  }
}
