import { sleep } from '../../harness/wait.ts';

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
