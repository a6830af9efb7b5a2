import type { ExecutionOpened } from '../evolve/event.ts';
import { MISFIRE_RUNS_MAX } from '../limits.ts';
import type { LogDecision } from '../log/entry.ts';
import {
  type ClaimContext,
  decideClaim,
  decidePostpone,
  decideSkipDueTimes,
  type MisfireContext,
  postponedUntilMs,
} from '../runs/claim.ts';
import type { Task } from '../task.ts';
import { isInherited } from './upstream.ts';

/**
 * Decides what happens to the due time of a task with `after`. Unless a misfire rule applies, it becomes a run that
 * waits. That needs neither the task's target nor a slot. Returns null if the task has too many open runs.
 */
export function decideOpenRun(stored: Task, given: ClaimContext & MisfireContext): LogDecision | null {
  const { awaySinceMs: _, ...context } = given;
  const task = omitReleasePolicies(stored);
  const skipped = decideSkipDueTimes(task, context);
  if (skipped !== null) return skipped;
  const untilMs = postponedUntilMs(task, undefined, context);
  if (untilMs !== null) return decidePostpone(task, undefined, untilMs);

  const claim = decideClaim(task, context);
  if (!claim.ok) return null;
  const { decision, claimed } = claim.value;
  const { taskId, run, executionId, scheduledAtMs, nextAtMs, shiftMs } = claimed;
  const shift = shiftMs === undefined ? {} : { shiftMs };
  const opened: ExecutionOpened = { type: 'ExecutionOpened', taskId, run, executionId, scheduledAtMs, nextAtMs };
  return { ...decision, events: decision.events.map((event) => (event === claimed ? { ...opened, ...shift } : event)) };
}

/**
 * `overlap` and `start_within` apply when the run is released. With an inherited schedule, the task opens every missed
 * due time that any `misfire` of its upstream task can run (U7).
 */
function omitReleasePolicies(task: Task): Task {
  const { startWithinMs: _, ...definition } = task.definition;
  const misfire = isInherited(definition.schedule) && ({ misfire: 'all', misfireMax: MISFIRE_RUNS_MAX } as const);
  return { ...task, definition: { ...definition, overlap: 'allow', ...misfire } };
}
