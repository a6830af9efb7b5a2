import type { Result } from '../../lib/base/result.ts';

/** The part of a run that the wait reads, as the API returns it. */
interface TestRun {
  readonly attempts?: readonly { readonly result?: string }[];
}

/** The requests for the task of a test notification. The command line and the dashboard each use their own client. */
interface TestRequests<Run, Failure> {
  /** Returns the task's state once it has finished, or after the duration `wait`. */
  readState(wait: string): Promise<Result<string | undefined, Failure>>;
  readRun(): Promise<Result<Run | undefined, Failure>>;
  cancel(): Promise<unknown>;
}

/** Each poll takes up to a second. Together they outlast the timeout of an attempt. */
const POLLS_MAX = 45;

/** Returns the run of a test notification once an attempt has ended, or when none has ended in time. */
export async function waitForTestRun<Run extends TestRun, Failure>(
  requests: TestRequests<Run, Failure>,
): Promise<Result<Run | undefined, Failure>> {
  for (let polls = 0; polls < POLLS_MAX; polls += 1) {
    const state = await requests.readState('1s');
    if (!state.ok) return state;
    const run = await requests.readRun();
    if (!run.ok || state.value !== 'scheduled') return run;
    if (findLastEndedAttempt(run.value?.attempts) !== undefined) break;
  }
  // The run would keep waiting for an unreachable target. If this request fails, the test expires within a minute.
  await requests.cancel();
  return requests.readRun();
}

export const findLastEndedAttempt = <Attempt extends { readonly result?: string }>(
  attempts: readonly Attempt[] = [],
): Attempt | undefined => attempts.findLast(({ result }) => result === 'succeeded' || result === 'failed');
