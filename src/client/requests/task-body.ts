/**
 * Removes the read-only `automatic_timeout` from a task that is sent back, because nodes up to 0.9.0 reject it. The
 * `30s` beside it stands for the default, and would become an explicit timeout on its own.
 */
export function omitAutomaticTimeout(task: object): object {
  // The node explains what is wrong with a value that is no task.
  if (typeof task !== 'object' || task === null || !('automatic_timeout' in task)) return task;
  const { automatic_timeout, ...rest }: Record<string, unknown> = task;
  const isDefault = automatic_timeout != null && rest.timeout === '30s' && rest.timeout_kind === undefined;
  return isDefault ? { ...rest, timeout: null } : rest;
}
