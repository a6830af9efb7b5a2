import type { TaskId } from '../../../tasks/task.ts';
import type { QueuePosition } from './queue-key.ts';

/**
 * Compact storage for queued runs: 32 bytes each in typed arrays, which the garbage collector does not trace. An entry
 * is in one hash chain, by task and run, and in the binary heap of its queue.
 */

/** The index of an entry in a `PositionStore`. */
export type PositionEntry = number;
export const NO_ENTRY: PositionEntry = -1;

/** Entries are allocated in chunks, so growing copies nothing. */
const CHUNK_BITS = 10;
const CHUNK_ENTRIES = 1 << CHUNK_BITS;
const WORDS_PER_ENTRY = 8;
/** The 32-bit words of an entry. The first two hold the due time. `NEXT` links a hash chain, or the free list. */
const ID_LOW = 2;
const ID_HIGH = 3;
const RUN = 4;
const QUEUE = 5;
const HEAP_INDEX = 6;
const NEXT = 7;
/** Runs are numbered from 1. */
const NO_RUN = 0;
const BUCKETS_MIN = 256;

const idView = new DataView(new ArrayBuffer(8));

export class PositionStore {
  #words: Int32Array[] = [];
  #times: Float64Array[] = [];
  #buckets = new Int32Array(BUCKETS_MIN).fill(NO_ENTRY);
  #free = NO_ENTRY;
  #allocated = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  find(taskId: TaskId, run: number | null): PositionEntry {
    if (this.#size === 0) return NO_ENTRY;
    const runWord = run ?? NO_RUN;
    idView.setBigUint64(0, BigInt(taskId));
    const high = idView.getInt32(0);
    const low = idView.getInt32(4);
    let entry = this.#buckets[this.#bucketOf(low, high, runWord)] as PositionEntry;
    while (
      entry !== NO_ENTRY &&
      (this.#get(entry, ID_LOW) !== low ||
        this.#get(entry, ID_HIGH) !== high ||
        this.#get(entry, RUN) >>> 0 !== runWord)
    )
      entry = this.#get(entry, NEXT);
    return entry;
  }

  /** Adds an entry. The run must not have one already. */
  add({ dueAtMs, taskId, run }: QueuePosition, queueId: number): PositionEntry {
    if (this.#size >= 2 * this.#buckets.length) this.#rehash();
    const entry = this.#allocate();
    idView.setBigUint64(0, BigInt(taskId));
    (this.#times[entry >> CHUNK_BITS] as Float64Array)[(entry & (CHUNK_ENTRIES - 1)) * (WORDS_PER_ENTRY / 2)] = dueAtMs;
    this.#set(entry, ID_HIGH, idView.getInt32(0));
    this.#set(entry, ID_LOW, idView.getInt32(4));
    this.#set(entry, RUN, run ?? NO_RUN);
    this.#set(entry, QUEUE, queueId);
    this.#link(entry);
    this.#size += 1;
    return entry;
  }

  delete(entry: PositionEntry): void {
    const bucket = this.#bucketOfEntry(entry);
    let previous = this.#buckets[bucket] as PositionEntry;
    if (previous === entry) this.#buckets[bucket] = this.#get(entry, NEXT);
    else {
      while (this.#get(previous, NEXT) !== entry) previous = this.#get(previous, NEXT);
      this.#set(previous, NEXT, this.#get(entry, NEXT));
    }
    this.#set(entry, NEXT, this.#free);
    this.#free = entry;
    this.#size -= 1;
    if (this.#size === 0 && this.#words.length > 1) this.clear();
  }

  clear(): void {
    this.#words = [];
    this.#times = [];
    this.#buckets = new Int32Array(BUCKETS_MIN).fill(NO_ENTRY);
    this.#free = NO_ENTRY;
    this.#allocated = 0;
    this.#size = 0;
  }

  dueAtMs(entry: PositionEntry): number {
    return (this.#times[entry >> CHUNK_BITS] as Float64Array)[
      (entry & (CHUNK_ENTRIES - 1)) * (WORDS_PER_ENTRY / 2)
    ] as number;
  }
  position(entry: PositionEntry): QueuePosition {
    idView.setInt32(0, this.#get(entry, ID_HIGH));
    idView.setInt32(4, this.#get(entry, ID_LOW));
    const taskId = String(idView.getBigUint64(0)) as TaskId;
    const runWord = this.#get(entry, RUN) >>> 0;
    return { dueAtMs: this.dueAtMs(entry), taskId, run: runWord === NO_RUN ? null : runWord };
  }
  queueId(entry: PositionEntry): number {
    return this.#get(entry, QUEUE);
  }
  heapIndex(entry: PositionEntry): number {
    return this.#get(entry, HEAP_INDEX);
  }
  setHeapIndex(entry: PositionEntry, index: number): void {
    this.#set(entry, HEAP_INDEX, index);
  }

  /** The same order as `compareDuePositions`. Task ids have 63 bits, so the high word is never negative. */
  compare(a: PositionEntry, b: PositionEntry): number {
    return (
      this.dueAtMs(a) - this.dueAtMs(b) ||
      this.#get(a, ID_HIGH) - this.#get(b, ID_HIGH) ||
      (this.#get(a, ID_LOW) >>> 0) - (this.#get(b, ID_LOW) >>> 0) ||
      (this.#get(a, RUN) >>> 0) - (this.#get(b, RUN) >>> 0)
    );
  }

  #allocate(): PositionEntry {
    const reused = this.#free;
    if (reused !== NO_ENTRY) {
      this.#free = this.#get(reused, NEXT);
      return reused;
    }
    if (this.#allocated === this.#words.length * CHUNK_ENTRIES) {
      const words = new Int32Array(CHUNK_ENTRIES * WORDS_PER_ENTRY);
      this.#words.push(words);
      this.#times.push(new Float64Array(words.buffer));
    }
    this.#allocated += 1;
    return this.#allocated - 1;
  }

  #link(entry: PositionEntry): void {
    const bucket = this.#bucketOfEntry(entry);
    this.#set(entry, NEXT, this.#buckets[bucket] as PositionEntry);
    this.#buckets[bucket] = entry;
  }

  /**
   * Grows the hash table. The store is at its largest size so far, so the free list is empty and every allocated entry
   * is live.
   */
  #rehash(): void {
    this.#buckets = new Int32Array(4 * this.#buckets.length).fill(NO_ENTRY);
    for (let entry = 0; entry < this.#allocated; entry += 1) this.#link(entry);
  }

  #bucketOfEntry(entry: PositionEntry): number {
    return this.#bucketOf(this.#get(entry, ID_LOW), this.#get(entry, ID_HIGH), this.#get(entry, RUN));
  }
  /** Multiplicative hashing: the top bits of the product select the bucket. */
  #bucketOf(low: number, high: number, run: number): number {
    const hash = Math.imul(low ^ Math.imul(high ^ Math.imul(run, 0x27d4eb2f), 0x85ebca6b), 0x9e3779b1);
    return hash >>> (Math.clz32(this.#buckets.length) + 1);
  }

  #get(entry: PositionEntry, word: number): number {
    return (this.#words[entry >> CHUNK_BITS] as Int32Array)[
      (entry & (CHUNK_ENTRIES - 1)) * WORDS_PER_ENTRY + word
    ] as number;
  }
  #set(entry: PositionEntry, word: number, value: number): void {
    (this.#words[entry >> CHUNK_BITS] as Int32Array)[(entry & (CHUNK_ENTRIES - 1)) * WORDS_PER_ENTRY + word] = value;
  }
}
