import { destinationOf } from '../callbacks/destination.ts';
import { type EntityStore, requireTask } from '../entities.ts';
import { type Execution, hasOpenAttempt, type RunRef } from '../execution.ts';
import { APPLIES_SINCE } from '../log/old-entries/rules.ts';
import { countFailedRun } from '../notifications/failed-runs.ts';

/**
 * Records the failures of a recurring task across its runs, for the alert in `stalled-runs.ts`. The next run can
 * supersede or replace a failing one, so no single run may ever fail permanently or stay open for an hour.
 */

/** The streak starts again after a change of the task, and after the clock has stepped back. */
export function extendFailureStreak(state: EntityStore, { taskId, run }: RunRef, atMs: number, version: number): void {
  countFailedRun(state, { taskId, run }, atMs);
  const task = requireTask(state, taskId);
  if (version < APPLIES_SINCE.failingSchedules || task.definition.schedule.kind === 'once') return;
  const knownMs = task.failureStreak?.sinceMs ?? atMs;
  const sinceMs = knownMs < task.updatedAtMs ? atMs : Math.min(knownMs, atMs);
  if (sinceMs !== knownMs || run !== task.failureStreak?.lastRun)
    state.putTask({ ...task, failureStreak: { sinceMs, lastRun: run } });
}

/** An HTTP attempt that is replaced before its response counts as a failure, because it can never time out. */
export function recordReplacedAttempt(state: EntityStore, open: Execution, atMs: number, version: number): void {
  if (hasOpenAttempt(open) && destinationOf(requireTask(state, open.taskId).definition).kind === 'http')
    extendFailureStreak(state, open, atMs, version);
}

/** A run that an operator stops causes no alert, so the hour starts again if that run had the latest failure. */
export function forgetStoppedRun(state: EntityStore, { taskId, run }: RunRef): void {
  const { failureStreak, ...task } = requireTask(state, taskId);
  if (failureStreak?.lastRun === run) state.putTask(task);
}
