/** The tag that every notification task has, so that notifications can be listed. */
export const NOTIFICATION_TAG = 'xcron:notice';
/**
 * Whether a tag filter matches a task. A notification inherits its task's tags, so that any caller who can see the task
 * can see the notification. However, a filter by such a tag means the tasks themselves, for example to pause or cancel
 * them, so it does not match notifications.
 */
export const matchesTagFilter = (tag: string, tags: readonly string[]): boolean =>
  tags.includes(tag) && (tag === NOTIFICATION_TAG || !tags.includes(NOTIFICATION_TAG));
/** Extends a list filter by tags or namespace so that it excludes notification tasks. */
export const excludeNotifications = <F extends Partial<Record<'tag' | 'within' | 'namespace', unknown>>>(filter: F) =>
  (filter.tag ?? filter.within ?? filter.namespace) === undefined || filter.tag === NOTIFICATION_TAG
    ? filter
    : { ...filter, without: NOTIFICATION_TAG };
