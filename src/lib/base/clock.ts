/**
 * The only source of time for the modules that do I/O. The pure modules receive the time as an input (invariant I9).
 */
export interface Clock {
  /** Wall-clock time in unix milliseconds. It may jump forward or back. */
  nowMs(): number;
  /** Milliseconds since an arbitrary origin. The value never decreases, so it is used for durations and leases. */
  monotonicMs(): number;
  /**
   * Calls `run` once, and never synchronously. The delay can be any number ≥ 0; with Infinity, the timer never fires. A
   * system timer may fire up to a millisecond early, so code that must not act early has to check the clock again.
   */
  setTimer(delayMs: number, run: () => void): Timer;
  /** Calls `run` once in the next event loop iteration, after all I/O that has already arrived has been read. */
  nextTurn(run: () => void): void;
}

/** Resolves after `ms`, or as soon as `signal` aborts. */
export const sleep = (clock: Pick<Clock, 'setTimer'>, ms: number, signal?: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    const finish = (): void => {
      timer.cancel();
      signal?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = clock.setTimer(ms, finish);
    signal?.addEventListener('abort', finish);
  });

/** Adapts a clock to the interface through which XState schedules delayed transitions. */
export const toActorClock = (clock: Pick<Clock, 'setTimer'>) => ({
  setTimeout: (run: () => void, delayMs: number): Timer => clock.setTimer(delayMs, run),
  clearTimeout: (timer: Timer): void => timer.cancel(),
});

export const waitForNextTurn = (clock: Clock): Promise<void> => new Promise((resolve) => clock.nextTurn(resolve));

/**
 * Cooperative yielding for long work on the event loop. Await the returned function after each step: it yields to other
 * work once every `intervalMs`.
 */
export function createPeriodicYield(intervalMs: number): () => Promise<void> {
  let startedAtMs = performance.now();
  return async () => {
    if (performance.now() - startedAtMs < intervalMs) return;
    await new Promise<void>((resolve) => setImmediate(resolve));
    startedAtMs = performance.now();
  };
}

export interface Timer {
  cancel(): void;
}

/**
 * The longest delay that setTimeout supports. Node fires longer timers immediately: one of 30 days fired after 2 ms.
 */
export const NODE_TIMER_MS_MAX = 2 ** 31 - 1;

const NEVER: Timer = { cancel() {} };

function setTimer(delayMs: number, run: () => void): Timer {
  if (Number.isNaN(delayMs)) throw new RangeError('a timer needs a delay in milliseconds, not NaN');
  if (delayMs === Number.POSITIVE_INFINITY) return NEVER;
  if (delayMs <= NODE_TIMER_MS_MAX) {
    const handle = setTimeout(run, Math.max(0, delayMs));
    return { cancel: () => clearTimeout(handle) };
  }
  const firesAtMs = performance.now() + delayMs;
  let handle: NodeJS.Timeout;
  const arm = (): void => {
    const remainingMs = firesAtMs - performance.now();
    if (remainingMs > NODE_TIMER_MS_MAX) handle = setTimeout(arm, NODE_TIMER_MS_MAX);
    else handle = setTimeout(run, Math.max(0, remainingMs));
  };
  arm();
  return { cancel: () => clearTimeout(handle) };
}

export const systemClock: Clock = {
  nowMs: () => Date.now(),
  monotonicMs: () => performance.now(),
  setTimer,
  nextTurn: (run) => {
    setImmediate(run);
  },
};

/** Resolves to null if the promise has not settled in time. */
export function resolveWithin<T>(clock: Pick<Clock, 'setTimer'>, ms: number, result: Promise<T>): Promise<T | null> {
  const { promise: timeout, resolve } = Promise.withResolvers<null>();
  const timer = clock.setTimer(ms, () => resolve(null));
  return Promise.race([result, timeout]).finally(() => timer.cancel());
}
