import type { Quotas } from '../../tasks/cluster/quotas.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { compareTaskIds, type TaskUsage } from './projection.ts';
import type { ProjectionClient } from './projection-client.ts';

/** How many tasks of a namespace one request to the worker examines. */
const USAGE_SCAN_PAGE_SIZE = 5_000;

interface NamespaceCount {
  count: number;
  /** The count covers the tasks up to this id. Null before the first page of the scan. */
  through: TaskId | 'all' | null;
}

const isCovered = (through: NamespaceCount['through'], taskId: TaskId): boolean =>
  through === 'all' || (through !== null && compareTaskIds(taskId, through) <= 0);

const isUnfinishedIn = (namespace: string, task: Task | undefined): boolean =>
  task?.finishedAtMs === null && task.definition.namespace === namespace;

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

/** The part of the overlay that a scan reads. */
interface UnflushedTasks {
  unflushedChange(taskId: string): object | undefined;
  forEachUnflushed(visit: (taskId: string, change: { readonly value: Task | undefined }) => void): void;
}

export function createTaskUsage(
  {
    tasks,
    unfinishedTasks: { counts },
  }: { readonly tasks: UnflushedTasks; readonly unfinishedTasks: UnfinishedTaskCounter },
  client: Pick<ProjectionClient, 'request'>,
): TaskUsage {
  const scans = new Map<string, Promise<void>>();

  /** Each page merges the file with the unflushed changes, as the list queries in `projection-reads.ts` do. */
  async function scan(namespace: string): Promise<void> {
    const known: NamespaceCount = { count: 0, through: null };
    counts.set(namespace, known);
    // A snapshot or the removal of the quota discards the count.
    while (known.through !== 'all' && counts.get(namespace) === known) {
      const after = known.through;
      await client.request('unfinished-tasks', { namespace, after, limit: USAGE_SCAN_PAGE_SIZE }, (page) => {
        const through = page.through ?? 'all';
        known.count += page.rows.filter((taskId) => tasks.unflushedChange(taskId) === undefined).length;
        tasks.forEachUnflushed((key, change) => {
          const isInPage = isCovered(through, key as TaskId) && !isCovered(after, key as TaskId);
          if (isInPage && isUnfinishedIn(namespace, change.value)) known.count += 1;
        });
        known.through = through;
      });
    }
  }

  function get(namespace: string): number | null {
    const known = counts.get(namespace);
    return known?.through === 'all' ? known.count : null;
  }

  return {
    get,
    async load(namespace) {
      if (get(namespace) !== null) return;
      const running = scans.get(namespace) ?? scan(namespace).finally(() => scans.delete(namespace));
      scans.set(namespace, running);
      await running;
    },
  };
}
