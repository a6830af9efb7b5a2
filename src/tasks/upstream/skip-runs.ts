import { createBackfillRunEvent } from '../decide/manual-runs.ts';
import type { TaskEvent } from '../evolve/event.ts';
import { describeSkippedRun } from '../evolve/evolve-occurrences.ts';
import type { Execution } from '../execution.ts';
import type { LogDecision } from '../log/entry.ts';
import { nextBackfillRun } from '../occurrences/backfill.ts';
import { findDueTimeFreedBySkip } from '../retries/backlog-policy.ts';
import type { ClaimContext } from '../runs/claim.ts';
import type { SkipReason, Task } from '../task.ts';
import { awaitsUpstream } from './upstream.ts';

/** Ends runs that wait for upstream tasks, without sending them. */

type Effect = Omit<LogDecision, 'by'>;

/** Skips a scheduled run. A run of a backfill is cancelled, and the backfill continues with its next due time. */
export function skipWaitingRun(task: Task, execution: Execution, reason: SkipReason, context: ClaimContext): Effect {
  const { taskId, runCount, definition } = task;
  const { backfill, scheduledAtMs } = execution;
  const isNext = { type: 'run-is-next', taskId, run: runCount + 1 } as const;
  if (backfill === undefined) {
    // A skipped run does not count towards `max_runs`.
    const nextAtMs = findDueTimeFreedBySkip(task, execution, context.planner);
    const requires = definition.maxRuns === undefined ? [] : [isNext];
    return { requires, events: listEndEvents(task, execution, { reason, ...(nextAtMs !== null && { nextAtMs }) }) };
  }
  const next = nextBackfillRun(backfill.left, task, context.planner);
  const plan = next && { ...backfill, ...next, sinceMs: scheduledAtMs + 1 };
  const continuation = plan === null ? [] : [createBackfillRunEvent(task, runCount + 1, plan, context)];
  return { requires: [isNext], events: [...continuation, ...listEndEvents(task, execution, { reason })] };
}

/** Ends all waiting runs, because the task loses its `after`. They were never meant to run without their upstream tasks. */
export function skipAllWaitingRuns(task: Task, open: readonly Execution[]): Effect {
  const { taskId, awaitingRuns: runs = [] } = task;
  return {
    requires: [{ type: 'runs-await', taskId, runs, isComplete: true }],
    events: open.filter(awaitsUpstream).flatMap((execution) => listEndEvents(task, execution, { reason: 'changed' })),
  };
}

function listEndEvents(
  task: Task,
  execution: Execution,
  skip: { readonly reason: SkipReason; readonly nextAtMs?: number },
): readonly TaskEvent[] {
  const { taskId, run, trigger, scheduledAtMs: fromMs } = execution;
  const withdrawn = { type: 'ExecutionsWithdrawn', taskId, runs: [run], takenThroughMs: null } as const;
  if (trigger !== 'schedule') return [withdrawn];
  return [
    { type: 'DueTimesSkipped', taskId, fromMs, throughMs: fromMs, ...skip, ...describeSkippedRun(task, execution) },
    { ...withdrawn, isSkipped: true },
  ];
}
