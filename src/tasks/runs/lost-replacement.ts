import type { Execution } from '../execution.ts';
import type { Task } from '../task.ts';

/**
 * Whether the run that replaced this one was cancelled or skipped (replaced-runs.ts). The precondition
 * `replacement-exists` applies this rule, so changing it needs a new entry version.
 */
export function hasLostReplacement(task: Task, { isReplaced, run, scheduledAtMs }: Execution): boolean {
  const { schedule } = task.definition;
  if (isReplaced !== true || task.nextAtMs !== null || schedule.kind !== 'once') return false;
  return schedule.atMs === scheduledAtMs || task.runCount === run;
}
