import type { Attempt, Execution } from '../execution.ts';
import type { TaskSummary } from '../task-summary.ts';

/** The times of the first and the last failure of a run. */
export interface FailureSpan {
  readonly sinceMs: number;
  readonly lastMs: number;
  /** The error or the status of the last failure. */
  readonly reason: string | number | null;
}

export const isFailedAttempt = ({ result }: Attempt): boolean => result === 'failed' || result === 'lost';

/**
 * Returns null if the run has succeeded or has never failed. A failure still counts while the run is retried, and after
 * a newer run has replaced it.
 */
export function findFailureSpan({ state, attempts, failures, createdAtMs, endedAtMs }: Execution): FailureSpan | null {
  if (state === 'succeeded') return null;
  const isFinal = state === 'failed' || state === 'unknown';
  if (!isFinal && failures === 0 && attempts.every(({ result }) => result !== 'failed')) return null;
  const sinceMs = attempts.find(isFailedAttempt)?.endedAtMs ?? endedAtMs ?? createdAtMs;
  const last = attempts.findLast(isFailedAttempt);
  const lastMs = last?.endedAtMs ?? sinceMs;
  const reason = last?.errorType ?? last?.error ?? last?.status ?? null;
  // The sender's clock, which times an attempt, may be ahead of the leader's.
  return { sinceMs, lastMs: Math.min(lastMs, endedAtMs ?? lastMs), reason };
}

/**
 * Lists the runs of one task that have failed without a newer run succeeding afterwards, newest first. A snooze is not
 * a failure, and a run that was discarded or that retention has deleted no longer counts.
 */
export function listFailingRuns(
  runs: readonly Execution[],
): readonly (FailureSpan & { readonly execution: Execution })[] {
  let succeededAtMs = -Infinity;
  return runs
    .toSorted((a, b) => b.run - a.run)
    .flatMap((execution) => {
      if (execution.state === 'succeeded') succeededAtMs = Math.max(succeededAtMs, execution.endedAtMs ?? 0);
      const span = findFailureSpan(execution);
      return span !== null && span.lastMs > succeededAtMs ? [{ ...span, execution }] : [];
    });
}

/**
 * A completed task cannot be cancelled, and only dead letters and `unknown` runs can be discarded. Its other failures end
 * when the run or a later one is stopped, or when the last run is discarded. `IS_DISMISSED_SQL` has the same rule.
 */
export const isDismissed = (task: TaskSummary, { state, run }: Execution, runs: readonly Execution[]): boolean =>
  task.state === 'completed' &&
  (state === 'skipped' || state === 'cancelled') &&
  (runs.every((other) => other.run !== task.runCount) ||
    runs.some((other) => other.run >= run && other.cancelledBy !== undefined));
