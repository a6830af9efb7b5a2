import { BLOOM_BYTES_PER_KEY, BloomFilter } from '../../../lib/collections/bloom-filter.ts';
import { KEY_FILTER_BYTES_MAX, KEY_FILTER_GROWTH_FACTOR, KEY_FILTER_KEYS_MIN } from '../projection-limits.ts';

/** Reads the next keys of the file, in order. An empty page ends the scan. */
type KeyScan = (after: string | null) => Promise<readonly string[]>;

interface Generation {
  readonly filter: BloomFilter;
  readonly capacity: number;
  /** The keys that the scan has found, and those that flushes have written since it began. */
  scanned: number;
  written: number;
}

/**
 * Proves that a key is not in the file. Nearly every request id and task key is new, and its lookup would make the
 * entry wait for the worker thread, which may be in the middle of a flush.
 *
 * Invariant: the filter in use contains every key of the file, except those that the overlay still holds (I4). A new
 * filter gets the keys of a scan, and all keys that leave the overlay after that scan has begun. It is used only once
 * the scan is complete. A Bloom filter cannot remove a key or grow, so a full one is replaced in the same way.
 */
export class KeyFilter {
  readonly #scan: KeyScan;
  readonly #keysMin: number;
  #current: Generation | null = null;
  #next: Generation | null = null;

  constructor(scan: KeyScan, keysMin = KEY_FILTER_KEYS_MIN) {
    this.#scan = scan;
    this.#keysMin = keysMin;
    this.reset();
  }

  excludes(key: string): boolean {
    return this.#current?.filter.mayContain(key) === false;
  }

  /** Call this between two entries, because it can turn a key that was excluded into one that needs a lookup. */
  add(key: string): void {
    for (const generation of [this.#current, this.#next]) {
      if (generation === null) continue;
      generation.filter.add(key);
      generation.written += 1;
    }
    this.#rebuildIfFull();
  }

  /** Starts over, after the file has been replaced. */
  reset(): void {
    this.#current = null;
    void this.#rebuild(0);
  }

  #rebuildIfFull(): void {
    if (this.#current === null || this.#next !== null) return;
    const { scanned, written, capacity } = this.#current;
    if (scanned + written > capacity) void this.#rebuild(scanned);
  }

  async #rebuild(expectedKeys: number): Promise<void> {
    const capacity = Math.max(this.#keysMin, KEY_FILTER_GROWTH_FACTOR * expectedKeys);
    const filter = new BloomFilter(Math.min(KEY_FILTER_BYTES_MAX, BLOOM_BYTES_PER_KEY * capacity));
    const next: Generation = { filter, capacity, scanned: 0, written: 0 };
    this.#next = next;
    for (let after: string | null | undefined = null; after !== undefined;) {
      const keys: readonly string[] | null = await this.#scan(after).catch(() => null);
      // A scan fails if the file is closed or corrupt. Lookups still work, and the repair of the file resets the filter.
      if (keys === null || this.#next !== next) return;
      for (const key of keys) filter.add(key);
      next.scanned += keys.length;
      after = keys.at(-1);
    }
    this.#current = next;
    this.#next = null;
    this.#rebuildIfFull();
  }
}
