/**
 * The tag on tasks that an import cancelled because their line was removed. If the line is restored, its task is
 * created again, whereas a task that a user cancelled stays cancelled.
 */
export const LINE_REMOVED_TAG = 'xcron:line-removed';
