import { continueBackfill } from '../decide/backfills.ts';
import { listEndEvents, toSingleSpan } from '../evolve/evolve-occurrences.ts';
import { type Execution, nominalMsOf } from '../execution.ts';
import type { LogDecision } from '../log/entry.ts';
import {
  describeSkipped,
  findDueTimeFreedBySkip,
  latestDueMs,
  nextDueMs,
  restrictToCurrentSchedule,
  uncountOneRun,
} from '../occurrences/due-times.ts';
import type { ClaimContext } from '../runs/claim.ts';
import type { SkipReason, Task } from '../task.ts';
import type { CheckedRun, FactsByKey } from './check-run.ts';
import { findNextChanceMs } from './match.ts';
import { awaitsUpstream, hasEndedBadly, isInherited } from './upstream.ts';

/** Ends runs that wait for upstream tasks, without sending them. */

export type Effect = Omit<LogDecision, 'by'>;

/** Skips a scheduled run, or cancels that of a trial. */
export function skipWaitingRun(task: Task, execution: Execution, reason: SkipReason, context: ClaimContext): Effect {
  const { taskId, runCount, definition } = task;
  // A skipped run does not count towards `max_runs`.
  const nextAtMs = findDueTimeFreedBySkip(task, execution, context.planner);
  return {
    requires: definition.maxRuns === undefined ? [] : [{ type: 'run-is-next', taskId, run: runCount + 1 }],
    events: listEndEvents(task, execution, { reason, ...(nextAtMs !== null && { nextAtMs }) }),
  };
}

/**
 * Cancels a blocked run of a backfill, which continues with its next due time. A blocked repetition leaves its time
 * missed, so that a repair completes it. If its upstream repetition was only taken back, so is this one.
 */
export function skipBackfillRun(task: Task, { run, isTakenBack }: CheckedRun, { planner }: ClaimContext): Effect {
  const { taskId, runCount } = task;
  const next = continueBackfill(task, run, planner);
  const withdrawn = { type: 'ExecutionsWithdrawn', taskId, runs: [run.run], takenThroughMs: null } as const;
  const ended = run.repetition === undefined || isTakenBack ? withdrawn : ({ ...withdrawn, isBlocked: true } as const);
  return { requires: [{ type: 'run-is-next', taskId, run: runCount + 1 }], events: next ? [next, ended] : [ended] };
}

/**
 * Skips the newest run of a task with an inherited schedule, together with the overdue times after it that an upstream
 * task has skipped or failed too. They get one record and no runs (U7). The newest overdue time is left, so that it gets
 * a run that can be repaired. Returns null if there are no such times.
 */
export function skipBlockedSpan(
  task: Task,
  { run, upstream }: CheckedRun,
  factsByKey: FactsByKey,
  { nowMs, planner }: ClaimContext,
): Effect | null {
  const { taskId, definition, runCount } = task;
  const { schedule } = definition;
  const isNewest = run.trigger === 'schedule' && run.scheduledAtMs === task.lastScheduledAtMs;
  const dueAtMs = task.nextAtMs ?? findDueTimeFreedBySkip(task, run, planner) ?? Infinity;
  if (!isInherited(schedule) || !isNewest || dueAtMs > nowMs || task.carried !== undefined) return null;
  const chancesMs = upstream.filter(hasEndedBadly).map(({ key }) => {
    const facts = factsByKey.get(key);
    return facts === undefined ? Infinity : findNextChanceMs(nominalMsOf(run), facts, planner);
  });
  const chanceMs = Math.max(nominalMsOf(run), ...chancesMs);
  const uncounted = restrictToCurrentSchedule(uncountOneRun(task));
  const untilMs = Math.min(
    (Number.isFinite(chanceMs) ? planner.firstFireFromNominalMs(schedule, chanceMs) : null) ?? Infinity,
    latestDueMs(uncounted, dueAtMs, nowMs, planner),
  );
  if (untilMs <= dueAtMs) return null;
  const throughMs = untilMs - 1;
  const { occurrences = [] } = describeSkipped(uncounted, dueAtMs, throughMs, planner);
  const span = {
    throughMs,
    nextAtMs: nextDueMs(uncounted, throughMs, planner),
    occurrences: [toSingleSpan(nominalMsOf(run)), ...occurrences],
  };
  return {
    requires: [
      { type: 'run-is-next', taskId, run: runCount + 1 },
      ...(task.nextAtMs === null ? [] : [{ type: 'task-due', taskId, dueAtMs } as const]),
    ],
    events: listEndEvents(task, run, { reason: 'upstream', ...span }),
  };
}

/** Ends all waiting runs, because the task loses its `after`. They were never meant to run without their upstream tasks. */
export function skipAllWaitingRuns(task: Task, open: readonly Execution[]): Effect {
  const { taskId, awaitingRuns: runs = [] } = task;
  return {
    requires: [{ type: 'runs-await', taskId, runs, isComplete: true }],
    events: open.filter(awaitsUpstream).flatMap((execution) => listEndEvents(task, execution, { reason: 'changed' })),
  };
}
