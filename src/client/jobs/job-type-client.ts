import { XcronError } from '../errors.ts';
import type { BulkActionResult, CallOptions, TaskSelection } from '../types.ts';
import { CALL_OPTIONS, rejectUnknownOptions } from './enqueue-options.ts';

const NO_JOBS = { scheduled: 0, queued: 0, running: 0, paused: 0, completed: 0, cancelled: 0, failed: 0 };

/** The jobs of a type by state. `paused` counts those that are paused individually, and `failed` the dead letters. */
export interface JobCounts extends Readonly<typeof NO_JOBS> {
  /** The counts may be too low, because the node is still counting or has hit a limit. */
  readonly partial: boolean;
}

/** Operates on all jobs of one type in the client's namespace. */
export interface JobTypeClient {
  counts(options?: CallOptions): Promise<JobCounts>;
  /** New jobs are accepted and wait, and running ones finish. Like `resume`, it needs the role `operator`. */
  pause(options?: CallOptions): Promise<void>;
  resume(options?: CallOptions): Promise<void>;
  /**
   * Cancels the jobs that are due, delayed or waiting for a retry, and returns their number. Running jobs and schedules
   * continue. After an error, some jobs may remain: call it again.
   */
  cancelQueued(options?: CallOptions): Promise<number>;
}

interface JobTypeRequests {
  list(options?: CallOptions): Promise<{
    readonly items: readonly { readonly namespace: string | null; readonly job: string; readonly counts: object }[];
    readonly truncated: boolean;
    readonly partial: boolean;
  }>;
  operate(operation: string, body: object, options?: CallOptions): Promise<unknown>;
  cancelAll(filter: TaskSelection, options?: CallOptions): Promise<BulkActionResult>;
}

export function createJobTypeClient(
  type: { readonly app: string; readonly job: string; readonly namespace: string | undefined },
  { list, operate, cancelAll }: JobTypeRequests,
): JobTypeClient {
  const { app, job, namespace } = type;
  // An omitted name would select other job types too.
  if (!app || !job) throw new TypeError('jobType() needs the names of an app and a job');
  return {
    async counts(options) {
      const { items, truncated, partial } = await list(options);
      // A client without a namespace lists the types of all namespaces.
      const own = items.find((item) => item.job === job && item.namespace === (namespace ?? null));
      return { ...NO_JOBS, ...own?.counts, partial: partial || truncated };
    },
    pause: async (options) => void (await operate('pause-jobs', type, options)),
    resume: async (options) => void (await operate('resume-jobs', type, options)),
    async cancelQueued(options) {
      rejectUnknownOptions('cancelQueued', options, CALL_OPTIONS);
      const { done, failed } = await cancelAll({ app, job, queued: true }, options);
      if (failed[0] === undefined) return done;
      throw new XcronError(`some jobs may not be cancelled: ${failed[0].error.detail}`, failed[0].error);
    },
  };
}
