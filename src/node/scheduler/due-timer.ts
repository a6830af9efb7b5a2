import type { Clock, Timer } from '../../lib/base/clock.ts';
import { MISFIRE_AFTER_MS } from '../../tasks/limits.ts';
import { DUE_POLL_INTERVAL_MS } from '../delivery/limits.ts';

interface DueTimerCallbacks {
  /** Called when a run may be due. */
  readonly poll: () => void;
  /**
   * Called when no turn has run for a while, because the machine was suspended or the clock was stepped. Runs that
   * became due in that time are misfires.
   */
  readonly onStall: (nowMs: number) => void;
}

/** Wakes the scheduler at the next due time. Each sleep is capped, because the wall clock can be stepped. */
export class DueTimer {
  readonly #clock: Clock;
  readonly #callbacks: DueTimerCallbacks;
  #timer: Timer | null = null;
  /** The time of the last stall check, by the wall clock. Infinity while this node is not the leader. */
  #checkedAtMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, callbacks: DueTimerCallbacks) {
    this.#clock = clock;
    this.#callbacks = callbacks;
  }

  /** Sets the timer, or cancels it if `nextAtMs` is null. Returns whether that time has already passed. */
  set(nextAtMs: number | null): boolean {
    const nowMs = this.#clock.nowMs();
    this.checkStall(nowMs);
    const untilNextMs = (nextAtMs ?? Number.POSITIVE_INFINITY) - nowMs;
    // In a burst, this runs after every request, so the existing timer is reused.
    if (untilNextMs <= 0 && this.#timer !== null) return true;
    this.#timer?.cancel();
    this.#timer = null;
    if (nextAtMs === null) return false;
    const delayMs = untilNextMs <= 0 ? DUE_POLL_INTERVAL_MS : Math.min(DUE_POLL_INTERVAL_MS, untilNextMs);
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = null;
      this.#callbacks.poll();
    });
    return untilNextMs <= 0;
  }

  /**
   * Detects a stall. Call it in each turn, before deciding on any due run. A leader has several turns a second even
   * when idle, so a long gap means a stall.
   */
  checkStall(nowMs: number): void {
    if (nowMs - this.#checkedAtMs > MISFIRE_AFTER_MS) this.#callbacks.onStall(nowMs);
    this.#checkedAtMs = nowMs;
  }

  /** Cancels the timer and stall detection when this node loses leadership. */
  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#checkedAtMs = Number.POSITIVE_INFINITY;
  }
}
