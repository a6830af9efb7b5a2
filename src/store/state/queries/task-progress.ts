import type Database from 'better-sqlite3';
import { isInScope } from '../../../tasks/access/access-scope.ts';
import type { AccessScope } from '../../../tasks/decide/command.ts';
import type { Task, TaskId } from '../../../tasks/task.ts';
import { createRowVerifier } from '../rows/row-reader.ts';
import { defineQuery } from './query.ts';
import { toScopeParameters } from './task-scope.ts';

export type TaskProgress = Pick<Task, 'runCount' | 'openRuns' | 'finishedAtMs'>;

/** Reads the progress of each task without its definition, which has the payload. Undefined: not in the scope. */
export const readTaskProgress = defineQuery({
  prepare(database: Database.Database) {
    const verifyRow = createRowVerifier(database.name);
    const select = database
      .prepare<[object], readonly [TaskId, string, bigint]>(
        `SELECT CAST(tasks.id AS TEXT), status, hash
         FROM json_each(@ids) AS ids CROSS JOIN tasks ON tasks.id = CAST(ids.value AS INTEGER)
         WHERE (@namespace IS NULL OR EXISTS (SELECT 1 FROM tags WHERE tag = @namespace AND task_id = tasks.id))
         AND (@within IS NULL OR EXISTS (
           SELECT 1 FROM json_each(@within) AS one CROSS JOIN tags ON tag = one.value AND task_id = tasks.id))`,
      )
      .raw()
      .safeIntegers();
    return (taskIds: readonly TaskId[], scope: AccessScope) =>
      select
        .all({ ids: JSON.stringify(taskIds), ...toScopeParameters(scope) })
        .map(([taskId, status, hash]) => [taskId, verifyRow('task', taskId, status, hash)] as const);
  },
  async read({ overlay: { tasks }, request }, taskIds: readonly TaskId[], scope: AccessScope) {
    function merge(rows: readonly (readonly [TaskId, string])[]): readonly (TaskProgress | undefined)[] {
      const stored = new Map(rows);
      return taskIds.map((taskId) => {
        const status = stored.get(taskId);
        if (!tasks.has(taskId)) return status === undefined ? undefined : (JSON.parse(status) as TaskProgress);
        const task = tasks.get(taskId);
        return task !== undefined && isInScope(task, scope) ? task : undefined;
      });
    }
    return taskIds.every((taskId) => tasks.has(taskId)) ? merge([]) : request([taskIds, scope], merge);
  },
});
