import type { TaskEvent } from '../evolve/event.ts';
import type { Execution } from '../execution.ts';
import { expiryStartMs } from '../occurrences/due-times.ts';
import type { Task } from '../task.ts';
import type { ClaimContext } from './claim.ts';
import { failUnsentRun, type RunEndDecision } from './unsent-runs.ts';

/**
 * Ends an `at_most_once` run as `unknown` if it was due before a restore, because the old cluster may have sent it.
 * Returns null for any other run, such as one that was requested or retried since.
 */
export function decideRestoredRun(
  task: Task,
  execution: Execution | undefined,
  restoredAtMs: number,
  context: ClaimContext,
): RunEndDecision | null {
  const dueAtMs = execution === undefined ? task.nextAtMs : expiryStartMs(execution);
  const latestMs = Math.max(task.createdAtMs, dueAtMs ?? 0, execution?.deferral?.untilMs ?? 0);
  if (latestMs >= restoredAtMs && execution?.backfill?.isRestored !== true) return null;
  const ended = failUnsentRun(task, execution, context, { error: 'restored', detail: '' });
  // The misfire policy may have chosen a later due time.
  if (ended === null || (execution === undefined && ended.run.scheduledAtMs >= restoredAtMs)) return null;
  return { ...ended, decision: { ...ended.decision, events: ended.decision.events.flatMap(toUnknownOutcome) } };
}

function toUnknownOutcome(event: TaskEvent): readonly TaskEvent[] {
  if (event.type === 'ExecutionFailed')
    return [
      { type: 'ExecutionDoubted', taskId: event.taskId, run: event.run, attempt: event.attempt, error: 'restored' },
    ];
  if (event.type === 'ExecutionRequested' && event.backfill !== undefined)
    return [{ ...event, backfill: { ...event.backfill, isRestored: true } }];
  // A run that never starts replaces no other.
  return event.type === 'ExecutionsWithdrawn' ? [] : [event];
}
