import { TIMER_MS_MAX } from '../duration.ts';
import { shareErrorClass, XcronError } from '../errors.ts';
import { isRetryable, sleep } from '../requests/retry.ts';
import type { CallOptions, Execution, Task } from '../types.ts';
import { type EndedJob, JOB_CANCELLER, JOB_WAITER, type JobReceipt, type TaskClient } from './job-task-client.ts';
import { RETRY_DELAY_MS } from './job-waiter.ts';

/** A job that has been written to disk. */
export interface EnqueuedJob<Result = unknown> {
  /** The id of the task, for the other methods of the client. */
  readonly id: string;
  /** When the job is due. Null if it has already started or finished, was skipped, or is paused. */
  readonly nextAt: Date | null;
  /** Whether `ifExists` or `idempotencyKey` dropped the call. This is then the handle of the existing job. */
  readonly duplicate: boolean;
  /**
   * Waits for the job and returns its stored result. Throws `JobFailedError` if the job ends without success. By
   * default there is no timeout. After `timeoutMs`, it throws a `TimeoutError`, and the job continues. The wait
   * continues through a failover.
   */
  result(options?: CallOptions): Promise<Result>;
  /**
   * Cancels the job of this call, even a running one. Returns false and changes nothing if the job has finished, a
   * later call has replaced it, this call was a duplicate, or it set a schedule.
   */
  cancel(options?: CallOptions): Promise<boolean>;
}

/** Thrown by `result()` if the job failed permanently, was cancelled or was skipped. */
export class JobFailedError extends Error {
  static {
    shareErrorClass(JobFailedError, 'JobFailedError');
  }
  override readonly name = 'JobFailedError';
  readonly taskId: string;
  readonly state: Execution['state'];
  /** The last run with its attempts, or null if the job never started or its dead letter was discarded. */
  readonly execution: Execution | null;
  /** The `name`, `message` and `stack` of the error that the handler threw in its last attempt, if it threw. */
  declare readonly cause?: Error;

  constructor(task: Pick<Task, 'id' | 'name' | 'state'>, execution: Execution | null, endState?: Execution['state']) {
    const state = task.state === 'cancelled' ? 'cancelled' : (execution?.state ?? endState ?? 'skipped');
    const attempt = execution?.attempts.at(-1);
    const reason = attempt?.excerpt || attempt?.error;
    super(`the job ${task.name ?? task.id} ended in the state ${state}${reason ? `: ${reason}` : ''}`);
    this.taskId = task.id;
    this.state = state;
    this.execution = execution;
    if (attempt?.error_type !== undefined)
      this.cause = Object.assign(new Error(reason ?? ''), { name: attempt.error_type, stack: attempt.error_stack });
  }
}

/** Shorter than the hedge delay of the node pool, which would otherwise treat the node as unresponsive. */
const LONG_POLL_WAIT = '2s';

/** `wasSent` is false if the call was merged with another, whose receipt it got. */
export function toEnqueuedJob(client: TaskClient, name: string, receipt: JobReceipt, wasSent = true): EnqueuedJob {
  const { id, run, next_at, duplicate = false } = receipt;
  return {
    id,
    nextAt: next_at === null ? null : new Date(next_at),
    duplicate,
    result: (options) => limitWait(name, (signal) => waitForResult(client, id, run, signal), options),
    cancel: async (options) => wasSent && !duplicate && (await client[JOB_CANCELLER](receipt, options)).cancelled,
  };
}

/** Calls `wait` with a signal that aborts at the caller's timeout or signal. */
export async function limitWait(
  name: string,
  wait: (signal: AbortSignal) => Promise<unknown>,
  { signal, timeoutMs }: CallOptions = {},
): Promise<unknown> {
  const timeout = timeoutMs === undefined ? undefined : AbortSignal.timeout(Math.min(timeoutMs, TIMER_MS_MAX));
  // The Edge runtime of Next.js has no AbortSignal.any.
  const either = new AbortController();
  const message = `the job ${name} did not finish within ${timeoutMs} ms, and was not cancelled`;
  const abort = (): void => either.abort(signal?.aborted ? signal.reason : new DOMException(message, 'TimeoutError'));
  signal?.throwIfAborted();
  for (const source of [signal, timeout]) source?.addEventListener('abort', abort);
  return wait(either.signal).finally(() => {
    for (const source of [signal, timeout]) source?.removeEventListener('abort', abort);
  });
}

export async function waitForResult(
  client: TaskClient,
  id: string,
  run: number,
  signal: AbortSignal,
): Promise<unknown> {
  for (;;) {
    const ended =
      (await client[JOB_WAITER]?.(id, run, signal)) ??
      (await readDirectly(client, id, run, signal).catch((error: unknown) => {
        if (signal.aborted || !(error instanceof XcronError && isRetryable(error, true))) throw error;
        return sleep(RETRY_DELAY_MS, [signal]);
      }));
    if (ended?.outcome === 'succeeded') {
      if (ended.result_error === undefined) return ended.result;
      throw new XcronError(`the job ${id} succeeded, but ${ended.result_error}`, {
        code: 'result_not_stored',
        task_id: id,
      });
    }
    if (ended?.outcome === 'failed') throw new JobFailedError(ended.task, ended.execution ?? null, ended.state);
    if (ended?.outcome === 'not_found') {
      const message = `the job ${id} is no longer stored: retention has deleted it, or a restore from a backup has lost it. To keep finished jobs longer, raise the option retention or finished_jobs`;
      throw new XcronError(message, { code: 'task_not_found', status: 404, task_id: id });
    }
  }
}

/** Waits briefly for one job. The first run that succeeds has the result, because it can supersede a failed one. */
async function readDirectly(
  client: TaskClient,
  id: string,
  firstRun: number,
  signal: AbortSignal,
): Promise<EndedJob | undefined> {
  const task = await client.get(id, { wait: LONG_POLL_WAIT, signal });
  if (task === null) return { outcome: 'not_found' };
  let execution: Execution | null = null;
  for (let run = firstRun; run <= task.run_count; run += 1) {
    execution = await client.execution(id, run, { signal });
    if (execution?.state === 'succeeded')
      return { outcome: 'succeeded', result: execution.result, result_error: execution.result_error };
    if (execution?.ended_at === null) return;
  }
  if (task.finished_at === null) return;
  const isRunDeleted = execution === null && firstRun <= task.run_count && task.state !== 'cancelled';
  return isRunDeleted ? { outcome: 'not_found' } : { outcome: 'failed', task, ...(execution && { execution }) };
}
