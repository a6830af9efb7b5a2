import { toNamespacedKey } from '../../tasks/namespaced-key.ts';
import type { JsonObject } from './task-files.ts';

export interface ExportedTask {
  readonly key: string;
  readonly isRecurring?: boolean;
  /** The fields of a create request, excluding fields with default values and the callback body. */
  readonly fields: JsonObject & { readonly callback: JsonObject };
  /** The callback body as JSON text, exactly as the node stores it, or null if there is no body. */
  readonly body: string | null;
}

export const listUpstreamKeys = ({ fields: { after } }: ExportedTask): readonly string[] =>
  Array.isArray(after) ? after : [];

const qualify = ({ fields: { namespace } }: ExportedTask, key: string): string =>
  toNamespacedKey(typeof namespace === 'string' ? namespace : null, key);

/**
 * Marks each task whose upstream task is not in the file, because a new installation would refuse the file. Omitting
 * the task would let `--prune` cancel it. `outsideKeys` are upstream tasks that another file can provide.
 */
export function markOrphanedTasks(
  tasks: readonly ExportedTask[],
  outsideKeys: readonly string[] = [],
): readonly ExportedTask[] {
  const recurringKeys = tasks.filter((task) => task.isRecurring).map((task) => qualify(task, task.key));
  const available = new Set([...outsideKeys, ...recurringKeys]);
  return tasks.map((task) => {
    if (listUpstreamKeys(task).every((key) => available.has(qualify(task, key)))) return task;
    const { callback, ...rest } = task.fields;
    return { ...task, fields: { ...rest, if_upstream_missing: 'skip', callback } };
  });
}
