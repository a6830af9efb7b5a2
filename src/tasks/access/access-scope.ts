import { type AccessScope, type ChangeCommand, createRefusal, type Refusal } from '../decide/command.ts';
import type { Task } from '../task.ts';
import type { TaskSummary } from '../task-summary.ts';

/**
 * Authorization of commands from callers with a limited access scope. The leader checks the scope against the state
 * that it decides on, because an earlier check could be stale.
 */

export const pickAccessScope = ({ within, namespace }: AccessScope): AccessScope => ({
  ...(within === undefined ? {} : { within }),
  ...(namespace === undefined ? {} : { namespace }),
});

export const isInScope = (
  { definition }: Pick<TaskSummary, 'definition'>,
  { within, namespace }: AccessScope,
): boolean =>
  (within === undefined || definition.tags.some((tag) => within.includes(tag))) &&
  (namespace === undefined || definition.namespace === namespace);

/** Rejects a command outside the caller's scope. Out-of-scope tasks are reported as not found. */
export function checkScope(command: ChangeCommand, task: Task): Refusal | null {
  const { within, taskId } = command;
  if (!isInScope(task, command)) return createRefusal('task_not_found', `no task has the id ${taskId}`);
  if (within === undefined || command.type !== 'UpdateTask' || command.changes.tags === undefined) return null;
  const { tags } = command.changes;
  if (tags?.some((tag) => within.includes(tag)) === true) return null;
  return createRefusal('tags_refused', `must keep one of the tags of your token: ${within.join(', ')}`, '/tags');
}

/** Creates the refusal for a key that an out-of-scope task holds, without revealing that task. */
export const createOutOfScopeKeyRefusal = (key: string): Refusal =>
  createRefusal('key_taken', `the key ${JSON.stringify(key)} is used by a task that your token cannot access`, '/key');
