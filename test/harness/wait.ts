const POLL_INTERVAL_MS = 50;

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/** Polls until a condition is true. On timeout, throws an error with the text from `describeFailure`. */
export async function until(
  condition: () => boolean | Promise<boolean>,
  describeFailure: () => string | Promise<string>,
  timeoutMs: number,
): Promise<void> {
  const deadlineMs = performance.now() + timeoutMs;
  while (!(await condition())) {
    if (performance.now() > deadlineMs) throw new Error(`timed out after ${timeoutMs} ms: ${await describeFailure()}`);
    await sleep(POLL_INTERVAL_MS);
  }
}

/** Sleeps for `ms`, but returns early once `isStopped` is true. */
export async function sleepUnless(isStopped: () => boolean, ms: number): Promise<void> {
  const untilMs = performance.now() + ms;
  for (let remainingMs = ms; remainingMs > 0 && !isStopped(); remainingMs = untilMs - performance.now()) {
    await sleep(Math.min(remainingMs, POLL_INTERVAL_MS));
  }
}
