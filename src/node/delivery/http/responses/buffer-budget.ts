/** A longer wait counts toward the timeout. Otherwise stalled hosts would hold their slots for one timeout per body. */
export const PAUSE_MS_MAX = 600_000;
/** From this wait on, a target that closes its connection may have reached its own write timeout. */
export const LONG_PAUSE_MS = 1_000;

interface OriginBodies {
  readonly admitted: Set<object>;
  /** In order of arrival, each with the function that resumes it. */
  readonly waiting: Map<object, () => void>;
}

/**
 * Limits the large bodies that a node buffers. An admitted body may grow to its full size, so it never waits again.
 * Each entry belongs to an attempt in flight, which bounds the maps.
 */
export class BufferBudget {
  readonly #origins = new Map<string, OriginBodies>();
  #free: number;

  constructor(bodiesMax: number) {
    this.#free = bodiesMax;
  }

  /** Returns false if the body must wait until `resume` is called. In both cases, `release` must follow. */
  acquire(origin: string, owner: object, resume: () => void): boolean {
    const bodies = this.#origins.getOrInsertComputed(origin, () => ({ admitted: new Set(), waiting: new Map() }));
    if (this.#tryAdmit(bodies, owner)) return true;
    bodies.waiting.set(owner, resume);
    return false;
  }

  release(origin: string, owner: object): void {
    const own = this.#origins.get(origin);
    own?.waiting.delete(owner);
    if (!own?.admitted.delete(owner)) return;
    this.#free += 1;
    for (const bodies of this.#origins.values())
      for (const [next, resume] of bodies.waiting) {
        if (!this.#tryAdmit(bodies, next)) break;
        bodies.waiting.delete(next);
        // undici's parser is not reentrant, even for another connection (`resume` in lib/dispatcher/client-h1.js).
        queueMicrotask(resume);
      }
    if (own.admitted.size === 0) this.#origins.delete(origin);
  }

  /** An origin leaves as much free as it holds, so a stalled one takes at most half. It can always have one body. */
  #tryAdmit({ admitted }: OriginBodies, owner: object): boolean {
    if (admitted.size >= Math.max(1, this.#free)) return false;
    admitted.add(owner);
    this.#free -= 1;
    return true;
  }
}
