import type { Projection } from '../store/state/projection.ts';
import { type Refusal, refusal } from '../tasks/command.ts';
import { type PurgedTaskRuns, parsePurgedTaskRuns } from '../tasks/over.ts';
import type { Task, TaskId } from '../tasks/task.ts';
import { rowOfTaskKey } from '../tasks/task-key.ts';
import { type NamespacedKey, stripKeyNamespace } from '../tasks/whole-key.ts';

/** The newest task that had a key. It is undefined if it was removed while it was being read. */
export interface KeyHolder {
  readonly taskId: TaskId;
  readonly task: Task | undefined;
  /** What is left of a task that was removed. */
  readonly past: PurgedTaskRuns | null;
  /** Whether the task still lives. If it does, no other task can have the key. */
  readonly isLiving: boolean;
}

/** Returns null if no task that is still kept has ever had the key. */
export async function holderOf(projection: Projection, key: NamespacedKey): Promise<KeyHolder | null> {
  const record = await projection.readKey(rowOfTaskKey(key));
  if (record === undefined) return null;
  const task = await projection.readTask(record.taskId);
  return { taskId: record.taskId, task, past: parsePurgedTaskRuns(record), isLiving: task?.finishedAtMs === null };
}

export const keyTaken = (key: NamespacedKey, { taskId }: Pick<KeyHolder, 'taskId'>): Refusal => ({
  ...refusal('key_taken', `task ${taskId} has the key ${JSON.stringify(stripKeyNamespace(key))}`, '/key'),
  taskId,
});
