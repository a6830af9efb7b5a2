import type { Clock, Timer } from '../../clock.ts';
import { MISFIRE_AFTER_MS } from '../../tasks/limits.ts';
import { DUE_LOOK_MS } from '../limits.ts';

interface DueTimerCalls {
  /** A run may be due. */
  readonly poll: () => void;
  /** No turn has run for a while: the machine was suspended, or the clock was set. Runs due meanwhile were missed. */
  readonly onStall: (nowMs: number) => void;
}

/** Sleeps until the next due time, but never for long, because clocks can be set. */
export class DueTimer {
  readonly #clock: Clock;
  readonly #calls: DueTimerCalls;
  #timer: Timer | null = null;
  /** By the wall clock. Infinity while this node does not lead. */
  #checkedAtMs = Number.POSITIVE_INFINITY;

  constructor(clock: Clock, calls: DueTimerCalls) {
    this.#clock = clock;
    this.#calls = calls;
  }

  /** Null means that there is nothing to wait for. Returns whether it is due already. */
  set(nextAtMs: number | null): boolean {
    const nowMs = this.#clock.nowMs();
    this.checkStall(nowMs);
    const untilNextMs = (nextAtMs ?? Number.POSITIVE_INFINITY) - nowMs;
    // In a burst, this is called at the end of each request. The timer that is set is good enough.
    if (untilNextMs <= 0 && this.#timer !== null) return true;
    this.#timer?.cancel();
    this.#timer = null;
    if (nextAtMs === null) return false;
    const delayMs = untilNextMs <= 0 ? DUE_LOOK_MS : Math.min(DUE_LOOK_MS, untilNextMs);
    this.#timer = this.#clock.setTimer(delayMs, () => {
      this.#timer = null;
      this.#calls.poll();
    });
    return untilNextMs <= 0;
  }

  /**
   * Has to be called in each turn, before something is decided on that is due. A node that leads has a turn several
   * times a second, also when nothing is due soon.
   */
  checkStall(nowMs: number): void {
    if (nowMs - this.#checkedAtMs > MISFIRE_AFTER_MS) this.#calls.onStall(nowMs);
    this.#checkedAtMs = nowMs;
  }

  /** This node does not lead any more. */
  stop(): void {
    this.#timer?.cancel();
    this.#timer = null;
    this.#checkedAtMs = Number.POSITIVE_INFINITY;
  }
}
