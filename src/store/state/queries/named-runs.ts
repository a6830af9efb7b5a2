import type Database from 'better-sqlite3';
import { getWorkerNamespace } from '../../../tasks/callbacks/target-filter.ts';
import { getRequiredName, getRequiredNamePart } from '../../../tasks/jobs/name-filter.ts';
import { type ExecutionFilter, isInDueRange } from '../../../tasks/runs/execution-filter.ts';
import type { TaskId } from '../../../tasks/task.ts';
import { SCHEDULED_AT_SQL } from '../indexes/execution-index.ts';
import type { ProjectionPage, RunRef } from '../positions.ts';
import { EXECUTION_SCAN_ROWS_MAX, SEARCH_ROWS_MAX } from '../projection-limits.ts';
import { caseFoldName, encodeNamespaceAsTag, toStateColumn } from '../rows/row-columns.ts';
import type { ExecutionPosition } from './executions.ts';
import { defineFileQuery } from './query.ts';

type Row = readonly [scheduledAtMs: number, taskId: TaskId, run: number, state: string];

interface NamedRunPage extends ProjectionPage<ExecutionPosition, RunRef> {
  /** The number of runs that the step has read. */
  readonly scanned: number;
}

const START: RunRef = { taskId: String(2n ** 63n - 1n) as TaskId, run: Number.MAX_SAFE_INTEGER };

/**
 * One step of a search for runs by the names of their tasks, newest task first. It reads no definitions, so it returns
 * a superset of the matches. The table `names` is narrow enough to be scanned, whereas an index of the runs by job type
 * would cost a write per run.
 */
export const scanNamedRuns = defineFileQuery('last-flush', (database: Database.Database) => {
  const selectWindowEnd = database
    .prepare<[bigint], TaskId>(
      `SELECT CAST(task_id AS TEXT) FROM names WHERE task_id < ? ORDER BY task_id DESC LIMIT 1 OFFSET ${SEARCH_ROWS_MAX}`,
    )
    .pluck();
  const prepareSelect = (nameCondition: string) =>
    database
      .prepare<[object], Row>(
        `SELECT ${SCHEDULED_AT_SQL}, CAST(names.task_id AS TEXT), run, state
         FROM names CROSS JOIN executions ON executions.task_id = names.task_id
           AND run < iif(names.task_id = @taskId, @run, ${START.run})
         WHERE names.task_id BETWEEN @end AND @taskId AND ${nameCondition}
           AND (@namespace IS NULL OR EXISTS (SELECT 1 FROM tags WHERE tag = @namespace AND task_id = names.task_id))
           AND (@tags IS NULL OR EXISTS (
             SELECT 1 FROM json_each(@tags) AS one JOIN tags ON tag = one.value AND task_id = names.task_id))
         ORDER BY names.task_id DESC, run DESC LIMIT ${EXECUTION_SCAN_ROWS_MAX}`,
      )
      .raw();
  const byName = prepareSelect('folded = @name');
  const byPart = prepareSelect('instr(folded, @name) > 0');

  return (filter: ExecutionFilter, after: RunRef | null): NamedRunPage => {
    const from = after ?? START;
    const end = selectWindowEnd.get(BigInt(from.taskId));
    const select = getRequiredName(filter) === undefined ? byPart : byName;
    const found = select.all({
      ...toParameters(filter),
      taskId: BigInt(from.taskId),
      run: from.run,
      end: BigInt(end ?? 0),
    });
    const states: readonly string[] | undefined = filter.states?.map((state) => toStateColumn({ state }));
    const rows = found
      .filter(([scheduledAtMs, , , state]) => states?.includes(state) !== false && isInDueRange(scheduledAtMs, filter))
      .map(toPosition);
    const last = found[EXECUTION_SCAN_ROWS_MAX - 1];
    const windowEnd = end === undefined ? null : { taskId: end, run: 0 };
    return { rows, scanned: found.length, through: last === undefined ? windowEnd : toPosition(last) };
  };
});

const toPosition = ([scheduledAtMs, taskId, run]: Row): ExecutionPosition => ({ scheduledAtMs, taskId, run });

/** The scope applies here already, so that the jobs of another tenant cannot displace the caller's. */
function toParameters(filter: ExecutionFilter): object {
  const { scope, tag, target = '' } = filter;
  const namespace = scope?.namespace ?? filter.namespace ?? getWorkerNamespace(target);
  const tags = scope?.within ?? (tag === undefined ? null : [tag]);
  return {
    name: caseFoldName(getRequiredNamePart(filter) ?? ''),
    namespace: namespace === null ? null : encodeNamespaceAsTag(namespace),
    tags: tags && JSON.stringify(tags),
  };
}
