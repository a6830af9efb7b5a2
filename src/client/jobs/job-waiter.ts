import { isCloudflare, runUntraced } from '../async-context.ts';
import { XcronError } from '../errors.ts';
import { type createRequestSender, isRetryable, sleep } from '../requests/retry.ts';
import type { EndedJob, JobWaiter } from './job-task-client.ts';

/** The maximum of `POST /v1/jobs/results`. */
const POLL_JOBS_MAX = 2_000;
/** How many long polls there may be in addition to those that the number of jobs requires. */
const SPARE_POLLS = 2;
/** A larger poll waits longer, so that it is repeated less often. The largest waits 10 s, which proxies allow. */
const WAIT_MS_PER_JOB = 5;
const WAIT_MS_MIN = 2_000;
/** While all long polls are in use, new jobs share one poll with this wait. It is the longest that they are queued. */
const SHORT_WAIT_MS = 50;
export const RETRY_DELAY_MS = 1_000;

interface AwaitedJob {
  readonly id: string;
  readonly run: number;
  readonly resolve: (ended: EndedJob | null) => void;
  readonly reject: (error: unknown) => void;
  /** Removes the job from its poll. */
  leave?: () => void;
}

interface PollResponse {
  readonly items: readonly (EndedJob & { readonly index: number })[];
  readonly retry_after_ms: number;
}

/** Waits for any number of jobs over a few connections. It has no request or timer while no job is awaited. */
export function createJobWaiter(
  path: string,
  call: ReturnType<typeof createRequestSender>,
  closing: AbortSignal | undefined,
): JobWaiter {
  const queued = new Set<AwaitedJob>();
  let jobCount = 0;
  let longPollCount = 0;
  let hasShortPoll = false;

  /** Starts no poll beside a short one, so that the jobs of that poll move to the next long poll. */
  function startPolls(): void {
    while (queued.size > 0 && !hasShortPoll) {
      const jobs: AwaitedJob[] = [];
      for (const job of queued) if (queued.delete(job) && jobs.push(job) === POLL_JOBS_MAX) break;
      const isLong = longPollCount < SPARE_POLLS + jobCount / POLL_JOBS_MAX;
      if (isLong) longPollCount += 1;
      else hasShortPoll = true;
      void poll(jobs, isLong ? Math.max(WAIT_MS_MIN, jobs.length * WAIT_MS_PER_JOB) : SHORT_WAIT_MS).then(() => {
        if (isLong) longPollCount -= 1;
        else hasShortPoll = false;
        startPolls();
      });
    }
  }

  /** Settles the jobs that have ended, and queues the others again. */
  async function poll(jobs: readonly AwaitedJob[], waitMs: number): Promise<void> {
    const remaining = new Set(jobs);
    const unused = new AbortController();
    for (const job of jobs) job.leave = () => remaining.delete(job) && remaining.size === 0 && unused.abort();
    let delayMs = 0;
    try {
      const text = JSON.stringify({ jobs: jobs.map(({ id, run }) => ({ id, run })) });
      const request = { method: 'POST', path: `${path}?wait=${waitMs}ms`, text, isIdempotent: true, waitMs } as const;
      const response = (await runUntraced(() => call(request, { signal: unused.signal }))).json as PollResponse;
      for (const item of response.items) jobs[item.index]?.resolve(item);
      delayMs = response.retry_after_ms;
    } catch (error) {
      if (error instanceof XcronError && !closing?.aborted && isRetryable(error, true)) delayMs = RETRY_DELAY_MS;
      else for (const job of jobs) job.reject(error);
    }
    if (delayMs > 0 && remaining.size > 0) await sleep(delayMs, [unused.signal, closing]);
    for (const job of remaining) queued.add(job);
  }

  return (id, run, signal) =>
    new Promise((resolve, reject) => {
      for (const source of [signal, closing]) source?.throwIfAborted();
      // Cloudflare cancels the I/O of a request that has ended, even if another request waits for it.
      if (isCloudflare()) return resolve(null);
      let isSettled = false;
      const settle =
        <Value>(done: (value: Value) => void) =>
        (value: Value): void => {
          if (isSettled) return;
          isSettled = true;
          jobCount -= 1;
          signal.removeEventListener('abort', onAbort);
          queued.delete(job);
          job.leave?.();
          done(value);
        };
      const job: AwaitedJob = { id, run, resolve: settle(resolve), reject: settle(reject) };
      const onAbort = (): void => job.reject(signal.reason);
      signal.addEventListener('abort', onAbort);
      jobCount += 1;
      if (queued.add(job).size === 1) queueMicrotask(startPolls);
    });
}
