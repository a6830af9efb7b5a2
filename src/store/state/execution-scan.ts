import type Database from 'better-sqlite3';
import {
  dependsOnTask,
  isInDueRange,
  matchesExecution,
  matchesExecutionTask,
} from '../../tasks/runs/execution-filter.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { isExecutionIndexComplete, SCHEDULED_AT_SQL } from './execution-index.ts';
import type { ExecutionPosition, ExecutionQuery } from './projection.ts';
import {
  EXECUTION_SCAN_CHARS_MAX,
  EXECUTION_SCAN_ROWS_MAX,
  EXECUTION_SCAN_TASKS_MAX,
  READ_RESPONSE_CHARS_MAX,
} from './projection-limits.ts';
import type { ScannedExecution, WorkerRequest, WorkerResponse } from './projection-protocol.ts';
import { toStateColumn } from './row-columns.ts';
import { decodeExecution, formatRunKey } from './rows.ts';

type IndexRow = readonly [scheduledAtMs: number, taskId: TaskId, run: number, state: string];
type VerifyRow = (kind: 'definition' | 'execution', key: string, text: string, hash: bigint) => string;

/**
 * Prepares one step of the list of all executions, in the projection worker. A step ends when it has `limit` matches or
 * has used its budget of rows, tasks or text, so it may return no rows although the list continues.
 */
export function prepareExecutionScan(
  database: Database.Database,
  verifyRow: VerifyRow,
): (request: WorkerRequest<'newest-executions'>) => WorkerResponse<'newest-executions'> {
  const readIndex = prepareIndexReader(database);
  const prepareText = <P extends unknown[]>(sql: string) =>
    database.prepare<P, readonly [text: string, hash: bigint]>(sql).raw().safeIntegers();
  const definitionOf = prepareText<[bigint]>('SELECT definition, hash FROM definitions WHERE id = ?');
  const documentOf = prepareText<[bigint, number]>(
    'SELECT document, hash FROM executions WHERE task_id = ? AND run = ?',
  );

  return ({ changedTasks, ...query }) => {
    const { filter, limit, nowMs } = query;
    if (filter.taskId === undefined && !isExecutionIndexComplete(database)) return null;
    const stateColumns: readonly string[] | undefined = filter.states?.map((state) => toStateColumn({ state }));
    // The file has outdated definitions of the changed tasks, so the main thread filters their runs.
    const taskMatches = new Map(changedTasks.map((taskId) => [taskId, true]));
    const used = { rows: 0, tasks: 0, chars: 0, responseChars: 0 };

    function verify(kind: 'definition' | 'execution', key: string, [text, hash]: readonly [string, bigint]): string {
      used.chars += text.length;
      return verifyRow(kind, key, text, hash);
    }

    function matchesTask(taskId: TaskId): boolean {
      const cached = taskMatches.get(taskId);
      if (cached !== undefined) return cached;
      used.tasks += 1;
      const row = definitionOf.get(BigInt(taskId));
      const task = row && (JSON.parse(verify('definition', taskId, row)) as Pick<Task, 'definition'>);
      const matches = task !== undefined && matchesExecutionTask(task, filter);
      taskMatches.set(taskId, matches);
      return matches;
    }

    function readIfMatching([scheduledAtMs, taskId, run, state]: IndexRow): string | null {
      if (stateColumns?.includes(state) === false || !isInDueRange(scheduledAtMs, filter)) return null;
      if (dependsOnTask(filter) && !matchesTask(taskId)) return null;
      const row = documentOf.get(BigInt(taskId), run);
      if (row === undefined) return null;
      const document = verify('execution', formatRunKey(taskId, run), row);
      return matchesExecution(decodeExecution(taskId, run, document), filter, nowMs) ? document : null;
    }

    const rows: ScannedExecution[] = [];
    for (const indexRow of readIndex(query)) {
      const [scheduledAtMs, taskId, run] = indexRow;
      const document = readIfMatching(indexRow);
      if (document !== null) rows.push([taskId, run, document]);
      used.rows += 1;
      used.responseChars += document?.length ?? 0;
      if (
        rows.length >= limit ||
        used.rows >= EXECUTION_SCAN_ROWS_MAX ||
        used.tasks >= EXECUTION_SCAN_TASKS_MAX ||
        used.chars >= EXECUTION_SCAN_CHARS_MAX ||
        used.responseChars >= READ_RESPONSE_CHARS_MAX
      )
        return { rows, through: { scheduledAtMs, taskId, run } };
    }
    return { rows, through: null };
  };
}

/**
 * Returns a function that iterates over the index below a position. Like the other queries by time, it uses three
 * statements, because SQLite bounds a row-value comparison only by its first column.
 */
function prepareIndexReader(database: Database.Database): (query: ExecutionQuery) => Generator<IndexRow> {
  const ofTask = database
    .prepare<[bigint, number], IndexRow>(
      `SELECT ${SCHEDULED_AT_SQL}, CAST(task_id AS TEXT), run, state FROM executions
       WHERE task_id = ? AND run < ? ORDER BY run DESC`,
    )
    .raw();
  const byTime = <P extends unknown[]>(bound: string, order: string) =>
    database
      .prepare<P, IndexRow>(
        `SELECT scheduled_at, CAST(task_id AS TEXT), run, state
         FROM execution_times CROSS JOIN executions USING (task_id, run) WHERE scheduled_at ${bound} ORDER BY ${order}`,
      )
      .raw();
  const sameTask = byTime<[number, bigint, number]>('= ? AND task_id = ? AND run < ?', 'run DESC');
  const sameTime = byTime<[number, bigint]>('= ? AND task_id < ?', 'task_id DESC, run DESC');
  const earlier = byTime<[number, number]>('< ? AND scheduled_at >= ?', 'scheduled_at DESC, task_id DESC, run DESC');

  function* readRestOfInstant({ scheduledAtMs, taskId, run }: ExecutionPosition): Generator<IndexRow> {
    yield* sameTask.iterate(scheduledAtMs, BigInt(taskId), run);
    yield* sameTime.iterate(scheduledAtMs, BigInt(taskId));
  }

  return function* ({ filter, below }) {
    const { taskId, fromMs = Number.MIN_SAFE_INTEGER, toMs = Number.MAX_SAFE_INTEGER } = filter;
    if (taskId !== undefined) {
      yield* ofTask.iterate(BigInt(taskId), below?.run ?? Number.MAX_SAFE_INTEGER);
      return;
    }
    if (below !== null) yield* readRestOfInstant(below);
    yield* earlier.iterate(Math.min(toMs, below?.scheduledAtMs ?? toMs), fromMs);
  };
}
