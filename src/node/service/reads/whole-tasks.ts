import type { ProjectionPage } from '../../../store/state/positions.ts';
import type { Projection } from '../../../store/state/projection.ts';
import { createTaskPredicate, type TaskFilter } from '../../../store/state/task-filter.ts';
import { isBatchFull } from '../../../tasks/callbacks/large-bodies.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import type { ReadContext } from './definition.ts';

/**
 * Adds the payloads to the tasks that a list has selected, and omits the tasks that no longer match. It ends early as
 * soon as `isBatchFull` holds. `through` is then the last task that it has read.
 */
export async function readWholeTasks(
  { filter, tasks }: { readonly filter: TaskFilter; readonly tasks: readonly TaskSummary[] },
  { projection }: ReadContext,
): Promise<ProjectionPage<Task, TaskId>> {
  const batch: TaskSummary[] = [];
  for (const task of tasks) {
    batch.push(task);
    if (isBatchFull(batch)) break;
  }
  const read = await Promise.all(batch.map((task) => addPayload(task, projection)));
  const rows = read.filter((task) => task !== undefined).filter(createTaskPredicate(filter));
  return { rows, through: batch.length < tasks.length ? (batch.at(-1)?.taskId ?? null) : null };
}

/** A summary includes a short body, so a small task needs no second read. */
async function addPayload(task: TaskSummary, projection: Projection): Promise<Task | undefined> {
  const { callback } = task.definition;
  if ('bodyChars' in callback) return projection.readTask(task.taskId);
  return { ...task, definition: { ...task.definition, callback } };
}
