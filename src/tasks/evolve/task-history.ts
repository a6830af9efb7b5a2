import { TASK_HISTORY_RECORDS_MAX } from '../limits.ts';
import type { TaskRecord } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';

export const appendRecord = (records: readonly TaskRecord[], record: TaskRecord): readonly TaskRecord[] =>
  [...records, record].slice(-TASK_HISTORY_RECORDS_MAX);

export const createCompletionRecord = (atMs: number): TaskRecord => ({ atMs, type: 'TaskCompleted', by: 'schedule' });

/**
 * Returns the task's history. The completion record is synthesized here, and is only stored if the task runs again.
 * Otherwise the last run of every task would rewrite its whole definition.
 */
export function buildTaskHistory({ state, finishedAtMs, records }: TaskSummary): readonly TaskRecord[] {
  if (state !== 'completed' || finishedAtMs === null) return records;
  const isStored = records.some(({ type, atMs }) => type === 'TaskCompleted' && atMs === finishedAtMs);
  return isStored ? records : appendRecord(records, createCompletionRecord(finishedAtMs));
}
