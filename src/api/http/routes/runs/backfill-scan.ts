import { setImmediate as othersTurn } from 'node:timers/promises';
import type { SchedulerNode } from '../../../../node/api.ts';
import type { Reader } from '../../../../node/service/reads/dispatcher.ts';
import type { TaskOccurrences } from '../../../../node/service/reads/occurrences.ts';
import type { BackfillTask } from '../../../../tasks/decide/command.ts';
import type { Execution } from '../../../../tasks/execution.ts';
import {
  type BackfillRequest,
  type BackfillScan,
  EMPTY_BACKFILL_SCAN,
  findLastReplanMs,
  scanBackfillDueTimes,
} from '../../../../tasks/occurrences/backfill.ts';
import type { SchedulePlanner } from '../../../../tasks/occurrences/due-times.ts';
import type { TaskSummary } from '../../../../tasks/task-summary.ts';
import { formatStepName } from '../../../../tasks/upstream/chain-steps.ts';
import type { BackfillForecast } from '../../../../tasks/upstream/forecast.ts';
import { BACKFILL_BATCH_SIZE, EXECUTION_PAGE_ITEMS_MAX } from '../../limits.ts';
import { type ApiError, apiError, unavailableError } from '../../responses/api-error.ts';
import { toTimestamp } from '../../responses/task-json.ts';

/** Finds the due times that a backfill of one task would run. */

export type BackfillRange = BackfillRequest & { readonly limit: number };

export interface ScannedTask {
  readonly task: TaskSummary;
  readonly range: BackfillRange;
  readonly found: BackfillScan;
}

export async function readOccurrences(task: TaskSummary, node: SchedulerNode): Promise<TaskOccurrences | ApiError> {
  // The task was just read on this node, so a stale read of its ledger is current enough.
  const read = await node.read('occurrences', { taskId: task.taskId }, { consistency: 'stale' });
  if (!read.ok) return unavailableError(read.reason, read.retryAfterMs);
  return read.value ?? apiError('task_not_found', `task ${task.taskId} has been removed`);
}

/**
 * Reads the newest runs, including any that a node has claimed before their due time. Skips the read if the task has
 * never run.
 */
export async function readRecentExecutions(task: TaskSummary, node: Reader): Promise<readonly Execution[] | ApiError> {
  if (task.runCount === 0) return [];
  const read = await node.read(
    'executions',
    { taskId: task.taskId, after: null, limit: EXECUTION_PAGE_ITEMS_MAX, withPreclaimed: true },
    { consistency: 'stale' },
  );
  return read.ok ? (read.value ?? []) : unavailableError(read.reason, read.retryAfterMs);
}

export async function scanTask(
  occurrences: TaskOccurrences,
  range: BackfillRange,
  node: SchedulerNode,
): Promise<ScannedTask | ApiError> {
  const { task } = occurrences;
  const newest = await readRecentExecutions(task, node);
  if ('failed' in newest) return newest;
  return { task, range, found: await scanDueTimes(occurrences, newest, range, node.planner) };
}

/** Scans in batches, so that a long range does not block other requests. */
async function scanDueTimes(
  { task, history, nowMs }: TaskOccurrences,
  newest: readonly Execution[],
  { limit, ...range }: BackfillRange,
  planner: SchedulePlanner,
): Promise<BackfillScan> {
  let found = EMPTY_BACKFILL_SCAN;
  for (let scanned = 0; scanned < limit; scanned += BACKFILL_BATCH_SIZE) {
    const until = Math.min(limit, scanned + BACKFILL_BATCH_SIZE);
    found = scanBackfillDueTimes(task, newest, range, { nowMs, planner, history, limit: until }, found);
    // The scan has reached the end of the range, or the maximum number of separate spans.
    if (found.nextFromMs === null || found.count + found.ranAlready + found.unknown < until) break;
    await othersTurn();
  }
  return found;
}

export const toBackfillCommand = ({ task, range, found }: ScannedTask): BackfillTask => ({
  type: 'BackfillTask',
  taskId: task.taskId,
  version: null,
  sinceMs: range.fromMs,
  again: range.again,
  spans: found.spans,
  replannedAtMs: findLastReplanMs(task),
  runCount: task.runCount,
  scannedVersion: task.version,
});

export function describeBlockedTimes(
  task: TaskSummary,
  { blockedTimes }: BackfillForecast,
  outcome: 'cannot start' | 'will be cancelled',
): readonly string[] {
  const name = formatStepName(task);
  return [...blockedTimes].map(
    ([key, { count, firstMs }]) =>
      `${count} of the runs of ${name} ${outcome}, because no success of ${key} is on record for their times (first: ${toTimestamp(firstMs)})`,
  );
}
