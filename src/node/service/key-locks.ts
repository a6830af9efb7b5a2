import { YoungGenerationMap } from '../../lib/collections/young-map.ts';

export interface KeyLock {
  readonly key: string;
  /** Resolves when this lock is held. Undefined if it was free, so that its holder need not wait for a microtask. */
  readonly acquired: Promise<void> | undefined;
  readonly released: PromiseWithResolvers<void>;
}

/** A first-come, first-served lock for each key. */
export class KeyLocks {
  /** The newest request for each key that is locked. */
  readonly #newest = new YoungGenerationMap<string, KeyLock>();

  /** Queues for the lock. The caller awaits `acquired`, and must release the lock. */
  request(key: string): KeyLock {
    const lock: KeyLock = { key, acquired: this.#newest.get(key)?.released.promise, released: Promise.withResolvers() };
    this.#newest.set(key, lock);
    return lock;
  }

  release(lock: KeyLock): void {
    if (this.#newest.get(lock.key) === lock) this.#newest.delete(lock.key);
    lock.released.resolve();
  }

  /** Resolves when all who have requested the lock so far have released it. Undefined if it is free. */
  whenReleased(key: string): Promise<void> | undefined {
    return this.#newest.get(key)?.released.promise;
  }
}
