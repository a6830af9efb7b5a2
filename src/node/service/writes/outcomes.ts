import { createRefusal, type JobReceipt, type Refusal } from '../../../tasks/decide/command.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import { DECISION_BYTES_MAX } from '../../replication/limits.ts';
import type { ProposeOutcome } from '../../replication/proposal-queue.ts';
import type { BulkItemOutcome, SubmitOutcome, Unavailable, UnavailableReason } from '../../rpc/outcomes.ts';
import { UNAVAILABLE_RETRY_AFTER_MS } from '../limits.ts';

/** The outcome of a write that was not committed, or not known to be. */
type NotCommitted = Exclude<SubmitOutcome, { readonly outcome: 'committed' }>;

export const unavailableOutcome = (reason: UnavailableReason): Unavailable => ({
  outcome: 'unavailable',
  reason,
  retryAfterMs: UNAVAILABLE_RETRY_AFTER_MS,
});

export const refusedOutcome = (refusal: Refusal): NotCommitted => ({ outcome: 'refused', refusal });

export const REQUEST_COMPLETED_MESSAGE = 'another copy of this request has completed, so this one has no effect';

const TOO_LARGE = createRefusal('task_too_large', `a change can have at most ${DECISION_BYTES_MAX} bytes in the log`);

export function toUncommittedOutcome(
  proposed: Extract<ProposeOutcome, { readonly kind: 'refused' | 'unknown' }>,
  taskId: TaskId | null,
): NotCommitted {
  if (proposed.kind === 'unknown') return { outcome: 'unknown', taskId };
  return proposed.why === 'too_large' ? refusedOutcome(TOO_LARGE) : unavailableOutcome(proposed.why);
}

/** The outcome of a request that took effect on a task that retention has since deleted. */
export function deletedOutcome(taskId: TaskId, receipt: JobReceipt = { run: 1, isDuplicate: false }): NotCommitted {
  const message = `the request has taken effect, but task ${taskId} has since finished and no longer exists`;
  return refusedOutcome({ ...createRefusal('task_not_found', message), taskId, receipt });
}

/** The outcome of a put that found nothing to change. */
export const unchangedOutcome = (task: Task): SubmitOutcome => ({
  outcome: 'committed',
  task,
  created: false,
  put: { result: 'unchanged', changed: [], ...(task.isOver === true ? { isOver: true } : {}) },
});

export function toBulkItemOutcome(outcome: SubmitOutcome): BulkItemOutcome {
  if (outcome.outcome !== 'committed') return outcome;
  const { task, ...rest } = outcome;
  const { taskId, nextAtMs, runCount, state } = task;
  const isPending = outcome.created && runCount === 0 && nextAtMs !== null && state !== 'paused';
  return isPending ? { ...rest, taskId, firstAtMs: nextAtMs } : { ...rest, taskId };
}
