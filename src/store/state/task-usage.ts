import type { Quotas } from '../../tasks/cluster/quotas.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { compareTaskIds } from './positions.ts';

/** The exact number of unfinished tasks in a namespace with a task quota, at the applied index. */
export interface TaskUsage {
  /** Returns null if the number is not in memory. */
  get(namespace: string): number | null;
  /** Counts the tasks. A snapshot can discard the result at any time, so check `get` again afterwards. */
  load(namespace: string): Promise<void>;
}

export interface NamespaceCount {
  count: number;
  /** The count covers the tasks up to this id. Null before the first page of the scan. */
  through: TaskId | 'all' | null;
}

export const isCovered = (through: NamespaceCount['through'], taskId: TaskId): boolean =>
  through === 'all' || (through !== null && compareTaskIds(taskId, through) <= 0);

/**
 * The number of unfinished tasks of the namespaces whose usage was requested. One scan finds the number, and each
 * change of a task that the scan has passed updates it.
 */
export class UnfinishedTaskCounter {
  readonly counts = new Map<string, NamespaceCount>();

  onTaskChanged(before: Task | undefined, after: Task | undefined): void {
    if (this.counts.size === 0) return;
    this.#add(before, -1);
    this.#add(after, 1);
  }

  /** Stops counting for the namespaces that no longer have a task quota. */
  onQuotasChanged(quotas: Quotas | undefined): void {
    for (const namespace of this.counts.keys())
      if (quotas?.[namespace]?.tasks === undefined) this.counts.delete(namespace);
  }

  #add(task: Task | undefined, change: 1 | -1): void {
    if (task?.finishedAtMs !== null || task.definition.namespace === undefined) return;
    const known = this.counts.get(task.definition.namespace);
    if (known !== undefined && isCovered(known.through, task.taskId)) known.count += change;
  }
}

export function createTaskUsage(
  { counts }: UnfinishedTaskCounter,
  scan: (namespace: string) => Promise<void>,
): TaskUsage {
  const scans = new Map<string, Promise<void>>();

  function get(namespace: string): number | null {
    const known = counts.get(namespace);
    return known?.through === 'all' ? known.count : null;
  }

  return {
    get,
    async load(namespace) {
      if (get(namespace) !== null) return;
      await scans.getOrInsertComputed(namespace, () => scan(namespace).finally(() => scans.delete(namespace)));
    },
  };
}
