import { sortByDependencies } from '../../lib/collections/dependency-order.ts';
import { toNamespacedKey } from '../../tasks/namespaced-key.ts';
import type { JsonObject } from './task-files.ts';

interface LinkedTask {
  readonly key: string;
  readonly isRecurring?: boolean;
  readonly fields: JsonObject;
}

export const listUpstreamKeys = ({ fields: { after } }: LinkedTask): readonly string[] =>
  Array.isArray(after) ? after : [];

const qualify = ({ fields: { namespace } }: LinkedTask, key: string): string =>
  toNamespacedKey(typeof namespace === 'string' ? namespace : null, key);

/**
 * Omits each task whose upstream task is not in the file, because a new installation would refuse the file. Omitting
 * only its `after` would let it run without waiting. `outsideKeys` are upstream tasks that another file can provide.
 */
export function omitOrphanedTasks<Task extends LinkedTask>(
  tasks: readonly Task[],
  outsideKeys: readonly string[] = [],
) {
  const idOf = (task: LinkedTask): string => qualify(task, task.key);
  const upstreamFirst = sortByDependencies(tasks, idOf, (task) =>
    listUpstreamKeys(task).map((key) => qualify(task, key)),
  );
  const available = new Set(outsideKeys);
  const warnings = new Map<LinkedTask, string>();
  for (const task of upstreamFirst) {
    const { namespace } = task.fields;
    const missingKey = listUpstreamKeys(task).find((key) => !available.has(qualify(task, key)));
    if (missingKey !== undefined) {
      const subject = `task ${task.key}${namespace === undefined ? '' : ` in namespace ${namespace}`}`;
      warnings.set(
        task,
        `${subject} was skipped because it runs after ${missingKey}, which is not a recurring task in the file`,
      );
    } else if (task.isRecurring) available.add(idOf(task));
  }
  return { tasks: tasks.filter((task) => !warnings.has(task)), warnings: [...warnings.values()] };
}
