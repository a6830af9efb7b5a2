import { getField } from './task-responses.ts';

/**
 * Returns the tag that marks the tasks of a set, by which the set can be listed. A set consists of the tasks created
 * from a task file or a crontab. A task belongs to several sets if the same line appears in several crontabs.
 */
export const tagOfSet = (set: string): string => `${PREFIX}${set}`;
const PREFIX = 'set:';

export const isSetTag = (tag: string): boolean => tag.startsWith(PREFIX);

/** Returns the tags of a task in a response or a request. */
export function tagsOf(task: unknown): readonly string[] {
  const tags = getField(task, 'tags');
  return Array.isArray(tags) ? tags.filter((tag) => typeof tag === 'string') : [];
}

export const setsOf = (task: unknown): readonly string[] =>
  tagsOf(task)
    .filter(isSetTag)
    .map((tag) => tag.slice(PREFIX.length));
