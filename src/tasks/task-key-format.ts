export const TASK_KEY_CHARS_MAX = 200;

/**
 * A key has no control characters and no leading or trailing whitespace. The pattern avoids lookbehind, which not every
 * tool supports.
 */
export const TASK_KEY_SOURCE = String.raw`[^\s\u0000-\u001f\u007f-\u009f](?:[^\u0000-\u001f\u007f-\u009f]*[^\s\u0000-\u001f\u007f-\u009f])?`;
export const TASK_KEY_PATTERN = `^${TASK_KEY_SOURCE}$`;
