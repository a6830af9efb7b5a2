import type { Attempt, Execution } from '../execution.ts';
import { classifyTargetFailure } from '../retries/outage.ts';
import { isTokenOutage } from '../retries/token-outage.ts';

/** Classifies runs that the next run has ended. Their state, `skipped` or `cancelled`, does not show a failure. */

/** A maintenance page sends 503 with `Retry-After`. So does a handler that throws `RetryAfterError`, but it has run. */
const isDeclined = ({ status, isPolled, errorType }: Attempt): boolean =>
  status === 503 && isPolled !== true && errorType === undefined;

/** Whether the attempt did not reach the application, or the application declined it. */
function isUndelivered(attempt: Attempt): boolean {
  const kind = classifyTargetFailure(attempt);
  return attempt.result === 'withheld' || kind === 'unreachable' || kind === 'unavailable' || isDeclined(attempt);
}

const isOwnFailure = (attempt: Attempt): boolean => attempt.result === 'failed' && !isUndelivered(attempt);

/** Whether an attempt failed for another reason than an unreachable target, which may therefore have done the work. */
export const hasFailedAtTarget = ({ attempts }: Execution): boolean =>
  attempts.some((attempt) => isOwnFailure(attempt) && !isTokenOutage(attempt));

/** Classifies a run that `overlap: replace` cancels. Undefined if it has not failed, or might still have succeeded. */
export function classifyReplacedRun({ attempts }: Execution): Execution['countsAs'] {
  // Every member stores this result, so exempting a token outage would need a new entry version.
  if (attempts.some(isOwnFailure)) return 'failed';
  return attempts.some(({ result }) => result === 'failed') && attempts.every(isUndelivered) ? 'missed' : undefined;
}

/** Returns how a superseded or replaced run counts, or undefined if its state shows that. */
export const classifyEndedRun = (execution: Execution): Execution['countsAs'] =>
  execution.state === 'skipped' && hasFailedAtTarget(execution) ? 'failed' : execution.countsAs;
