import type Database from 'better-sqlite3';
import type { ScopeTotals } from '../../../tasks/health/incidents.ts';
import { NOTIFICATION_TAG } from '../../../tasks/notifications/notification-tag.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import type { TaskKind } from '../../../tasks/task-kind.ts';
import { FAILED_TASKS, isTableComplete, LISTED_TASKS, RECURRING_TASKS } from '../indexes/listed-tasks.ts';
import { encodeNamespaceAsTag } from '../rows/row-columns.ts';
import { isCovered, type NamespaceCount } from '../task-usage.ts';
import { defineFileQuery, defineQuery } from './query.ts';
import { prepareIndexChoice, selectIds, type TaskIndex } from './task-indexes.ts';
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

/** `paused` and `cancelled` exclude notifications. */
type ScopeCounts = Record<'all' | 'notifications' | 'paused' | 'cancelled', TableCounts>;

const NO_TASKS: TableCounts = { tasks: 0, listed: 0, recurring: 0 };
/** How many tasks of an index one request to the worker examines. */
const COUNT_PAGE_SIZE = 5_000;

const countKind = ({ tasks, listed, recurring }: TableCounts, kind: TaskKind): number =>
  ({ schedule: recurring, one_time_job: tasks - listed, one_time_http: listed - recurring })[kind];

export const COUNT_QUERIES = {
  /** Counts the tasks in a scope from the indexes, without notification tasks. */
  countTasks: defineQuery({
    prepare: prepareTaskTotals,
    async read({ flush, request, flushedCounts }, scope: TaskScope, signal?: AbortSignal): Promise<ScopeTotals> {
      await flush();
      let counts: ScopeCounts = { all: NO_TASKS, notifications: NO_TASKS, paused: NO_TASKS, cancelled: NO_TASKS };
      let areKindsComplete = true;
      let after: bigint | null = 0n;
      while (after !== null) {
        signal?.throwIfAborted();
        after = await request<bigint | null>([scope, after, counts], (page) => {
          const tasks = Object.values(flushedCounts().tasks).reduce((sum, count) => sum + count);
          counts = page.tables === undefined ? page.counts : { ...page.counts, all: { ...page.tables, tasks } };
          areKindsComplete &&= page.areKindsComplete;
          return page.through;
        });
      }
      const { all, notifications, paused, cancelled } = counts;
      const totalsOf = (kind: TaskKind) => ({
        total: countKind(all, kind) - countKind(notifications, kind),
        paused: countKind(paused, kind),
        cancelled: countKind(cancelled, kind),
      });
      const kinds = {
        schedule: totalsOf('schedule'),
        one_time_job: totalsOf('one_time_job'),
        one_time_http: totalsOf('one_time_http'),
      };
      const total = all.tasks - notifications.tasks;
      return { total, paused: paused.tasks, cancelled: cancelled.tasks, kinds, areKindsComplete };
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

/** Adds the next range of ids to the counts. Without a scope, the last page has `tables` in place of `counts.all`. */
function prepareTaskTotals(database: Database.Database) {
  const count = (source: string, condition = 'true') =>
    database.prepare<[object]>(
      `SELECT @tasks + count(*) AS tasks, @listed + total(id IN listed_tasks) AS listed,
       @recurring + total(id IN recurring_tasks) AS recurring
       FROM (${source}) AS walk WHERE id > @after AND id <= coalesce(@through, ${2n ** 63n - 1n}) AND ${condition}`,
    );
  const selectInState = (state: string) => `SELECT id FROM tasks INDEXED BY tasks_by_state WHERE state = ${state}`;
  const selectPageEnd = database
    .prepare<[object], bigint | null>(
      `SELECT min(id) FROM (
         SELECT (${selectTagged('one.value')} AND task_id > @after ORDER BY task_id LIMIT 1 OFFSET @rows) AS id
         FROM json_each(@tags) AS one UNION ALL
         SELECT (${selectInState('one.value')} AND id > @after ORDER BY id LIMIT 1 OFFSET @rows)
         FROM json_each('["paused", "cancelled"]') AS one)`,
    )
    .pluck()
    .safeIntegers();
  const countTables = database.prepare<[], Omit<TableCounts, 'tasks'>>(
    'SELECT (SELECT count(*) FROM listed_tasks) AS listed, (SELECT count(*) FROM recurring_tasks) AS recurring',
  );
  const countNamespace = count(selectTagged('@namespace'));
  const countWithin = count(TASKS_WITHIN_SQL, IN_NAMESPACE_SQL);
  const countNotifications = count(selectTagged('@notification'), IN_SCOPE_SQL);
  const countInState = count(selectInState('@state'), `${IN_SCOPE_SQL} AND NOT ${hasTag('@notification')}`);

  return (scope: TaskScope, after: bigint, before: ScopeCounts) => {
    const { namespace, within } = scope;
    const tags = [NOTIFICATION_TAG, ...(within ?? (namespace === undefined ? [] : [encodeNamespaceAsTag(namespace)]))];
    const rows = Math.ceil(COUNT_PAGE_SIZE / (within?.length || 1));
    const through = selectPageEnd.get({ after, rows, tags: JSON.stringify(tags) }) ?? null;
    const parameters = { ...toScopeParameters(scope), notification: NOTIFICATION_TAG, after, through };
    const countAll = within !== undefined ? countWithin : namespace !== undefined ? countNamespace : null;
    return {
      counts: {
        all: countAll?.get({ ...parameters, ...before.all }) ?? NO_TASKS,
        notifications: countNotifications.get({ ...parameters, ...before.notifications }),
        paused: countInState.get({ ...parameters, ...before.paused, state: 'paused' }),
        cancelled: countInState.get({ ...parameters, ...before.cancelled, state: 'cancelled' }),
      } as ScopeCounts,
      tables: countAll === null && through === null ? countTables.get() : undefined,
      through,
      areKindsComplete: isTableComplete(database, LISTED_TASKS) && isTableComplete(database, RECURRING_TASKS),
    };
  };
}

const isUnfinishedIn = (namespace: string, task: Task | undefined): boolean =>
  task?.finishedAtMs === null && task.definition.namespace === namespace;

/** Counts the unfinished tasks of a namespace into the overlay. Each page merges the file with the unflushed changes. */
export const countUnfinishedTasks = defineQuery({
  prepare(database: Database.Database) {
    const chooseSparsest = prepareIndexChoice(database, COUNT_PAGE_SIZE);
    const prepareScan = (index: TaskIndex) =>
      database
        .prepare<[object], [taskId: TaskId, isUnfinished: number]>(
          `SELECT CAST(id AS TEXT), iif(${hasTag('@namespace')}, (SELECT finished_at IS NULL FROM tasks WHERE id = walk.id), 0)
         FROM (${selectIds(index)} LIMIT @limit) AS walk`,
        )
        .raw();
    return (namespace: string, after: TaskId | null, limit: number) => {
      const parameters = { namespace: encodeNamespaceAsTag(namespace), after: BigInt(after ?? 0), limit };
      const index = isTableComplete(database, FAILED_TASKS)
        ? chooseSparsest(['namespace', 'unresolved'], parameters)
        : 'namespace';
      const examined = prepareScan(index).all(parameters);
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
      await request([namespace, after, COUNT_PAGE_SIZE], (page) => {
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
