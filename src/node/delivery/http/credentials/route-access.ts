interface ReceivedToken {
  readonly receivedAtMs: number;
}

/** Providers charge for tokens, so the wait for a renewal doubles while a route keeps refusing them. */
const RENEWAL_WAIT_MS_MIN = 60_000;
const RENEWAL_WAIT_MS_MAX = 900_000;

/** How one route has responded to the tokens of one client. All times are by the monotonic clock. */
export class RouteAccess {
  #hasWorked = false;
  #isRefusing = false;
  #firstUnauthorized: ReceivedToken | null = null;
  #waitStartedAtMs = Number.NEGATIVE_INFINITY;
  #waitMs = 0;

  /** A new token may have a role that this one lacks. The condition on its age lets routes share a renewal. */
  needsNewToken(token: ReceivedToken, nowMs: number): boolean {
    return this.#isRefusing && nowMs >= Math.max(this.#waitStartedAtMs, token.receivedAtMs) + this.#waitMs;
  }

  /** Whether a 401 suggests a revoked token, rather than a route that accepts none. */
  suggestsRevocation(token: ReceivedToken): boolean {
    return this.#hasWorked || token === this.#firstUnauthorized;
  }

  recordSuccess(token: ReceivedToken): void {
    this.#hasWorked = true;
    // A success with the refused token may belong to another task, which needs fewer roles.
    if (token.receivedAtMs > this.#waitStartedAtMs) this.#isRefusing = false;
  }

  recordRefusal(status: 401 | 403, token: ReceivedToken, nowMs: number): void {
    if (status === 401) this.#firstUnauthorized ??= token;
    if (status === 401 && this.#hasWorked) return;
    const waitedMs = nowMs - this.#waitStartedAtMs;
    const isFirst = !this.#isRefusing && waitedMs > 2 * RENEWAL_WAIT_MS_MAX;
    this.#isRefusing = true;
    if (!isFirst && (waitedMs < this.#waitMs || token.receivedAtMs <= this.#waitStartedAtMs)) return;
    this.#waitMs = isFirst ? RENEWAL_WAIT_MS_MIN : Math.min(2 * this.#waitMs, RENEWAL_WAIT_MS_MAX);
    this.#waitStartedAtMs = nowMs;
  }
}
