import type { Execution } from '../../tasks/execution.ts';
import { dependsOnTask, matchesExecution, matchesExecutionTask } from '../../tasks/runs/execution-filter.ts';
import type { TaskId } from '../../tasks/task.ts';
import type { Overlay } from './overlay.ts';
import type { Projection, ProjectionPage } from './projection.ts';
import {
  type ExecutionPosition,
  type ExecutionQuery,
  getExecutionComparator,
  toExecutionPosition,
} from './projection.ts';
import type { ProjectionClient } from './projection-client.ts';
import type { WorkerResponse } from './projection-protocol.ts';
import { decodeExecution, formatRunKey } from './rows.ts';

/** Creates `Projection.scanExecutions`, which merges one step of the worker's scan with the unflushed changes. */
export function createExecutionScan(
  { tasks, executions }: Overlay,
  client: ProjectionClient,
  readTask: Projection['readTask'],
): Projection['scanExecutions'] {
  function listChangedTasks(): TaskId[] {
    const taskIds: TaskId[] = [];
    tasks.forEachUnflushed((taskId, { note }) => {
      // A task that is unchanged since its creation has no runs.
      if (note.definitionChanged && note.createdBy === null) taskIds.push(taskId as TaskId);
    });
    return taskIds;
  }

  function merge(
    { filter, below, limit, nowMs }: ExecutionQuery,
    { rows, through }: NonNullable<WorkerResponse<'newest-executions'>>,
  ): ProjectionPage<Execution, ExecutionPosition> {
    const compare = getExecutionComparator(filter);
    const found = rows
      .filter(([taskId, run]) => executions.unflushedChange(formatRunKey(taskId, run)) === undefined)
      .map((row) => decodeExecution(...row));
    executions.forEachUnflushed((_, { value }) => {
      if (value === undefined || (below !== null && compare(value, below) <= 0)) return;
      if ((through === null || compare(value, through) <= 0) && matchesExecution(value, filter, nowMs))
        found.push(value);
    });
    const candidates: Execution[] = [];
    for (const execution of found.sort(compare)) {
      const task = tasks.has(execution.taskId) ? tasks.get(execution.taskId) : undefined;
      if (task === undefined || matchesExecutionTask(task, filter)) candidates.push(execution);
      if (candidates.length === limit) return { rows: candidates, through: toExecutionPosition(execution) };
    }
    return { rows: candidates, through };
  }

  return async (query) => {
    const request = { ...query, changedTasks: dependsOnTask(query.filter) ? listChangedTasks() : [] };
    const merged = await client.request('newest-executions', request, (page) => page && merge(query, page));
    if (merged === null) return null;
    const { rows, through } = merged;
    const withTasks = await Promise.all(
      rows.map(async (execution) => {
        const task = await readTask(execution.taskId);
        return task !== undefined && matchesExecutionTask(task, query.filter) ? [{ task, execution }] : [];
      }),
    );
    return { rows: withTasks.flat(), through };
  };
}
