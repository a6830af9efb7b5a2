import type { Clock, Timer } from '../../lib/base/clock.ts';
import { SEND_LEASE_MS, SEND_LEASE_RENEW_MS } from './limits.ts';

interface SendLeaseOptions {
  readonly clock: Clock;
  /** Resolves to whether a majority has confirmed the leader after this was called. */
  readonly confirm: () => Promise<boolean>;
  /** Whether this is a single-node cluster, which has no failover and needs no lease. */
  readonly isSingleNode: () => boolean;
}

/**
 * The send lease is a node's time-limited right to send callbacks. A leader that the node cannot reach may have
 * cancelled a claim, so the node sends only for a limited time after it has confirmed the leader. The lease runs from
 * when the confirmation was *requested*, on the monotonic clock. A leader that cancels a claim waits until the node has
 * applied that, or until its lease must have expired (I6).
 */
export class SendLease {
  readonly #options: SendLeaseOptions;
  #untilMs = Number.NEGATIVE_INFINITY;
  #isRenewing = false;
  #timer: Timer | null = null;
  #waiting: ((held: boolean) => void)[] = [];
  #isNeeded = (): boolean => false;

  constructor(options: SendLeaseOptions) {
    this.#options = options;
  }

  /** Keeps the lease renewed in the background while there is anything to send. */
  renewWhile(isNeeded: () => boolean): void {
    this.#isNeeded = isNeeded;
  }

  get isHeld(): boolean {
    const { isSingleNode, clock } = this.#options;
    return isSingleNode() || clock.monotonicMs() < this.#untilMs;
  }

  /**
   * Call this before sending. The request may be queued, so the remaining lease must be long enough: a lease that is a
   * second old is renewed now. Returns whether the lease is held.
   */
  renewIfNeeded(): boolean {
    if (this.#options.isSingleNode()) return true;
    const remainingMs = this.#untilMs - this.#options.clock.monotonicMs();
    if (remainingMs <= SEND_LEASE_MS - SEND_LEASE_RENEW_MS) this.#renew();
    this.#armTimer();
    return remainingMs > 0;
  }

  /** Resolves to whether the lease is held: immediately if it is, otherwise after one renewal attempt. */
  acquire(): Promise<boolean> {
    if (this.renewIfNeeded()) return Promise.resolve(true);
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    for (const resolve of this.#waiting.splice(0)) resolve(false);
  }

  #renew(): void {
    if (this.#isRenewing) return;
    this.#isRenewing = true;
    const requestedAtMs = this.#options.clock.monotonicMs();
    const onResponse = (confirmed: boolean): void => {
      this.#isRenewing = false;
      if (confirmed) this.#untilMs = Math.max(this.#untilMs, requestedAtMs + SEND_LEASE_MS);
      const { isHeld } = this;
      for (const resolve of this.#waiting.splice(0)) resolve(isHeld);
    };
    this.#options.confirm().then(onResponse, () => onResponse(false));
  }

  /** Renews the lease while it is needed, so that callbacks seldom wait for it. */
  #armTimer(): void {
    if (this.#timer !== null) return;
    this.#timer = this.#options.clock.setTimer(SEND_LEASE_RENEW_MS, () => {
      this.#timer = null;
      if (!this.#isNeeded()) return;
      this.#renew();
      this.#armTimer();
    });
  }
}
