import type { Clock, Timer } from '../../clock.ts';
import type { CallbackOutcome, CallbackRequest } from '../../dispatch/callback.ts';
import type { Sender } from '../../dispatch/sender.ts';
import { LIMITS_MAX, rateIntervalMs } from '../../tasks/named-limits.ts';
import type { NamedLimit } from '../../tasks/operation.ts';
import type { RateHolders } from '../due/limit-rates.ts';
import { DUE_LOOK_MS } from '../limits.ts';

interface KeepingRatesOptions {
  readonly sender: Sender;
  readonly clock: Pick<Clock, 'monotonicMs' | 'setTimer'>;
  readonly rateOf: (limit: string) => NamedLimit['rate'];
  readonly holders: Pick<RateHolders, 'firstAtMs'>;
}

interface Callback {
  readonly request: CallbackRequest;
  readonly mayStillSend: () => boolean;
  readonly settled: (outcome: CallbackOutcome) => void;
}

/** The callbacks of one limit. */
interface Line {
  /** Callbacks that wait for their turn, by key. */
  readonly waiting: Map<string, Callback>;
  timer: Timer | null;
  /** From when on the next one may be given to the sender, and from when on it may be written. */
  turnAtMs: number;
  writeAtMs: number;
}

/**
 * A sender that keeps the rates of named limits. The leader already makes its claims with pauses in between, but they
 * can arrive together, wait in line for their target, or take long to connect. So the rate is looked at twice: before a
 * callback is given to the sender, and when it is about to be written to its connection. If that is too soon, the
 * callback waits for another turn.
 */
export function keepingRates({ sender, clock, rateOf, holders }: KeepingRatesOptions): Sender {
  const lines = new Map<string, Line>();
  let isClosing = false;

  function lineOf(limit: string): Line {
    const known = lines.get(limit);
    if (known !== undefined) return known;
    if (lines.size >= LIMITS_MAX)
      for (const [name, { waiting }] of lines) if (waiting.size === 0 && rateOf(name) === undefined) lines.delete(name);
    const line: Line = { waiting: new Map(), timer: null, turnAtMs: 0, writeAtMs: 0 };
    lines.set(limit, line);
    return line;
  }

  /** Returns null if another node sends for this limit. */
  function nextAtMs(limit: string, time: 'turnAtMs' | 'writeAtMs', pause: number): number | null {
    const line = lineOf(limit);
    // The rate may have been raised since the last callback.
    line[time] = Math.min(line[time], clock.monotonicMs() + pause + EARLY_MS);
    const firstMs = holders.firstAtMs(limit, pause);
    return firstMs === null ? null : Math.max(line[time], firstMs);
  }

  function goOn(limit: string): void {
    const line = lineOf(limit);
    line.timer?.cancel();
    line.timer = null;
    for (const [key, callback] of line.waiting) {
      const nowMs = clock.monotonicMs();
      const rate = rateOf(limit);
      const pause = rate === undefined ? 0 : rateIntervalMs(rate, SPARE_MS);
      const atMs = rate === undefined ? nowMs : nextAtMs(limit, 'turnAtMs', pause);
      if (atMs !== null && atMs > nowMs) {
        line.timer = clock.setTimer(Math.min(atMs - nowMs, DUE_LOOK_MS), () => goOn(limit));
        return;
      }
      line.waiting.delete(key);
      if (atMs === null) withhold(callback);
      else {
        line.turnAtMs = nowMs + pause;
        give(limit, callback);
      }
    }
  }

  function give(limit: string, callback: Callback): void {
    let isTooSoon = false;
    const mayBeWritten = (): boolean => {
      isTooSoon = !takeWrite(limit);
      return !isTooSoon && callback.mayStillSend();
    };
    sender.send(callback.request, mayBeWritten, (outcome) => {
      if (isTooSoon) wait(limit, callback);
      else callback.settled(outcome);
    });
  }

  function takeWrite(limit: string): boolean {
    const rate = rateOf(limit);
    if (rate === undefined) return true;
    const pause = rateIntervalMs(rate, SPARE_MS);
    const nowMs = clock.monotonicMs();
    const atMs = nextAtMs(limit, 'writeAtMs', pause);
    if (atMs === null || nowMs < atMs - EARLY_MS) return false;
    lineOf(limit).writeAtMs = Math.max(atMs, nowMs) + pause;
    return true;
  }

  function wait(limit: string, callback: Callback): void {
    if (isClosing) {
      withhold(callback);
      return;
    }
    const { waiting, timer } = lineOf(limit);
    waiting.set(callback.request.key, callback);
    if (timer === null) goOn(limit);
  }

  /** Returns false if it does not wait here. */
  function takeBack(key: string): boolean {
    for (const { waiting } of lines.values()) {
      const callback = waiting.get(key);
      if (callback === undefined) continue;
      waiting.delete(key);
      withhold(callback);
      return true;
    }
    return false;
  }

  const withhold = ({ settled }: Callback): void =>
    queueMicrotask(() => settled({ kind: 'withheld', reason: 'may_not_send' }));

  return {
    send(request, mayStillSend, settled) {
      const { limit } = request;
      if (limit === undefined || rateOf(limit) === undefined) sender.send(request, mayStillSend, settled);
      else wait(limit, { request, mayStillSend, settled });
    },
    connect: (url, done) => sender.connect(url, done),
    get inFlight() {
      return [...lines.values()].reduce((sum, { waiting }) => sum + waiting.size, sender.inFlight);
    },
    get counts() {
      return sender.counts;
    },
    get busiest() {
      return sender.busiest;
    },
    withhold(key) {
      if (!takeBack(key)) sender.withhold(key);
    },
    cancel(key) {
      if (!takeBack(key)) sender.cancel(key);
    },
    close(graceMs) {
      isClosing = true;
      for (const { waiting } of lines.values()) for (const key of waiting.keys()) takeBack(key);
      return sender.close(graceMs);
    },
  };
}

/** This is less than at the leader, so that no line builds up. */
const SPARE_MS = 150;
/**
 * How much too soon a callback may be written, because the one before took longer to connect. The rest of SPARE_MS is
 * for differences on the way to the target.
 */
const EARLY_MS = 100;
