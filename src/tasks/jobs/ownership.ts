import { callbackAtLastAttempt } from '../callbacks/callback-history.ts';
import type { TaskDraft } from '../decide/command.ts';
import type { Execution } from '../execution.ts';
import type { Task } from '../task.ts';

/** The calls with one key share a task. A call owns the job until the task is next updated. */

/** The version in the receipt of a call that owns no job. Tasks start at version 1. */
export const UNOWNED_VERSION = 0;

/**
 * Whether the task has the payload of a call, and the instant that it named. It may not if the call was a retry, or
 * named an instant that had already run (J2).
 */
export function matchesCall({ definition }: Task, draft: TaskDraft, namesInstant: boolean): boolean {
  const { schedule, callback } = definition;
  if (schedule.kind !== 'once' || callback.body !== draft.callback.body) return false;
  return !namesInstant || schedule.format === draft.schedule || schedule.atMs === Date.parse(draft.schedule);
}

/** Whether the current run was claimed, and may predate the task's payload. */
export const mayRunFormerPayload = ({ nextAtMs, openRuns, version }: Task): boolean =>
  nextAtMs === null && openRuns.length > 0 && version > 1;

/** A call for an instant that is running replaces the payload only for later attempts, so it does not own this one. */
export const isRunningFormerPayload = (task: Task, run: Execution): boolean =>
  (run.state === 'attempting' || run.state === 'running') &&
  callbackAtLastAttempt(task, run)?.body !== task.definition.callback.body;

/** Whether the task has at most been paused, resumed and given its settings since this version. Each adds a record. */
export function isOwnedSince(task: Task, version: number): boolean {
  const lastUpdate = task.records.findLastIndex(({ type, by }) => type === 'TaskUpdated' && by !== 'schedule');
  const later = task.records.slice(lastUpdate + 1);
  const changes = later.filter(({ type }) => ['TaskPaused', 'TaskResumed', 'TaskUpdated'].includes(type)).length;
  return version <= task.version && version >= task.version - changes;
}

/** Whether the newest job of a key waits behind an earlier run. */
export const hasFollowUp = ({ definition, openRuns, nextAtMs }: Task): boolean =>
  definition.key !== undefined && openRuns.length > (nextAtMs === null ? 1 : 0);
