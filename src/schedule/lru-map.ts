import { setBounded } from '../lib/collections/recent-map.ts';

/**
 * An LRU cache: a map with a maximum size that evicts the least recently used entries. Use it only where an evicted
 * entry costs time but never changes a result.
 */
interface LruMap<K, V> {
  get(key: K): V | undefined;
  set(key: K, value: V): void;
  readonly size: number;
}

export function createLruMap<K, V extends object | number | string>(entriesMax: number): LruMap<K, V> {
  const entries = new Map<K, V>();
  return {
    get(key) {
      const value = entries.get(key);
      if (value !== undefined && entries.size > entriesMax / 2) {
        entries.delete(key);
        entries.set(key, value);
      }
      return value;
    },
    set: (key, value) => setBounded(entries, key, value, entriesMax),
    get size() {
      return entries.size;
    },
  };
}
