/** Removes what nodes up to 0.9.0 reject from a task that was read from a newer node, and is sent back. */

// The node explains what is wrong with a value that is no task.
const isObject = (task: unknown): boolean => typeof task === 'object' && task !== null;

/** The `30s` beside `automatic_timeout` stands for the default, and would become an explicit timeout on its own. */
export function omitReadOnlyFields(task: object): object {
  if (!isObject(task) || !('automatic_timeout' in task || 'failed_runs' in task)) return task;
  const { automatic_timeout, failed_runs: _, ...rest }: Record<string, unknown> = { ...task };
  const isDefault = automatic_timeout != null && rest.timeout === '30s' && rest.timeout_kind === undefined;
  return isDefault ? { ...rest, timeout: null } : rest;
}

/** For a whole definition, in which an omitted field has its default. In an update, these values reset a field. */
export function toDefinitionBody(task: object): object {
  if (!isObject(task) || !('variables' in task || 'alert_after' in task)) return omitReadOnlyFields(task);
  const fields: Record<string, unknown> = { ...omitReadOnlyFields(task) };
  if (fields.variables === 'off') delete fields.variables;
  if (fields.alert_after === null) delete fields.alert_after;
  return fields;
}
