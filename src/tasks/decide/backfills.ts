/** Decides the start, the next run and the stop of a backfill. */

import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { ExecutionRequested } from '../evolve/event.ts';
import { type Execution, formatRepeatedExecutionId, formatScheduledExecutionId, nominalMsOf } from '../execution.ts';
import { BACKFILLS_MAX } from '../limits.ts';
import type { LogDecision, Precondition } from '../log/entry.ts';
import { findLastReplanMs, nextBackfillRun } from '../occurrences/backfill.ts';
import { overlaps } from '../occurrences/due-spans.ts';
import type { SchedulePlanner, TimeContext } from '../occurrences/due-times.ts';
import type { Task } from '../task.ts';
import { type BackfillTask, createRefusal, type Refusal } from './command.ts';

export interface ManualRunContext extends TimeContext {
  readonly by: string;
}

export type ManualDecisionResult = Result<Omit<LogDecision, 'by'>, Refusal>;

export function decideBackfill(
  { spans, sinceMs, again, replannedAtMs: scanReplannedAtMs, runCount, scannedVersion, replaces = [] }: BackfillTask,
  task: Task,
  run: number,
  { nowMs, planner, by }: ManualRunContext,
): ManualDecisionResult {
  const { taskId, backfills = [], backfilled = [], nextAtMs } = task;
  const first = nextBackfillRun(spans, task, planner);
  const taken = [...backfills, ...(runCount === task.runCount ? [] : backfilled)];
  const isTaken = spans.some(({ fromMs, throughMs }) => taken.some(overlaps(fromMs, throughMs)));
  const endMs = task.state === 'scheduled' ? Math.min(nowMs, (nextAtMs ?? Number.POSITIVE_INFINITY) - 1) : nowMs;
  const isStale = findLastReplanMs(task) !== scanReplannedAtMs || (scannedVersion ?? task.version) !== task.version;
  // Since the due times were scanned, another backfill was requested or the schedule changed.
  if (first === null || isTaken || isStale || spans.some(({ throughMs }) => throughMs > endMs))
    return refused(createRefusal('version_mismatch', 'the task has changed since its due times were looked up'));
  if (backfills.length >= BACKFILLS_MAX) {
    const message = `${backfills.length} backfills of the task are in progress; wait until one of them has finished`;
    return refused(createRefusal('task_busy', message));
  }
  const { repetition, ...next } = first;
  const plan = { sinceMs: Math.min(sinceMs, next.scheduledAtMs), ...next, ...(again && { again }) };
  const event = createBackfillRunEvent(task, plan, again ? run : repetition, planner);
  // If the clock steps back before this decision is applied, the schedule may send some of these due times itself.
  const isNext: Precondition[] =
    task.state === 'scheduled' && nextAtMs !== null ? [{ type: 'task-due', taskId, dueAtMs: nextAtMs }] : [];
  return ok({
    requires: [
      { type: 'run-is-next', taskId, run },
      ...isNext,
      ...replaces.map((dead) => ({ type: 'run-failed', taskId, run: dead }) as const),
    ],
    events: [{ ...event, requestedBy: by, chain: [], ...(replaces.length > 0 && { replaces }) }],
  });
}

/** Creates the run that follows a backfill's waiting run, when that starts or ends. Returns null if it is the last. */
export function continueBackfill(task: Task, previous: Execution, planner: SchedulePlanner): ExecutionRequested | null {
  const { backfill, scheduledAtMs, requestedBy } = previous;
  // An edit of `jitter` can delay a time that the backfill has passed into its remaining range.
  const passedMs = Math.min(scheduledAtMs, nominalMsOf(previous));
  let found = backfill && nextBackfillRun(backfill.left, task, planner);
  while (found != null && planner.nominalMs(task.definition.schedule, found.scheduledAtMs) <= passedMs)
    found = nextBackfillRun(found.left, task, planner);
  if (found == null) return null;
  const { repetition, ...next } = found;
  const plan = { ...backfill, ...next, sinceMs: scheduledAtMs + 1 };
  // A run that was stored before entry version 20 has no number.
  const continued = plan.again ? (previous.repetition ?? task.runCount + 1) : repetition;
  return { ...createBackfillRunEvent(task, plan, continued, planner), ...(requestedBy && { requestedBy }) };
}

/** Unless the run is a repetition, it gets the execution id that the schedule would have given it. */
function createBackfillRunEvent(
  { taskId, definition, runCount }: Task,
  plan: NonNullable<ExecutionRequested['backfill']>,
  repetition: number | undefined,
  planner: SchedulePlanner,
): ExecutionRequested {
  const { scheduledAtMs } = plan;
  const shiftMs = scheduledAtMs - planner.nominalMs(definition.schedule, scheduledAtMs);
  // The range from `sinceMs` is recorded as backfilled, so it must not contain a due time that the backfill omits.
  const followsGap = planner.nextFireMs(definition.schedule, plan.sinceMs - 1) !== scheduledAtMs;
  return {
    type: 'ExecutionRequested',
    taskId,
    run: runCount + 1,
    ...(repetition === undefined
      ? { executionId: formatScheduledExecutionId(taskId, scheduledAtMs) }
      : { executionId: formatRepeatedExecutionId(taskId, scheduledAtMs, repetition), repetition }),
    backfill: followsGap ? { ...plan, sinceMs: scheduledAtMs } : plan,
    ...(shiftMs === 0 ? {} : { shiftMs }),
  };
}

export function decideStopBackfill({ taskId, state, backfills = [] }: Task): ManualDecisionResult {
  const runs = backfills.map(({ run }) => run);
  if (runs.length === 0) return refused(createRefusal('version_mismatch', 'the task has no backfill in progress'));
  return ok({
    requires: [
      { type: 'executions-open', taskId, runs },
      // Require that none of the runs has started. No run can start while the task is paused.
      ...(state === 'paused' ? [] : runs.map((run) => ({ type: 'attempt-due' as const, taskId, run, attempt: 1 }))),
    ],
    events: [{ type: 'ExecutionsWithdrawn', taskId, runs, takenThroughMs: null }],
  });
}
