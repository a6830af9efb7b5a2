import { addToCount } from '../../../lib/collections/count-map.ts';

interface TableLimits {
  readonly typesMax: number;
  /** Below `typesMax`, so that one tenant cannot fill the table. */
  readonly typesPerNamespaceMax: number;
  /** A type that was not used for this long is evicted. */
  readonly idleMsMax: number;
}

/** A bounded map from the URL of a job type to its counters. */
export class JobTypeTable<Value> {
  readonly entries = new Map<string, { readonly namespace: string | null; readonly value: Value; usedAtMs: number }>();
  readonly #sizes = new Map<string | null, number>();
  readonly #limits: TableLimits;
  readonly #create: (url: string, atMs: number) => Value;

  constructor(limits: TableLimits, create: (url: string, atMs: number) => Value) {
    this.#limits = limits;
    this.#create = create;
  }

  hasRoom(namespace: string | null): boolean {
    const { typesMax, typesPerNamespaceMax } = this.#limits;
    return this.entries.size < typesMax && (this.#sizes.get(namespace) ?? 0) < typesPerNamespaceMax;
  }

  /** Returns the counters of a type, or null if it is new and does not fit. */
  use(url: string, namespace: string | null, atMs: number): Value | null {
    let entry = this.entries.get(url);
    if (entry === undefined) {
      if (!this.hasRoom(namespace)) return null;
      entry = { namespace, value: this.#create(url, atMs), usedAtMs: atMs };
      this.entries.set(url, entry);
      addToCount(this.#sizes, namespace, 1);
    }
    entry.usedAtMs = atMs;
    return entry.value;
  }

  evictIdle(nowMs: number): void {
    for (const [url, { namespace, usedAtMs }] of this.entries) {
      // A time in the future came from a clock that has been corrected.
      if (Math.abs(nowMs - usedAtMs) <= this.#limits.idleMsMax) continue;
      this.entries.delete(url);
      addToCount(this.#sizes, namespace, -1);
    }
  }
}
