/**
 * A `YoungGenerationMap` copies its Map after this many insertions, or after as many insertions as it has entries, whichever is
 * more.
 */
export const MIN_INSERTIONS_BETWEEN_COPIES = 256;

/**
 * A map that keeps its table in V8's young generation, for high-churn values such as in-flight requests.
 *
 * A Map rehashes into a new table after many deletions. If the table is in the old generation, so is its successor
 * (`OrderedHashTable::Rehash` in V8's `ordered-hash-table.cc`), and the abandoned tables still reference their values.
 * Every value then survives until the next full collection, however briefly it was used. A copy of the Map is young
 * again. An iterator may continue over the previous copy, so nothing may be inserted during an iteration.
 */
export class YoungGenerationMap<K, V> {
  #map = new Map<K, V>();
  #added = 0;

  get size(): number {
    return this.#map.size;
  }
  has(key: K): boolean {
    return this.#map.has(key);
  }
  get(key: K): V | undefined {
    return this.#map.get(key);
  }
  set(key: K, value: V): void {
    this.#added += 1;
    if (this.#added > Math.max(MIN_INSERTIONS_BETWEEN_COPIES, this.#map.size)) {
      this.#added = 0;
      this.#map = new Map(this.#map);
    }
    this.#map.set(key, value);
  }
  delete(key: K): boolean {
    return this.#map.delete(key);
  }
  clear(): void {
    this.#map.clear();
  }
  keys(): MapIterator<K> {
    return this.#map.keys();
  }
  values(): MapIterator<V> {
    return this.#map.values();
  }
  [Symbol.iterator](): MapIterator<[K, V]> {
    return this.#map.entries();
  }
}
