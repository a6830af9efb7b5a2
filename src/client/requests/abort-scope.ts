/** The part of an `AbortSignal` that an `AbortScope` also has. */
export interface AbortSource {
  readonly aborted: boolean;
  readonly reason: unknown;
  addEventListener(type: 'abort', listener: () => void): void;
  removeEventListener(type: 'abort', listener: () => void): void;
}

/**
 * An `AbortController` that also aborts with its parent. Native signals are expensive and few requests are aborted, so
 * it creates one only for an API that needs it.
 */
export class AbortScope implements AbortSource {
  aborted = false;
  reason: unknown;
  readonly #parent: AbortSource | undefined;
  readonly #listeners = new Set<() => void>();
  readonly #onParentAbort = (): void => this.abort(this.#parent?.reason);
  #controller: AbortController | undefined;

  constructor(parent?: AbortSource) {
    this.#parent = parent;
    if (parent?.aborted) this.#onParentAbort();
    parent?.addEventListener('abort', this.#onParentAbort);
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    if (this.aborted) this.#controller.abort(this.reason);
    return this.#controller.signal;
  }

  addEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners.add(listener);
  }

  removeEventListener(_type: 'abort', listener: () => void): void {
    this.#listeners.delete(listener);
  }

  abort(reason: unknown = new DOMException('the request was aborted', 'AbortError')): void {
    if (this.aborted) return;
    this.aborted = true;
    this.reason = reason;
    this.#controller?.abort(reason);
    for (const listener of this.#listeners) listener();
  }

  /** Stops following the parent, which would otherwise keep this scope in memory. */
  detach(): void {
    this.#parent?.removeEventListener('abort', this.#onParentAbort);
  }
}
