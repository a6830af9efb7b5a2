import { YoungGenerationMap } from './young-map.ts';

const EMPTY: ReadonlySet<never> = new Set();

/** Maps each key to a set of values, in insertion order. A key without values takes no memory. */
export class SetMap<Key, Value> {
  readonly #sets = new YoungGenerationMap<Key, Set<Value>>();

  get size(): number {
    return this.#sets.size;
  }

  get(key: Key): ReadonlySet<Value> {
    return this.#sets.get(key) ?? EMPTY;
  }

  add(key: Key, value: Value): void {
    const values = this.#sets.get(key);
    if (values === undefined) this.#sets.set(key, new Set<Value>().add(value));
    else values.add(value);
  }

  delete(key: Key, value: Value): void {
    const values = this.#sets.get(key);
    if (values?.delete(value) && values.size === 0) this.#sets.delete(key);
  }

  /** No key may be added during the iteration (see `YoungGenerationMap`). */
  entries(): MapIterator<[Key, ReadonlySet<Value>]> {
    return this.#sets[Symbol.iterator]();
  }
}
