import type { Attempt, Execution } from '../execution.ts';
import { classifyTargetFailure } from '../retries/outage.ts';

/** Classifies runs that the next run has ended. Their state, `skipped` or `cancelled`, does not show a failure. */

/** Whether the attempt certainly did not reach the application. */
function isUndelivered(attempt: Attempt): boolean {
  const kind = classifyTargetFailure(attempt);
  return attempt.result === 'withheld' || kind === 'unreachable' || kind === 'unavailable';
}

/** Whether an attempt failed for another reason than an unreachable target, which may therefore have done the work. */
export const hasFailedAtTarget = ({ attempts }: Execution): boolean =>
  attempts.some((attempt) => attempt.result === 'failed' && !isUndelivered(attempt));

/** Classifies a run that `overlap: replace` cancels. Undefined if it has not failed, or might still have succeeded. */
export function classifyReplacedRun(execution: Execution): Execution['countsAs'] {
  if (hasFailedAtTarget(execution)) return 'failed';
  const { attempts } = execution;
  return attempts.some(({ result }) => result === 'failed') && attempts.every(isUndelivered) ? 'missed' : undefined;
}

/** Returns how a superseded or replaced run counts, or undefined if its state shows that. */
export const classifyEndedRun = (execution: Execution): Execution['countsAs'] =>
  execution.state === 'skipped' && hasFailedAtTarget(execution) ? 'failed' : execution.countsAs;
