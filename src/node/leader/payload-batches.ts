import type { Projection } from '../../store/state/projection.ts';
import { splitByBodySize } from '../../tasks/callbacks/large-bodies.ts';
import { toPrefetchRef } from '../../tasks/log/entry.ts';
import type { TaskId } from '../../tasks/task.ts';

/**
 * Splits the items of planned changes into batches whose tasks fit into memory. Every node holds the payloads of all
 * tasks that an entry names, so the caller awaits the outcomes of one batch before it proposes the next (I10).
 */
export async function splitByStoredBodies<Item>(
  projection: Projection,
  items: readonly Item[],
  taskIdOf: (item: Item) => TaskId,
): Promise<readonly (readonly Item[])[]> {
  if (items.length === 0) return [];
  const taskIds = [...new Set(items.map(taskIdOf))];
  // The changes need the whole rows, so small tasks are read only once.
  await projection.load(
    taskIds.map((taskId) => toPrefetchRef({ kind: 'task', taskId })),
    false,
  );
  const summaries = await Promise.all(taskIds.map((taskId) => projection.readTaskSummary(taskId)));
  const tasks = new Map(summaries.map((task) => [task?.taskId, task]));
  return splitByBodySize(items, (item) => tasks.get(taskIdOf(item)));
}
