import type { RecentRun } from '../api/responses.ts';
import { describeFailureReason, describeLatestRun, type RunBlockers } from '../tasks/run-labels.ts';

/** Labels for failing tasks on the overview page. A label must describe the run that is failing, not an older one. */

/**
 * Whether a run or one of its earlier attempts failed. The run's status and error come from its last finished attempt.
 */
const isFailing = ({ state, status, error, attempts }: RecentRun): boolean => {
  if (state === 'failed' || state === 'unknown') return true;
  if (state === 'waiting') return status !== null || error !== null || attempts > 0;
  return (state === 'attempting' || state === 'running') && attempts > 1;
};

/**
 * Returns the run that explains why a task is failing, ignoring runs that have only just started or were skipped.
 * Returns null if a later run succeeded, because the list of failing tasks can lag by a second.
 */
export function findFailingRun(runs: readonly RecentRun[]): RecentRun | null {
  const decisive = runs.find((run) => isFailing(run) || run.state === 'succeeded');
  if (decisive === undefined) return runs[0] ?? null;
  return decisive.state === 'succeeded' ? null : decisive;
}

/** Describes a failing run. During a retry, the text names the current attempt and the result of the previous one. */
export function describeFailingRun(run: RecentRun, when: string, blockers: RunBlockers): string {
  const { state, status, error, attempts } = run;
  if ((state !== 'attempting' && state !== 'running') || attempts < 2) return describeLatestRun(run, when, blockers);
  const before = status === null ? error : String(status);
  // If the node that made the attempt exited, the target's response is unknown.
  const result = before === null ? 'no response was recorded' : describeFailureReason(before);
  return `attempt ${attempts} is in flight; attempt ${attempts - 1}: ${result}`;
}
