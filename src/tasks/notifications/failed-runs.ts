import { type EntityStore, requireRun, requireTask } from '../entities.ts';
import type { Execution, RunRef } from '../execution.ts';
import { isSameSchedule } from '../occurrences/same-schedule.ts';
import type { FailedRuns, Task } from '../task.ts';

/**
 * Records the scheduled runs in a row that have failed, for a task with `alert_after` (`alert-threshold.ts`). Only the
 * success of a scheduled run resets the count. If an update did, a task that is updated after each run would never alert.
 */

/** A due time that has no run yet has neither field. */
type RunOrigin = Partial<Pick<Execution, 'trigger' | 'revivedAtMs'>>;

export type FailedRun = Pick<Execution, 'run' | 'scheduledAtMs'>;

/** No later run repeats a manual, backfilled or revived run, and its success says nothing about the schedule. */
export const isCountedRun = ({ trigger = 'schedule', revivedAtMs }: RunOrigin): boolean =>
  trigger === 'schedule' && revivedAtMs === undefined;

/**
 * A run counts from its first failed attempt, because the next run may supersede it. Call this before the run ends,
 * because an ended run may be pruned.
 */
export function countFailedRun(state: EntityStore, { taskId, run }: RunRef, atMs: number): void {
  const task = requireTask(state, taskId);
  if (!countsFailedRuns(task)) return;
  const execution = requireRun(state, taskId, run);
  if (!isCountedRun(execution)) return;
  const isCounted = task.failedRuns !== undefined && run <= task.failedRuns.lastRun && !task.failedRuns.isReported;
  if (!isCounted) state.putTask({ ...task, failedRuns: addFailedRun(task.failedRuns, execution, atMs) });
}

export function addFailedRun(
  streak: FailedRuns | undefined,
  { run, scheduledAtMs }: FailedRun,
  atMs: number,
): FailedRuns {
  const last = { lastRun: run, lastScheduledAtMs: scheduledAtMs };
  if (streak === undefined) {
    // The sender's clock can be ahead of the leader's, and the run's own due time must not count twice.
    const sinceMs = Math.max(atMs, scheduledAtMs);
    return { count: 1, ...last, sinceMs, baseCount: 1, baseAtMs: sinceMs };
  }
  const { isReported: _, ...known } = streak;
  return run > known.lastRun ? { ...known, ...last, count: known.count + 1 } : known;
}

export const resetFailedRuns = (task: Task, succeeded: Execution): Task =>
  isCountedRun(succeeded) ? withoutFailedRuns(task) : task;

/** A new schedule has no due times in the past, and a task that had ended has missed none. */
export function updateFailedRuns(updated: Task, before: Task, atMs: number): Task {
  if (updated.failedRuns === undefined) return updated;
  if (!countsFailedRuns(updated)) return withoutFailedRuns(updated);
  const isContinued =
    before.nextAtMs !== null && isSameSchedule(before.definition.schedule, updated.definition.schedule);
  return isContinued ? updated : countDueTimesFrom(updated, atMs);
}

/** The due times of a pause are no failures. */
export function resumeFailedRuns(resumed: Task, paused: Task, atMs: number): Task {
  const hasPassedDueTime = paused.nextAtMs !== null && paused.nextAtMs <= atMs;
  return hasPassedDueTime ? countDueTimesFrom(resumed, atMs) : resumed;
}

/** Call this when a task that has alerted may alert again, so that the same failures cause no second alert. */
export function markFailedRunsReported(task: Task): Task {
  return task.failedRuns === undefined ? task : { ...task, failedRuns: { ...task.failedRuns, isReported: true } };
}

const countsFailedRuns = ({ definition: { alertAfter = 1, schedule } }: Task): boolean =>
  alertAfter > 1 && schedule.kind !== 'once';

/** The failed runs still count. The earlier due times without a run do not, because `evolve` cannot compute them. */
function countDueTimesFrom(task: Task, atMs: number): Task {
  const { failedRuns } = task;
  if (failedRuns === undefined) return task;
  return { ...task, failedRuns: { ...failedRuns, baseCount: failedRuns.count, baseAtMs: atMs } };
}

const withoutFailedRuns = ({ failedRuns: _, ...task }: Task): Task => task;
