import type Database from 'better-sqlite3';
import type { ScopeTotals } from '../../../tasks/health/incidents.ts';
import { NOTIFICATION_TAG } from '../../../tasks/notifications/notification.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import type { TaskKind } from '../../../tasks/task-kind.ts';
import { isTableComplete, LISTED_TASKS, RECURRING_TASKS } from '../listed-tasks.ts';
import { encodeNamespaceAsTag } from '../row-columns.ts';
import { isCovered, type NamespaceCount } from '../task-usage.ts';
import { defineFileQuery, defineQuery } from './query.ts';
import {
  hasTag,
  IN_NAMESPACE_SQL,
  IN_SCOPE_SQL,
  selectTagged,
  TASKS_WITHIN_SQL,
  type TaskScope,
  toScopeParameters,
} from './task-scope.ts';

/** A number of tasks, and how many of them are in each table of ids. */
interface TableCounts {
  readonly tasks: number;
  readonly listed: number;
  readonly recurring: number;
}

const countKind = ({ tasks, listed, recurring }: TableCounts, kind: TaskKind): number =>
  ({ schedule: recurring, one_time_job: tasks - listed, one_time_http: listed - recurring })[kind];

export const COUNT_QUERIES = {
  /** Counts the tasks in a scope from the indexes, without notification tasks. */
  countTasks: defineQuery({
    prepare: prepareTaskTotals,
    async read({ flush, request, flushedCounts }, scope: TaskScope): Promise<ScopeTotals> {
      await flush();
      return request([scope], ({ all, notifications, paused, areKindsComplete }) => {
        const tasks = all.tasks ?? Object.values(flushedCounts().tasks).reduce((sum, count) => sum + count);
        const totalsOf = (kind: TaskKind) => ({
          total: countKind({ ...all, tasks }, kind) - countKind(notifications, kind),
          paused: countKind(paused, kind),
        });
        const kinds = {
          schedule: totalsOf('schedule'),
          one_time_job: totalsOf('one_time_job'),
          one_time_http: totalsOf('one_time_http'),
        };
        return { total: tasks - notifications.tasks, paused: paused.tasks, kinds, areKindsComplete };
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

/** In the response, `all.tasks` is null if the scope is not restricted, and `paused` excludes notifications. */
function prepareTaskTotals(database: Database.Database) {
  const count = (source: string, condition = 'true') =>
    database.prepare<[object]>(
      `SELECT count(*) AS tasks, total(id IN listed_tasks) AS listed, total(id IN recurring_tasks) AS recurring
       FROM (${source}) AS walk WHERE ${condition}`,
    );
  const countTables = database.prepare<[object]>(
    `SELECT NULL AS tasks, (SELECT count(*) FROM listed_tasks) AS listed,
     (SELECT count(*) FROM recurring_tasks) AS recurring`,
  );
  const countNamespace = count(selectTagged('@namespace'));
  const countWithin = count(TASKS_WITHIN_SQL, IN_NAMESPACE_SQL);
  const countNotifications = count(selectTagged('@notification'), IN_SCOPE_SQL);
  const countPaused = count(
    `SELECT id FROM tasks INDEXED BY tasks_by_state WHERE state = 'paused'`,
    `${IN_SCOPE_SQL} AND NOT ${hasTag('@notification')}`,
  );

  return (scope: TaskScope) => {
    const { namespace, within } = scope;
    const parameters = { ...toScopeParameters(scope), notification: NOTIFICATION_TAG };
    const countAll = within !== undefined ? countWithin : namespace !== undefined ? countNamespace : countTables;
    return {
      all: countAll.get(parameters) as Omit<TableCounts, 'tasks'> & { readonly tasks: number | null },
      notifications: countNotifications.get(parameters) as TableCounts,
      paused: countPaused.get(parameters) as TableCounts,
      areKindsComplete: isTableComplete(database, LISTED_TASKS) && isTableComplete(database, RECURRING_TASKS),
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
