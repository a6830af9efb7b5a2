import { FINISHED_TASK_RETENTION_MS } from '../../tasks/limits.ts';
import { LEGACY_STATE_DONE, LEGACY_STATE_STARTED, type LegacyTask, parseLegacyTask } from './legacy-task.ts';
import type { LegacyRecord } from './records.ts';

/**
 * The result of the first migration pass: the final state of each task in the whole log. It is needed before any task
 * is migrated, because a later entry may show that the task has already run. Only ids and states are kept: a task takes
 * about 100 bytes here, and 4 KB in the log.
 */
export interface LegacyScan {
  readonly states: Map<string, number>;
  /** The last time at which the original xcron is known to have been running. */
  lastSeenMs: number;
  /** A description of the first corruption found. */
  corruption: string | null;
}

export const createLegacyScan = (): LegacyScan => ({ states: new Map(), lastSeenMs: 0, corruption: null });

export function scanRecord(scan: LegacyScan, record: LegacyRecord): void {
  const task = record.kind === 'damage' ? null : parseLegacyTask(record);
  if (task === null) {
    scan.corruption ??= record.kind === 'damage' ? record.what : 'an entry is not a task';
    return;
  }
  const state = Math.max(scan.states.get(task.taskId) ?? 0, task.state);
  scan.states.set(task.taskId, state);
  const seenMs =
    state === LEGACY_STATE_STARTED || state === LEGACY_STATE_DONE
      ? Math.max(task.createdAtMs, task.dueAtMs)
      : task.createdAtMs;
  scan.lastSeenMs = Math.max(scan.lastSeenMs, seenMs);
}

/**
 * The migration status of a legacy task. `waits`: it is pending, and is migrated. `begun`: its callback had started.
 * `missed`: the original xcron may have dropped it. `old`: it was due before the retention period. Null: it has
 * finished.
 */
export type MigrationStatus = 'waits' | 'begun' | 'missed' | 'old' | null;

/** The original xcron fires a task at most this late. */
const LEGACY_LATENESS_MAX_MS = 60_000;

/**
 * Classifies a task for migration. Tasks that became due while nothing was running are fired late, as after a node's
 * downtime. The original xcron loses waiting tasks when it restarts, so tasks that became due while it was running are
 * not fired: their clients have long known about the loss. A node retains a task that it has fired only for the
 * retention period; an older task might be fired twice.
 */
export function classifyLegacyTask(task: LegacyTask, scan: LegacyScan, nowMs: number): MigrationStatus {
  const state = scan.states.get(task.taskId) ?? LEGACY_STATE_DONE;
  if (state >= LEGACY_STATE_DONE) return null;
  if (task.dueAtMs < nowMs - FINISHED_TASK_RETENTION_MS) return 'old';
  if (state === LEGACY_STATE_STARTED) return 'begun';
  const mayHaveBeenDropped = scan.corruption !== null || task.dueAtMs < scan.lastSeenMs - LEGACY_LATENESS_MAX_MS;
  return task.dueAtMs < nowMs && mayHaveBeenDropped ? 'missed' : 'waits';
}
