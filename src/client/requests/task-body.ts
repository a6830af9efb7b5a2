import { serializeBody } from './api-requests.ts';

/** Removes what nodes up to 0.9.0 reject from a task that was read from a newer node, and is sent back. */

type Fields = Readonly<Record<string, unknown>>;

/** The `30s` beside `automatic_timeout` stands for the default, and would become an explicit timeout on its own. */
export function omitReadOnlyFields(task: object): object {
  // The node explains what is wrong with a value that is no task.
  if (typeof task !== 'object' || task === null || !('automatic_timeout' in task || 'failed_runs' in task)) return task;
  const { automatic_timeout, failed_runs: _, ...rest }: Fields = { ...task };
  const isDefault = automatic_timeout != null && rest.timeout === '30s' && rest.timeout_kind === undefined;
  return isDefault ? { ...rest, timeout: null } : rest;
}

/** For a whole definition, in which an omitted field has its default. In an update, these values reset a field. */
export function serializeDefinition(task: object): string {
  let body = omitReadOnlyFields(task) as Fields;
  // JSON omits the undefined fields.
  if (body?.variables === 'off') body = { ...body, variables: undefined };
  if (body?.alert_after === null) body = { ...body, alert_after: undefined };
  return serializeBody(body);
}
