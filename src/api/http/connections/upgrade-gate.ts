import type { Clock, Timer } from '../../../lib/base/clock.ts';
import { UPGRADE_GATE_POLL_INTERVAL_MS, UPGRADE_UNREADY_GRACE_MS } from '../limits.ts';
import { type ApiError, apiError } from '../responses/api-error.ts';

interface UpgradeGateOptions {
  readonly clock: Pick<Clock, 'monotonicMs' | 'setTimer'>;
  readonly isDrained: () => boolean;
  readonly isReady: () => boolean;
}

const DRAINED_ERROR = apiError('stopping', 'this node is drained and sends no callbacks: connect to another node');
const UNREADY_ERROR = apiError('no_leader', 'this node is not ready and sends no callbacks: connect to another node');

/**
 * Moves workers of the Upgrade protocol off a node that gets no claims. Such a worker stays on its node for as long as
 * the connection is open, so the gate rejects new upgrades and then closes the existing connections.
 */
export class UpgradeGate {
  readonly #options: UpgradeGateOptions;
  readonly #closers = new Set<() => void>();
  #unreadySinceMs: number | null = null;
  #timer: Timer | null = null;

  constructor(options: UpgradeGateOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.check() !== null) {
      for (const close of this.#closers) close();
      this.#closers.clear();
    }
    this.#timer = this.#options.clock.setTimer(UPGRADE_GATE_POLL_INTERVAL_MS, () => this.start());
  }

  stop(): void {
    this.#timer?.cancel();
  }

  /** Returns the error for a new upgrade, or null if the node accepts it. */
  check(): ApiError | null {
    const { clock, isDrained, isReady } = this.#options;
    const nowMs = clock.monotonicMs();
    this.#unreadySinceMs = isReady() ? null : (this.#unreadySinceMs ?? nowMs);
    if (isDrained()) return DRAINED_ERROR;
    return nowMs - (this.#unreadySinceMs ?? nowMs) >= UPGRADE_UNREADY_GRACE_MS ? UNREADY_ERROR : null;
  }

  /** Registers a function that closes a connection once it is idle. Returns a function that removes it. */
  track(closeWhenIdle: () => void): () => void {
    this.#closers.add(closeWhenIdle);
    return () => void this.#closers.delete(closeWhenIdle);
  }
}
