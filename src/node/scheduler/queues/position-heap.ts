import { Heap } from '../../../lib/collections/heap.ts';
import type { PositionEntry, PositionStore } from './position-store.ts';

const CAPACITY_MIN = 4;

/** The entries of one queue as an indexed binary heap: earliest first, and any entry is removed in O(log n). */
export class PositionHeap {
  readonly #store: PositionStore;
  #entries = new Int32Array(CAPACITY_MIN);
  #size = 0;

  constructor(store: PositionStore) {
    this.#store = store;
  }

  get size(): number {
    return this.#size;
  }
  /** The earliest entry. The heap must not be empty. */
  get head(): PositionEntry {
    return this.#at(0);
  }

  push(entry: PositionEntry): void {
    if (this.#size === this.#entries.length) this.#resize(2 * this.#size);
    this.#size += 1;
    this.#siftUp(entry, this.#size - 1);
  }

  remove(entry: PositionEntry): void {
    this.#size -= 1;
    const last = this.#at(this.#size);
    if (last !== entry) this.#siftUp(last, this.#siftDown(last, this.#store.heapIndex(entry)));
    if (this.#size > CAPACITY_MIN && 4 * this.#size < this.#entries.length) this.#resize(2 * this.#size);
  }

  /** Returns the earliest entries, in order, without removing them. */
  peek(count: number): readonly PositionEntry[] {
    const frontier = new Heap<number>((a, b) => this.#store.compare(this.#at(a), this.#at(b)));
    const found: PositionEntry[] = [];
    for (let index: number | undefined = 0; index !== undefined && found.length < count; index = frontier.pop()) {
      found.push(this.#at(index));
      for (const child of [2 * index + 1, 2 * index + 2]) if (child < this.#size) frontier.push(child);
    }
    return found;
  }

  /** Counts the entries that are due by this time, skipping the subtrees of later entries. */
  countDue(nowMs: number, index = 0): number {
    if (index >= this.#size || this.#store.dueAtMs(this.#at(index)) > nowMs) return 0;
    return 1 + this.countDue(nowMs, 2 * index + 1) + this.countDue(nowMs, 2 * index + 2);
  }

  #siftUp(entry: PositionEntry, from: number): void {
    let index = from;
    while (index > 0) {
      const parent = (index - 1) >> 1;
      const above = this.#at(parent);
      if (this.#store.compare(above, entry) <= 0) break;
      this.#put(above, index);
      index = parent;
    }
    this.#put(entry, index);
  }

  /** Moves smaller children up, and returns the index that this leaves for the entry. */
  #siftDown(entry: PositionEntry, from: number): number {
    let index = from;
    for (let child = 2 * index + 1; child < this.#size; child = 2 * index + 1) {
      if (child + 1 < this.#size && this.#store.compare(this.#at(child + 1), this.#at(child)) < 0) child += 1;
      const below = this.#at(child);
      if (this.#store.compare(below, entry) >= 0) break;
      this.#put(below, index);
      index = child;
    }
    return index;
  }

  #resize(capacity: number): void {
    const entries = new Int32Array(capacity);
    entries.set(this.#entries.subarray(0, this.#size));
    this.#entries = entries;
  }

  #at(index: number): PositionEntry {
    return this.#entries[index] as PositionEntry;
  }
  #put(entry: PositionEntry, index: number): void {
    this.#entries[index] = entry;
    this.#store.setHeapIndex(entry, index);
  }
}
