/** What the headers of a callback say about its run. */
export interface RunHeaders {
  /** The ID of the run, identical for all its attempts. Use it to deduplicate callbacks. */
  readonly id: string;
  /** The ID of the task. For a job, it is the `id` that `enqueue` returns. */
  readonly taskId: string;
  /** When the run was due. */
  readonly scheduledAt: Date;
  /** The time defined by the schedule. It is earlier than `scheduledAt` if the task has `jitter`. */
  readonly plannedAt: Date;
  /** The time that the schedule names, before a move to a workday and `jitter`. It identifies the occurrence. */
  readonly nominalAt: Date;
  /** When the last successful run was sent, for incremental processing. Null if no run has succeeded yet. */
  readonly lastSuccessAt: Date | null;
  /** The attempt number, starting at 1. */
  readonly attempt: number;
}

export function parseRunHeaders(header: (name: string) => string | undefined, defaultAttempt: number): RunHeaders {
  const scheduledAt = header('xcron-scheduled-at') ?? Number.NaN;
  const lastSuccess = header('xcron-last-success-at');
  return {
    id: header('webhook-id') ?? '',
    taskId: header('xcron-task-id') ?? '',
    scheduledAt: new Date(scheduledAt),
    plannedAt: new Date(header('xcron-planned-at') ?? scheduledAt),
    nominalAt: new Date(header('xcron-nominal-at') ?? scheduledAt),
    lastSuccessAt: lastSuccess === undefined ? null : new Date(lastSuccess),
    attempt: Number(header('xcron-attempt') ?? defaultAttempt),
  };
}
