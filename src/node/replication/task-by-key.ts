import type { Projection } from '../../store/state/projection.ts';
import { createRefusal, type Refusal } from '../../tasks/decide/command.ts';
import { type NamespacedKey, stripKeyNamespace } from '../../tasks/namespaced-key.ts';
import { type PurgedTaskRuns, parsePurgedTaskRuns } from '../../tasks/retention/purged-tasks.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { encodeTaskKeyRowKey } from '../../tasks/task-key.ts';

/** The most recent task that had a given key. `task` is undefined if the task was removed during the read. */
export interface KeyOwner {
  readonly taskId: TaskId;
  readonly task: Task | undefined;
  /** The retained run history of a removed task. */
  readonly past: PurgedTaskRuns | null;
  /** Whether the task is unfinished. No other task can use the key while it is. */
  readonly isActive: boolean;
}

/** Finds the most recent task with this key. Returns null if no retained task has ever had it. */
export async function findKeyOwner(projection: Projection, key: NamespacedKey): Promise<KeyOwner | null> {
  const record = await projection.readKey(encodeTaskKeyRowKey(key));
  if (record === undefined) return null;
  const task = await projection.readTask(record.taskId);
  return { taskId: record.taskId, task, past: parsePurgedTaskRuns(record), isActive: task?.finishedAtMs === null };
}

export const createKeyTakenRefusal = (key: NamespacedKey, { taskId }: Pick<KeyOwner, 'taskId'>): Refusal => ({
  ...createRefusal('key_taken', `task ${taskId} already has the key ${JSON.stringify(stripKeyNamespace(key))}`, '/key'),
  taskId,
});
