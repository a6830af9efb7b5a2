import type { ExecutionsWithdrawn, TaskEvent } from '../evolve/event.ts';
import type { Execution } from '../execution.ts';

/**
 * Replaced runs: runs of a one-time task that has since been moved to another instant. An attempt that is already in
 * flight completes, but is not retried.
 */

const RETRY_EVENT_TYPES: ReadonlySet<TaskEvent['type']> = new Set(['AttemptFailed', 'AttemptLost', 'AttemptWithheld']);

/**
 * Returns the event that ends an attempt. If the task was rescheduled during the attempt, an `ExecutionsWithdrawn`
 * event follows and cancels the retry.
 */
export function withdrawIfReplaced({ taskId, run, isReplaced }: Execution, event: TaskEvent): readonly TaskEvent[] {
  if (isReplaced !== true || !RETRY_EVENT_TYPES.has(event.type)) return [event];
  return [
    event,
    { type: 'ExecutionsWithdrawn', taskId, runs: [run], takenThroughMs: null } satisfies ExecutionsWithdrawn,
  ];
}
