import type { Projection } from '../../../store/state/projection.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';

/** Reads the summaries of those tasks that exist, in the same order. */
export async function readSummaries(
  projection: Projection,
  taskIds: Iterable<TaskId>,
): Promise<readonly TaskSummary[]> {
  const read = await Promise.all([...taskIds].map((taskId) => projection.readTaskSummary(taskId)));
  return read.filter((task) => task !== undefined);
}
