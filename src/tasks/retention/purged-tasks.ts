import { ok } from '../../lib/base/result.ts';
import { isManual } from '../../schedule/cron/expressions.ts';
import type { Schedule } from '../../schedule/types.ts';
import type { TaskDraft } from '../decide/command.ts';
import { buildDefinition, type DecisionContext, parseDraftSchedule } from '../decide/decide.ts';
import { getSeed } from '../decide/initial-state.ts';
import type { IdempotencyRecord } from '../entities.ts';
import { FINISHED_TASK_RETENTION_MS } from '../limits.ts';
import { carryOverScheduleState, isSameSeries } from '../occurrences/same-schedule.ts';
import type { Task, TaskId } from '../task.ts';

/**
 * Purged tasks: tasks that finished long ago and were removed by retention. Task files and applications keep upserting
 * them, and that must not make them run again.
 */

/** The tombstone of a purged task that reached its maximum number of runs, stored in the row of its key. */
export interface PurgedTaskRuns {
  readonly taskId: TaskId;
  readonly schedule: Schedule;
  readonly scheduledRuns: number;
}

/** Returns null if the key is held by an existing task or was released. */
export function parsePurgedTaskRuns({
  taskId,
  fingerprint,
}: Pick<IdempotencyRecord, 'taskId' | 'fingerprint'>): PurgedTaskRuns | null {
  return fingerprint === '' ? null : { taskId, ...(JSON.parse(fingerprint) as Omit<PurgedTaskRuns, 'taskId'>) };
}

/** Returns how many runs a purged task with the same schedule has already had. */
export function previousRunCount(draft: TaskDraft, purged: PurgedTaskRuns | null, context: DecisionContext): number {
  const parsed = purged === null ? null : parseIgnoringEnd(draft, purged, context);
  return purged !== null && parsed?.ok === true && isSameSeries(purged.schedule, parsed.value)
    ? purged.scheduledRuns
    : 0;
}

/** A placeholder id that is lower than the id of any real task. */
const NO_TASK_ID = '1' as TaskId;

function parseIgnoringEnd(draft: TaskDraft, purged: PurgedTaskRuns | null, context: DecisionContext) {
  const seed = purged === null ? NO_TASK_ID : getSeed(purged.schedule, purged.taskId);
  const parsed = parseDraftSchedule(draft, seed, { ...context, mayHaveEnded: true });
  return parsed.ok && purged !== null ? ok(carryOverScheduleState(purged.schedule, parsed.value)) : parsed;
}

/**
 * Reconstructs the task as it would be now if it had not been purged. Returns null if the task would not be finished,
 * or would have finished so recently that it would still be retained.
 */
export function reconstructPurgedTask(
  draft: TaskDraft,
  purged: PurgedTaskRuns | null,
  context: DecisionContext,
): Task | null {
  const { nowMs, planner } = context;
  const schedule = parseIgnoringEnd(draft, purged, context);
  if (!schedule.ok || isManual(schedule.value)) return null;
  const { value } = schedule;
  const matching = purged !== null && isSameSeries(purged.schedule, value) ? purged : null;
  const runs = matching?.scheduledRuns ?? 0;
  const hasReachedMaxRuns = draft.maxRuns != null && runs >= draft.maxRuns;
  const lastMs = value.kind === 'once' ? value.atMs : (draft.endsAtMs ?? nowMs);
  // The last run may have been long before `ends_at`. Without a purged task, a schedule with no further runs is a user
  // error.
  const hadLastRun = matching !== null && planner.nextFireMs(value, nowMs) === null;
  // This uses the minimum retention. The configured one may have been raised after the task was purged.
  if (!hasReachedMaxRuns && !hadLastRun && lastMs >= nowMs - FINISHED_TASK_RETENTION_MS) return null;
  const endedMs = Math.min(lastMs, nowMs);
  return {
    taskId: purged?.taskId ?? NO_TASK_ID,
    definition: buildDefinition(draft, value),
    state: 'completed',
    version: 1,
    createdAtMs: endedMs,
    updatedAtMs: endedMs,
    nextAtMs: null,
    lastScheduledAtMs: hasReachedMaxRuns ? null : endedMs,
    runCount: runs,
    openRuns: [],
    prunedThroughRun: runs,
    finishedAtMs: endedMs,
    records: [],
    isOver: true,
  };
}
