/** A map is copied after this many additions, or as many as it has entries, whichever is more. */
export const RENEWED_AFTER = 256;

/**
 * A map for values that come and go by the thousand, such as requests under way.
 *
 * A Map moves to a new table after many deletions. If the table is in V8's old generation, so is the next one
 * (`OrderedHashTable::Rehash` in V8's `ordered-hash-table.cc`), and those that are left behind still point to their
 * values. So every value survives until the next full collection, however short its use was. A copy is young again.
 * An iteration may go on in the former copy, so nothing may be added during one.
 */
export class YoungMap<K, V> {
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
    if (this.#added > Math.max(RENEWED_AFTER, this.#map.size)) {
      this.#added = 0;
      this.#map = new Map(this.#map);
    }
    this.#map.set(key, value);
  }
  delete(key: K): void {
    this.#map.delete(key);
  }
  clear(): void {
    this.#map.clear();
  }
  values(): Iterable<V> {
    return this.#map.values();
  }
  [Symbol.iterator](): Iterator<[K, V]> {
    return this.#map.entries();
  }
}
