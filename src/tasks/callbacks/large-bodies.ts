import type { TaskId } from '../task.ts';
import { countBodyChars, type TaskSummary } from '../task-summary.ts';

/** Most batches are limited by their number of tasks. These rules keep them small when the bodies are large (I10). */

/** A task with a longer body is neither loaded nor claimed in advance. */
export const LARGE_BODY_CHARS = 128 * 1_024;
/** A batch of a list or a bulk action ends when its bodies have this length. */
const BATCH_BODY_CHARS_MAX = 4 * 1_024 * 1_024;

export const hasLargeBody = (task: TaskSummary): boolean => countBodyChars(task) > LARGE_BODY_CHARS;

export const isBatchFull = (tasks: readonly TaskSummary[], countMax = Number.POSITIVE_INFINITY): boolean =>
  tasks.length >= countMax || tasks.reduce((sum, task) => sum + countBodyChars(task), 0) >= BATCH_BODY_CHARS_MAX;

/** Ends a batch with the item at which `isBatchFull` holds. A task counts once, however many items it has. */
export function splitByBodySize<Item>(
  items: readonly Item[],
  taskOf: (item: Item) => TaskSummary | undefined,
): readonly (readonly Item[])[] {
  const batches: Item[][] = [];
  const counted = new Set<TaskId>();
  let chars = 0;
  for (const item of items) {
    if (batches.length === 0 || chars >= BATCH_BODY_CHARS_MAX) {
      batches.push([]);
      counted.clear();
      chars = 0;
    }
    batches.at(-1)?.push(item);
    const task = taskOf(item);
    if (task === undefined || counted.has(task.taskId)) continue;
    counted.add(task.taskId);
    chars += countBodyChars(task);
  }
  return batches;
}
