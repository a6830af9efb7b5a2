import { getJsonField } from './task-responses.ts';

/**
 * Returns the tag that marks the tasks of a set, by which the set can be listed. A set consists of the tasks created
 * from a task file or a crontab. A task belongs to several sets if the same line appears in several crontabs.
 */
export const formatSetTag = (set: string): string => `${PREFIX}${set}`;
const PREFIX = 'set:';

export const isSetTag = (tag: string): boolean => tag.startsWith(PREFIX);

/** Returns the tags of a task in a response or a request. */
export function getTaskTags(task: unknown): readonly string[] {
  const tags = getJsonField(task, 'tags');
  return Array.isArray(tags) ? tags.filter((tag) => typeof tag === 'string') : [];
}

export const getTaskSetNames = (task: unknown): readonly string[] =>
  getTaskTags(task)
    .filter(isSetTag)
    .map((tag) => tag.slice(PREFIX.length));
