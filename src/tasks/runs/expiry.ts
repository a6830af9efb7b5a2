import { serializeDuration } from '../../text/duration.ts';
import type { Execution } from '../execution.ts';
import { nextDueExpiresAtMs, runExpiresAtMs } from '../occurrences/due-times.ts';
import type { Task } from '../task.ts';
import type { ClaimContext } from './claim.ts';
import { failUnsentRun, type RunEndDecision } from './unsent-runs.ts';

/** Run expiry (`give_up_after`), for runs that are useless if they are late. */

/**
 * Fails a run that has expired, or returns null if it has not. Without an execution, checks the task's next due time.
 * If excluded days postpone the run until `postponedUntilMs` and it would expire before then, it fails immediately.
 */
export function decideExpiry(
  task: Task,
  execution: Execution | undefined,
  context: ClaimContext,
  postponedUntilMs: number | null = null,
): RunEndDecision | null {
  const { giveUpAfterMs } = task.definition;
  if (giveUpAfterMs === undefined) return null;
  // Excluded days do not delay a run that is due exactly when they end.
  const nowMs = postponedUntilMs === null ? context.nowMs : postponedUntilMs - 1;
  const atMs =
    execution === undefined ? nextDueExpiresAtMs(task, { ...context, nowMs }) : runExpiresAtMs(task, execution);
  const duration = serializeDuration(giveUpAfterMs);
  const detail =
    context.nowMs < atMs
      ? `excluded days postpone the run until more than ${duration} after its due time`
      : `the run had not succeeded ${duration} after its due time`;
  return nowMs < atMs ? null : failUnsentRun(task, execution, context, { error: 'given_up', detail });
}
