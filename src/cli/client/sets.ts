/**
 * Returns the tag that marks the tasks of a set, by which the set can be listed. A set consists of the tasks created
 * from a task file or a crontab. A task belongs to several sets if the same line appears in several crontabs.
 */
export const formatSetTag = (set: string): string => `${PREFIX}${set}`;
const PREFIX = 'set:';

export const isSetTag = (tag: string): boolean => tag.startsWith(PREFIX);

/** Returns the sets of a task in a response or in a user's file, whose tags may be invalid. */
export function getTaskSetNames({ tags }: { readonly tags?: unknown }): readonly string[] {
  const names = Array.isArray(tags) ? tags.filter((tag) => typeof tag === 'string') : [];
  return names.filter(isSetTag).map((tag) => tag.slice(PREFIX.length));
}
