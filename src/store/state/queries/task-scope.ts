import type Database from 'better-sqlite3';
import type { TaskId } from '../../../tasks/task.ts';
import { encodeNamespaceAsTag } from '../rows/row-columns.ts';
import type { TaskFilter } from '../task-filter.ts';
import { defineQuery } from './query.ts';

/** The SQL for the tasks that a token can see. The conditions apply to the task `walk.id`. */

export type TaskScope = Pick<TaskFilter, 'namespace' | 'within'>;

export const toScopeParameters = ({ namespace, within }: TaskScope) => ({
  namespace: namespace === undefined ? null : encodeNamespaceAsTag(namespace),
  within: within === undefined ? null : JSON.stringify(within),
});

export const selectTagged = (tag: string): string => `SELECT task_id AS id FROM tags WHERE tag = ${tag}`;
export const TASKS_WITHIN_SQL =
  'SELECT DISTINCT task_id AS id FROM json_each(@within) AS one JOIN tags ON tag = one.value';

export const hasTag = (tag: string): string => `EXISTS (SELECT 1 FROM tags WHERE tag = ${tag} AND task_id = walk.id)`;
export const IN_NAMESPACE_SQL = `(@namespace IS NULL OR ${hasTag('@namespace')})`;
export const IN_SCOPE_SQL = `${IN_NAMESPACE_SQL} AND (@within IS NULL OR EXISTS (
  SELECT 1 FROM json_each(@within) AS one JOIN tags ON tag = one.value AND task_id = walk.id))`;

/** Returns those of the tasks that may be in the scope, without reading them. */
export const findTasksInScope = defineQuery({
  prepare(database: Database.Database) {
    const select = database
      .prepare<[object], TaskId>(
        `SELECT CAST(id AS TEXT) FROM (SELECT value AS id FROM json_each(@ids)) AS walk WHERE ${IN_SCOPE_SQL}`,
      )
      .pluck();
    return (taskIds: readonly TaskId[], scope: TaskScope) =>
      select.all({ ids: `[${taskIds.join()}]`, ...toScopeParameters(scope) });
  },
  read: ({ request, overlay }, taskIds: readonly TaskId[], scope: TaskScope): Promise<ReadonlySet<TaskId>> =>
    request(
      [taskIds, scope],
      (found) => new Set([...found, ...taskIds.filter((id) => overlay.tasks.unflushedChange(id) !== undefined)]),
    ),
});
