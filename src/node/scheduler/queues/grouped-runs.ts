import type { Contender } from './job-order.ts';
import type { GroupShare, JobShares, TypeShare } from './job-shares.ts';
import { PositionHeap } from './position-heap.ts';
import type { PositionEntry, PositionStore } from './position-store.ts';
import type { QueueKey } from './queue-key.ts';

/** The runs of one group in one queue, as a node of a circular list. */
class GroupList {
  readonly share: GroupShare;
  readonly runs: PositionHeap;
  previous: GroupList = this;
  next: GroupList = this;

  constructor(share: GroupShare, store: PositionStore) {
    this.share = share;
    this.runs = new PositionHeap(store);
  }
}

export interface GroupedRunsOptions {
  readonly store: PositionStore;
  readonly shares: JobShares;
  readonly nowMs: () => number;
  /** Called when a run joins the list that the groups past the limits share. */
  readonly onGroupOverflow: () => void;
}

/**
 * The runs of one queue of an app, in one list per job group. The lists are served round robin.
 *
 * A run that is not due yet goes to the list of the runs without a group, so that no search visits groups that have
 * nothing to start. It joins its group when it has been evaluated.
 */
export class GroupedRuns implements Contender {
  readonly key: QueueKey;
  readonly app: string;
  readonly #options: GroupedRunsOptions;
  readonly #ungrouped: GroupList;
  readonly #byShare = new Map<GroupShare, GroupList>();
  readonly #byEntry = new Map<PositionEntry, GroupList>();
  /** The front of the round-robin order. */
  #first: GroupList;

  constructor(key: QueueKey, app: string, options: GroupedRunsOptions) {
    this.key = key;
    this.app = app;
    this.#options = options;
    this.#ungrouped = new GroupList(options.shares.acquire(app, key.jobType, undefined), options.store);
    this.#first = this.#ungrouped;
  }

  get type(): TypeShare {
    return this.#ungrouped.share.type;
  }
  get size(): number {
    return this.#ungrouped.runs.size + this.#byEntry.size;
  }
  get hasGroups(): boolean {
    return this.#byEntry.size > 0;
  }
  /** A due run if there is one, and otherwise the earliest. The queue must not be empty. */
  get head(): PositionEntry {
    return (this.#first === this.#ungrouped ? this.#first.next : this.#first).runs.head;
  }
  get oldestAtMs(): number {
    const { store } = this.#options;
    const lists = this.#listInOrder().filter(({ runs }) => runs.size > 0);
    return lists.reduce((ms, { runs }) => Math.min(ms, store.dueAtMs(runs.head)), Number.POSITIVE_INFINITY);
  }

  /** Returns the earliest run of the first group among those with the fewest running jobs. */
  next(): { readonly entry: PositionEntry; readonly share: GroupShare; readonly dueAtMs: number } {
    let best = this.#first;
    if (this.hasGroups) {
      if (!this.#isDue(best)) best = best.next;
      for (let list = best.next; list !== this.#first && best.share.running > 0; list = list.next)
        if (list.share.running < best.share.running && this.#isDue(list)) best = list;
    }
    const entry = best.runs.head;
    return { entry, share: best.share, dueAtMs: this.#options.store.dueAtMs(entry) };
  }

  /** Returns the runs that will probably start next. */
  peek(count: number): readonly PositionEntry[] {
    const lists = this.#listInOrder()
      .filter(({ runs }) => runs.size > 0)
      .take(count)
      .toArray();
    const upcoming = lists.flatMap(({ runs }) => runs.peek(Math.floor(count / lists.length)));
    return [...new Set([this.next().entry, ...upcoming])].slice(0, count);
  }

  countDue(nowMs: number): number {
    return this.#ungrouped.runs.countDue(nowMs) + this.#byEntry.size;
  }

  groupOf(entry: PositionEntry): string | undefined {
    return this.#byEntry.get(entry)?.share.name ?? undefined;
  }

  push(entry: PositionEntry, group: string | undefined): void {
    const { store, nowMs } = this.#options;
    const list = group === undefined || store.dueAtMs(entry) > nowMs() ? this.#ungrouped : this.#listOf(group);
    if (list !== this.#ungrouped) this.#byEntry.set(entry, list);
    // This list stays linked while it is empty, but starts at the back like a new one.
    else if (list.runs.size === 0) this.moveToBack(list.share);
    list.runs.push(entry);
  }

  remove(entry: PositionEntry): void {
    const list = this.#byEntry.get(entry) ?? this.#ungrouped;
    list.runs.remove(entry);
    if (!this.#byEntry.delete(entry) || list.runs.size > 0) return;
    this.#unlink(list);
    this.#byShare.delete(list.share);
    this.#options.shares.release(list.share);
  }

  shareOf(entry: PositionEntry): GroupShare {
    return (this.#byEntry.get(entry) ?? this.#ungrouped).share;
  }

  moveToBack(share: GroupShare): void {
    if (!this.hasGroups) return;
    const list = share === this.#ungrouped.share ? this.#ungrouped : this.#byShare.get(share);
    if (list === undefined) return;
    this.#unlink(list);
    this.#append(list);
  }

  /** Releases the shares of a queue that is deleted. */
  close(): void {
    for (const { share } of this.#listInOrder()) this.#options.shares.release(share);
  }

  #isDue(list: GroupList): boolean {
    const { store, nowMs } = this.#options;
    return list !== this.#ungrouped || (list.runs.size > 0 && store.dueAtMs(list.runs.head) <= nowMs());
  }

  #listOf(group: string): GroupList {
    const { shares, store, onGroupOverflow } = this.#options;
    const share = shares.acquire(this.app, this.key.jobType, group);
    if (share.name === null) onGroupOverflow();
    const known = this.#byShare.get(share);
    if (known !== undefined) {
      shares.release(share);
      return known;
    }
    const list = new GroupList(share, store);
    this.#byShare.set(share, list);
    this.#append(list);
    return list;
  }

  *#listInOrder(): Generator<GroupList> {
    yield this.#first;
    for (let list = this.#first.next; list !== this.#first; list = list.next) yield list;
  }

  #append(list: GroupList): void {
    list.next = this.#first;
    list.previous = this.#first.previous;
    list.previous.next = list;
    list.next.previous = list;
  }

  #unlink(list: GroupList): void {
    if (this.#first === list) this.#first = list.next;
    list.previous.next = list.next;
    list.next.previous = list.previous;
  }
}
