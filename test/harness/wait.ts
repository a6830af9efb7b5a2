export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

const POLL_INTERVAL_MS = 20;
/** Lets a test with mocked timers wait for real sockets. */
const setRealTimeout = setTimeout;

/**
 * Polls until the condition holds. A target in the test process needs the event loop in order to respond, so each pause
 * is at least as long as the last check took. A slow check thus delays the target but never starves it.
 */
export async function until(
  condition: () => boolean | Promise<boolean>,
  describeFailure: () => string | Promise<string>,
  timeoutMs = 60_000,
): Promise<void> {
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const startedAtMs = performance.now();
    const result = condition();
    // For an asynchronous check, only the time until its first await counts.
    const tookMs = performance.now() - startedAtMs;
    if (await result) return;
    if (performance.now() > deadline) throw new Error(`timed out after ${timeoutMs} ms: ${await describeFailure()}`);
    await new Promise((resolve) => setRealTimeout(resolve, Math.max(POLL_INTERVAL_MS, Math.ceil(tookMs))));
  }
}

/** This timeout only ends a test that hangs. It is far longer than a heavily loaded machine needs. */
const TIMEOUT_MS = 90_000;
/** Many tests poll at the same time, so long waits back off. */
const INTERVAL_MS_MAX = 250;

/** Polls until `find` returns something other than false, null or undefined, and resolves to that value. */
export async function waitFor<Value>(
  find: () => Value | false | null | undefined | Promise<Value | false | null | undefined>,
  describeFailure: () => string | Promise<string>,
): Promise<Value> {
  const deadlineMs = performance.now() + TIMEOUT_MS;
  for (let intervalMs = 10; performance.now() < deadlineMs; intervalMs = Math.min(2 * intervalMs, INTERVAL_MS_MAX)) {
    const found = (await find()) ?? false;
    if (found !== false) return found;
    await sleep(intervalMs);
  }
  throw new Error(`timed out: ${await describeFailure()}`);
}

/** Sleeps for `ms`, but returns early once `isStopped` is true. */
export async function sleepUnless(isStopped: () => boolean, ms: number): Promise<void> {
  const untilMs = performance.now() + ms;
  for (let remainingMs = ms; remainingMs > 0 && !isStopped(); remainingMs = untilMs - performance.now()) {
    await sleep(Math.min(remainingMs, POLL_INTERVAL_MS));
  }
}
