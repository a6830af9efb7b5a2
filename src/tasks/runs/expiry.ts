import { serializeDuration } from '../../lib/text/duration.ts';
import type { Execution } from '../execution.ts';
import { describeSkipped, nextDueExpiresAtMs, runExpiresAtMs } from '../occurrences/due-times.ts';
import type { Task } from '../task.ts';
import { type ClaimContext, decideClaim, findMissCause } from './claim.ts';
import { startDeadlineAtMs } from './start-deadline.ts';
import { failUnsentRun, type RunEndDecision } from './unsent-runs.ts';

/** Run expiry (`give_up_after` and `start_within`), for runs that are useless if they are late. */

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
  if (context.nowMs >= startDeadlineAtMs(task, execution)) return failMissedRun(task, execution, context);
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

/** Fails a run that is past its start deadline, and records it as missed, together with the due times before it. */
function failMissedRun(task: Task, execution: Execution | undefined, context: ClaimContext): RunEndDecision | null {
  if (execution === undefined && task.definition.after !== undefined) {
    // The deadline may have started later, at an upstream success. The run is opened, and its release checks again.
    const opened = decideClaim(task, context);
    return opened.ok ? { decision: opened.value.decision, run: opened.value.claimed } : null;
  }
  const detail = `the run was missed, because it could not start within ${serializeDuration(task.definition.startWithinMs ?? 0)}`;
  const ended = failUnsentRun(task, execution, context, { error: 'given_up', detail });
  if (ended === null) return null;
  const { run, decision } = ended;
  const fromMs = execution === undefined ? (task.nextAtMs ?? run.scheduledAtMs) : run.scheduledAtMs;
  const missed = {
    type: 'DueTimesSkipped',
    taskId: task.taskId,
    fromMs,
    throughMs: run.scheduledAtMs,
    ...findMissCause(task, fromMs, context),
    // The failed run records its own outcome.
    ...describeSkipped(task, fromMs, run.scheduledAtMs - 1, context.planner),
  } as const;
  // A run that never starts replaces no other.
  const own = decision.events.filter(({ type }) => type !== 'DueTimesSkipped' && type !== 'ExecutionsWithdrawn');
  const events = [missed, ...own];
  return { run, decision: { ...decision, events } };
}
