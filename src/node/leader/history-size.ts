import type { HistorySize } from '../../store/disk-rule.ts';
import type { Projection } from '../../store/state/projection.ts';
import { countUnfinished } from '../../store/state/rows.ts';

export type HistorySource = Pick<Projection, 'counts' | 'sampleFinishedJobs' | 'measureTasks'>;

/** These bound the cost of an estimate, whatever the size of the history. */
const COUNTED_TASKS_MAX = 100_000;
const MEASURED_TASKS_MAX = 500;
/** What a finished task takes in indexes and page overhead, besides its rows. */
export const TASK_OVERHEAD_BYTES = 400;

/** Estimates the finished work that may be deleted early, as of the last flush. A short history is measured whole. */
export async function estimateHistory(source: HistorySource, usedBytes: number): Promise<HistorySize> {
  const { count, taskIds } = await source.sampleFinishedJobs(COUNTED_TASKS_MAX, MEASURED_TASKS_MAX);
  const sizes = await source.measureTasks(taskIds);
  const meanBytes = sizes.reduce((sum, bytes) => sum + bytes, 0) / Math.max(1, sizes.length) + TASK_OVERHEAD_BYTES;
  if (count < COUNTED_TASKS_MAX) return { bytes: count * meanBytes, tasks: count };
  // The sample has only the oldest tasks. If later ones are larger, it must not stop the size limit.
  const { counts } = source;
  const tasks = Math.max(count, counts.tasks.completed + counts.tasks.cancelled);
  return { bytes: tasks * Math.max(meanBytes, usedBytes / (tasks + countUnfinished(counts))), tasks };
}
