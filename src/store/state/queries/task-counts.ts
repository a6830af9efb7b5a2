import type Database from 'better-sqlite3';
import type { TaskTotals } from '../../../tasks/health/incidents.ts';
import { NOTIFICATION_TAG } from '../../../tasks/notifications/notification.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import { encodeNamespaceAsTag } from '../row-columns.ts';
import type { TaskFilter } from '../task-filter.ts';
import { isCovered, type NamespaceCount } from '../task-usage.ts';
import { defineFileQuery, defineQuery } from './query.ts';

type TaskScope = Pick<TaskFilter, 'namespace' | 'within'>;

export const COUNT_QUERIES = {
  /** Counts the tasks in a scope from the indexes, without notification tasks. */
  countTasks: defineQuery({
    prepare: prepareTaskTotals,
    async read({ flush, request, flushedCounts }, scope: TaskScope): Promise<TaskTotals> {
      await flush();
      return request([scope], ({ all, notifications, paused }) => {
        const total = all ?? Object.values(flushedCounts().tasks).reduce((sum, count) => sum + count);
        return { total: total - notifications, paused };
      });
    },
  }),

  /** Lists the namespaces that have tasks, sorted by name. */
  listNamespaces: defineFileQuery('new-flush', (database) => {
    const nextTag = database
      .prepare<[string], string>('SELECT tag FROM tags WHERE tag > ? ORDER BY tag LIMIT 1')
      .pluck();
    return (limit: number): readonly string[] => {
      // A skip scan: one index lookup per namespace, however many tasks it has.
      const prefix = encodeNamespaceAsTag('');
      const names: string[] = [];
      while (names.length < limit) {
        const tag = nextTag.get(encodeNamespaceAsTag(names.at(-1) ?? ''));
        if (tag?.startsWith(prefix) !== true) break;
        names.push(tag.slice(prefix.length));
      }
      return names;
    };
  }),
};

/** In the response, `all` is null if the scope is not restricted, and `paused` excludes notifications. */
function prepareTaskTotals(database: Database.Database) {
  const hasTag = (tag: string): string => `EXISTS (SELECT 1 FROM tags WHERE tag = ${tag} AND task_id = walk.id)`;
  const inNamespace = `(@namespace IS NULL OR ${hasTag('@namespace')})`;
  const inScope = `${inNamespace} AND (@within IS NULL OR EXISTS (
    SELECT 1 FROM json_each(@within) AS one JOIN tags ON tag = one.value AND task_id = walk.id))`;
  type Scope = { readonly namespace: string | null; readonly within: string | null; readonly notification: string };
  const count = (source: string, condition = 'true') =>
    database.prepare<[Scope], number>(`SELECT count(*) FROM (${source}) AS walk WHERE ${condition}`).pluck();
  const tagged = (tag: string): string => `SELECT task_id AS id FROM tags WHERE tag = ${tag}`;
  const countNamespace = count(tagged('@namespace'));
  const countWithin = count(
    'SELECT DISTINCT task_id AS id FROM json_each(@within) AS one JOIN tags ON tag = one.value',
    inNamespace,
  );
  const countNotifications = count(tagged('@notification'), inScope);
  const countPaused = count(
    `SELECT id FROM tasks INDEXED BY tasks_by_state WHERE state = 'paused'`,
    `${inScope} AND NOT ${hasTag('@notification')}`,
  );

  return ({ namespace, within }: TaskScope) => {
    const scope = {
      namespace: namespace === undefined ? null : encodeNamespaceAsTag(namespace),
      within: within === undefined ? null : JSON.stringify(within),
      notification: NOTIFICATION_TAG,
    };
    const countAll = within !== undefined ? countWithin : namespace !== undefined ? countNamespace : null;
    return {
      all: countAll?.get(scope) ?? null,
      notifications: countNotifications.get(scope) ?? 0,
      paused: countPaused.get(scope) ?? 0,
    };
  };
}

/** How many tasks of a namespace one request to the worker examines. */
const USAGE_SCAN_PAGE_SIZE = 5_000;

const isUnfinishedIn = (namespace: string, task: Task | undefined): boolean =>
  task?.finishedAtMs === null && task.definition.namespace === namespace;

/** Counts the unfinished tasks of a namespace into the overlay. Each page merges the file with the unflushed changes. */
export const countUnfinishedTasks = defineQuery({
  prepare(database: Database.Database) {
    const namespaceTasks = database
      .prepare<[string, bigint, number], [taskId: TaskId, isUnfinished: number]>(
        `SELECT CAST(id AS TEXT), finished_at IS NULL FROM tags CROSS JOIN tasks ON id = task_id
       WHERE tag = ? AND task_id > ? ORDER BY task_id LIMIT ?`,
      )
      .raw();
    return (namespace: string, after: TaskId | null, limit: number) => {
      const examined = namespaceTasks.all(encodeNamespaceAsTag(namespace), BigInt(after ?? 0), limit);
      return {
        rows: examined.flatMap(([taskId, isUnfinished]) => (isUnfinished === 1 ? [taskId] : [])),
        through: examined[limit - 1]?.[0] ?? null,
      };
    };
  },
  async read({ overlay, request }, namespace: string): Promise<void> {
    const { tasks } = overlay;
    const { counts } = overlay.unfinishedTasks;
    const known: NamespaceCount = { count: 0, through: null };
    counts.set(namespace, known);
    // A snapshot or the removal of the quota discards the count.
    while (known.through !== 'all' && counts.get(namespace) === known) {
      const after = known.through;
      await request([namespace, after, USAGE_SCAN_PAGE_SIZE], (page) => {
        const through = page.through ?? 'all';
        known.count += page.rows.filter((taskId) => tasks.unflushedChange(taskId) === undefined).length;
        tasks.forEachUnflushed((key, change) => {
          const isInPage = isCovered(through, key as TaskId) && !isCovered(after, key as TaskId);
          if (isInPage && isUnfinishedIn(namespace, change.value)) known.count += 1;
        });
        known.through = through;
      });
    }
  },
});
