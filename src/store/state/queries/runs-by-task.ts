import type Database from 'better-sqlite3';
import { getWorkerNamespace } from '../../../tasks/callbacks/target-filter.ts';
import { getRequiredName, getRequiredNamePart } from '../../../tasks/jobs/name-filter.ts';
import { type ExecutionFilter, isInDueRange } from '../../../tasks/runs/execution-filter.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { SCHEDULED_AT_SQL } from '../indexes/execution-index.ts';
import type { ProjectionPage, RunRef } from '../positions.ts';
import { EXECUTION_SCAN_ROWS_MAX } from '../projection-limits.ts';
import { toStateColumn } from '../rows/row-columns.ts';
import type { TaskFilter } from '../task-filter.ts';
import type { ExecutionPosition, IndexRow } from './executions.ts';
import { defineFileQuery } from './query.ts';
import { prepareTaskScan } from './task-scan.ts';

const RUNS_SQL = `SELECT ${SCHEDULED_AT_SQL}, CAST(id AS TEXT), run, state FROM found
  CROSS JOIN executions ON task_id = id AND run > iif(id = @lastTaskId, @lastRun, 0) LIMIT ${EXECUTION_SCAN_ROWS_MAX}`;

/**
 * One step of a search for runs by their tasks, newest task first. It returns a superset of the matches. The indexes of
 * the tasks are narrow enough to be scanned, whereas each index of the runs would cost a write per run.
 */
export const scanRunsByTask = defineFileQuery('last-flush', (database: Database.Database) => {
  const planStep = prepareTaskScan(database);
  return (filter: ExecutionFilter, after: RunRef | null): ProjectionPage<ExecutionPosition, RunRef> => {
    const lastTaskId = after && BigInt(after.taskId);
    // The last task may have further runs.
    const step = planStep(toTaskFilter(filter), lastTaskId === null ? null : (String(lastTaskId + 1n) as TaskId));
    const found = [...step.select<IndexRow>(RUNS_SQL, { lastTaskId, lastRun: after?.run ?? 0 })];
    const states: readonly string[] | undefined = filter.states?.map((state) => toStateColumn({ state }));
    const rows = found
      .filter(([scheduledAtMs, , , state]) => states?.includes(state) !== false && isInDueRange(scheduledAtMs, filter))
      .map(toPosition);
    const last = found[EXECUTION_SCAN_ROWS_MAX - 1];
    if (last !== undefined) return { rows, through: toPosition(last) };
    const end = step.findEnd();
    return { rows, through: end && { taskId: end, run: Number.MAX_SAFE_INTEGER } };
  };
});

const toPosition = ([scheduledAtMs, taskId, run]: IndexRow): ExecutionPosition => ({ scheduledAtMs, taskId, run });

/** The scope applies here already, so that the jobs of another tenant cannot displace the caller's. */
function toTaskFilter(filter: ExecutionFilter): TaskFilter {
  const { scope, tag, target } = filter;
  const namespace = scope?.namespace ?? filter.namespace ?? getWorkerNamespace(target ?? '');
  return {
    newestFirst: true,
    // This part of a job's name spares the scan its definition.
    name: getRequiredNamePart(filter),
    wholeName: getRequiredName(filter),
    ...(namespace !== null && { namespace }),
    ...(scope?.within !== undefined && { within: scope.within }),
    ...(tag !== undefined && { tag }),
    ...(target !== undefined && { target }),
  };
}
