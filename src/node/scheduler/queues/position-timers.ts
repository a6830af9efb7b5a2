import { PositionHeap } from './position-heap.ts';
import { NO_ENTRY, PositionStore } from './position-store.ts';
import type { QueuedRef, QueuePosition } from './queue-key.ts';

/** At most one time for each run, earliest first. */
export class PositionTimers {
  readonly #store = new PositionStore();
  #heap = new PositionHeap(this.#store);

  /** Infinity if no time is set. */
  get nextAtMs(): number {
    return this.#heap.size === 0 ? Number.POSITIVE_INFINITY : this.#store.dueAtMs(this.#heap.head);
  }

  has({ taskId, run }: QueuedRef): boolean {
    return this.#store.find(taskId, run) !== NO_ENTRY;
  }

  /** Replaces the time of a run. Infinity removes it. */
  set({ taskId, run }: QueuedRef, atMs: number): void {
    const existing = this.#store.find(taskId, run);
    if (existing !== NO_ENTRY) {
      this.#heap.remove(existing);
      this.#store.delete(existing);
    }
    if (Number.isFinite(atMs)) this.#heap.push(this.#store.add({ taskId, run, dueAtMs: atMs }, 0));
  }

  /** Sets the time of a run, unless it has an earlier one. */
  setIfEarlier(ref: QueuedRef, atMs: number): void {
    const existing = this.#store.find(ref.taskId, ref.run);
    if (existing === NO_ENTRY || atMs < this.#store.dueAtMs(existing)) this.set(ref, atMs);
  }

  /** Removes and returns the earliest runs whose time has come. */
  takeDue(nowMs: number, countMax: number): readonly QueuePosition[] {
    const due: QueuePosition[] = [];
    while (due.length < countMax && this.#heap.size > 0 && this.nextAtMs <= nowMs) {
      const position = this.#store.position(this.#heap.head);
      this.set(position, Number.POSITIVE_INFINITY);
      due.push(position);
    }
    return due;
  }

  clear(): void {
    this.#store.clear();
    this.#heap = new PositionHeap(this.#store);
  }
}
