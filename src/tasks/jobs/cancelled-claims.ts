import type { Attempt, Execution } from '../execution.ts';
import { getNamespacedKey } from '../namespaced-key.ts';
import type { Task } from '../task.ts';

/**
 * A cancellation ends an open attempt as lost, so its instant may have started (J2). If the node or the worker then
 * returns the claim unstarted, the log records that, and the key can use the instant again (J1).
 */
export const isCancelledKeyedJob = (task: Task | undefined): boolean =>
  task?.state === 'cancelled' && task.definition.schedule.kind === 'once' && getNamespacedKey(task.definition) !== null;

/** Returns the attempt that a cancellation has ended, unless it is known whether it started. */
export function findCancelledClaim(execution: Execution | undefined): Attempt | undefined {
  const last = execution?.state === 'cancelled' ? execution.attempts.at(-1) : undefined;
  return last?.result === 'lost' && last.startedAtMs === null ? last : undefined;
}

/** Changes nothing when it is repeated, because both the node and the worker may return a claim. */
export function returnCancelledClaim(execution: Execution): Execution {
  const claim = findCancelledClaim(execution);
  if (claim === undefined) return execution;
  const attempts = execution.attempts.with(-1, { ...claim, result: 'withheld' });
  return { ...execution, attempts, withheld: (execution.withheld ?? 0) + 1 };
}
