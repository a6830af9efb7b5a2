import { parseTaskId, type TaskId } from './task.ts';
import { TASK_KEY_CHARS_MAX, TASK_KEY_PATTERN, TASK_KEY_SOURCE } from './task-key-format.ts';

/**
 * A reference to a task: its id, or its key as `key:NAME`. Ids consist of digits only, so the two cannot be confused.
 */
export type TaskName = TaskId | TaskKeyRef;

/** Refers to the newest task that held the key. */
export interface TaskKeyRef {
  readonly namespace?: string;
  readonly key: string;
}

const KEY_PREFIX = 'key:';
export const TASK_KEY_REF_PATTERN = `^${KEY_PREFIX}${TASK_KEY_SOURCE}$`;
export const TASK_NAME_PATTERN = `^([1-9][0-9]{0,18}|${KEY_PREFIX}${TASK_KEY_SOURCE})$`;
const TASK_KEY = new RegExp(TASK_KEY_PATTERN, 'u');

/** Returns null if the text is neither a valid id nor a valid key. */
export function parseTaskName(text: string): TaskName | null {
  if (!text.startsWith(KEY_PREFIX)) return parseTaskId(text);
  const key = text.slice(KEY_PREFIX.length);
  return key.isWellFormed() && [...key].length <= TASK_KEY_CHARS_MAX && TASK_KEY.test(key) ? { key } : null;
}

export const describeTaskName = (name: TaskName | null): string => {
  if (name === null) return 'this id: an id has only digits, and key:NAME names a task by its key';
  return typeof name === 'string' ? `the id ${name}` : `the key ${JSON.stringify(name.key)}`;
};
