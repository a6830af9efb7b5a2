import type { Execution } from '../execution.ts';
import type { LogDecision } from '../log/entry.ts';
import { areClaimsReturned, isPreclaimed } from './preclaim.ts';

/**
 * Takes back the preclaims that a decision ends, or their holder could send them while it is being committed. Returns
 * null if the decision has to wait, because another node may still send a run that it withdraws. A cancellation never
 * waits: such a run stays in the history.
 */
export function recallPreclaims(
  decision: LogDecision,
  futureRuns: readonly Execution[],
  recall: (execution: Execution) => boolean,
): LogDecision | null {
  const withdrawn = decision.events.flatMap((event) => (event.type === 'ExecutionsWithdrawn' ? event.runs : []));
  const claimed = futureRuns.filter((execution) => !areClaimsReturned(execution));
  if (!decision.events.some(({ type }) => type === 'TaskCancelled'))
    return claimed.filter(({ run }) => withdrawn.includes(run)).every(recall) ? decision : null;
  const requires = [...decision.requires];
  const events = [...decision.events];
  for (const { taskId, run, scheduledAtMs } of claimed.filter(isPreclaimed).filter(recall)) {
    requires.push({ type: 'attempt-open', taskId, run, attempt: 1 });
    events.unshift({ type: 'AttemptWithheld', taskId, run, attempt: 1, nextAttemptAtMs: scheduledAtMs });
  }
  return { ...decision, requires, events };
}
