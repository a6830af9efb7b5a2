import { destinationOf } from '../../../tasks/callbacks/destination.ts';
import { type TargetState, transitionTarget } from '../../../tasks/lifecycle.ts';
import type { TargetRecovery } from '../../../tasks/retries/outage.ts';
import { IDLE_TARGET_TTL_MS, RECOVERY_IDLE_MS, RECOVERY_IDLE_WITH_BACKLOG_MS } from '../limits.ts';
import type { QueueGate } from '../queues/queue-key.ts';

/** The state of an origin, a route or a health check, as the API lists it and notifications report it. */
export abstract class TrackedTarget {
  readonly name: string;
  /** Null for an HTTP target. */
  readonly app: string | null;
  sinceMs = 0;
  /** The last status or error, such as `502` or `connect_refused`. */
  reason = '';
  failedAtMs = 0;
  backAtMs = 0;
  /** The notification URLs that have received a backlog notification in this outage. */
  readonly notified = new Set<string>();
  /** By notification URL: when its last reported token outage ended. The runs that waited then cause no further alert. */
  readonly tokenBackAtMs = new Map<string, number>();
  #state: TargetState = 'up';
  #delivered = 0;
  #deliveredAtMs = 0;
  #lastWaitingAtMs = 0;

  constructor(name: string) {
    this.name = name;
    this.app = destinationOf({ callback: { url: name } }).app;
  }

  /** Only the events of the target machine change it. */
  get state(): TargetState {
    return this.#state;
  }

  /** Whether the target covers all URLs under its name. */
  get isPrefix(): boolean {
    return true;
  }

  abstract get gates(): readonly QueueGate[];

  /** How many runs wait for the target. Only the leader has any. */
  get waiting(): number {
    return this.gates.reduce((sum, { waiting }) => sum + waiting, 0);
  }

  get oldestScheduledAtMs(): number | null {
    const atMs = this.gates.reduce(
      (min, gate) => (gate.waiting === 0 ? min : Math.min(min, gate.oldestScheduledAtMs)),
      Number.POSITIVE_INFINITY,
    );
    return Number.isFinite(atMs) ? atMs : null;
  }

  markDown(reason: string, sinceMs: number): void {
    this.reason = reason;
    if (this.#state === 'down') return;
    this.#state = transitionTarget(this.#state, 'FALL');
    this.sinceMs = sinceMs;
    this.#delivered = 0;
  }

  recover(nowMs: number): void {
    this.#state = transitionTarget(this.#state, 'ANSWER');
    this.backAtMs = nowMs;
    this.#deliveredAtMs = nowMs;
  }

  /** Ends an outage without a recovery. */
  reset(): void {
    if (this.#state !== 'up') this.#state = transitionTarget(this.#state, 'RESET');
  }

  countDelivery(scheduledAtMs: number, nowMs: number): void {
    if (this.#state !== 'returning' || scheduledAtMs >= this.backAtMs) return;
    this.#delivered += 1;
    this.#deliveredAtMs = nowMs;
  }

  /** When the recovery ends. Runs that keep failing for their own reasons extend it by a bounded time only. */
  get recoveredAtMs(): number {
    if (this.#state !== 'returning') return Number.POSITIVE_INFINITY;
    return this.#deliveredAtMs + (this.waiting === 0 ? RECOVERY_IDLE_MS : RECOVERY_IDLE_WITH_BACKLOG_MS);
  }

  finishRecovery(): void {
    this.#state = transitionTarget(this.#state, 'CATCH_UP');
    this.notified.clear();
    this.tokenBackAtMs.clear();
  }

  /**
   * Updates the idle timer, and returns whether the target gets no more requests, for example because its URL was
   * wrong. A single retry leaves its queue while in flight, so the timer also restarts whenever a call finds a waiting
   * run.
   */
  checkIdle(nowMs: number): boolean {
    this.#lastWaitingAtMs = this.waiting > 0 ? nowMs : Math.min(this.#lastWaitingAtMs, nowMs);
    return nowMs - Math.max(this.failedAtMs, this.#lastWaitingAtMs) >= IDLE_TARGET_TTL_MS;
  }

  /** Clamps the stored times to now, in case of a backward clock step. */
  clamp(nowMs: number): void {
    this.sinceMs = Math.min(this.sinceMs, nowMs);
    this.failedAtMs = Math.min(this.failedAtMs, nowMs);
    this.backAtMs = Math.min(this.backAtMs, nowMs);
    this.#deliveredAtMs = Math.min(this.#deliveredAtMs, nowMs);
  }

  toRecovery(): TargetRecovery {
    const { name: target, sinceMs, reason, backAtMs, waiting } = this;
    return {
      target,
      sinceMs,
      reason,
      backAtMs,
      delivered: this.#delivered,
      tookMs: this.#deliveredAtMs - backAtMs,
      waiting,
    };
  }
}
