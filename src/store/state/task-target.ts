import type { TaskDefinition } from '../../tasks/task.ts';

/** The fields of a definition that determine the task's target and job type. */
export type TaskTarget = Pick<TaskDefinition, 'namespace' | 'name'> & { readonly callback: { readonly url: string } };

/** Selects these fields of a task without its payload. A corrupt row yields null, and is reported when it is read. */
export const selectTaskTarget = (idColumn: string): string => `(
  SELECT json_extract(definition, '$.definition.namespace', '$.definition.name', '$.definition.callback.url')
  FROM definitions WHERE definitions.id = ${idColumn} AND json_valid(definition))`;

export function parseTaskTarget(selected: string | null): TaskTarget {
  const [namespace, name = null, url] = JSON.parse(selected ?? '[]') as readonly (string | null)[];
  return { ...(namespace == null ? {} : { namespace }), name, callback: { url: url ?? '' } };
}
