import type Database from 'better-sqlite3';
import type { Execution } from '../../../tasks/execution.ts';
import {
  dependsOnTask,
  type ExecutionFilter,
  isInDueRange,
  matchesExecution,
  matchesExecutionTask,
} from '../../../tasks/runs/execution-filter.ts';
import type { TaskId } from '../../../tasks/task.ts';
import type { TaskSummary } from '../../../tasks/task-summary.ts';
import { isExecutionIndexComplete, SCHEDULED_AT_SQL } from '../indexes/execution-index.ts';
import type { Overlay } from '../overlay.ts';
import { compareRuns, type ProjectionPage, type RunRef } from '../positions.ts';
import {
  EXECUTION_SCAN_CHARS_MAX,
  EXECUTION_SCAN_ROWS_MAX,
  EXECUTION_SCAN_TASKS_MAX,
  READ_RESPONSE_CHARS_MAX,
} from '../projection-limits.ts';
import { DOCUMENT_SQL } from '../rows/execution-parts.ts';
import { findOpenAttempt, toStateColumn } from '../rows/row-columns.ts';
import { createRowVerifier, prepareEntityReader } from '../rows/row-reader.ts';
import { decodeExecution, formatRunKey } from '../rows/rows.ts';
import { defineList, FROM_EXECUTIONS, RUN_KEYS } from './keyset.ts';
import { defineFileQuery, defineQuery, readMerged } from './query.ts';

export type IndexRow = readonly [scheduledAtMs: number, taskId: TaskId, run: number, state: string];
type SerializedExecution = readonly [run: number, document: string];
type ScannedExecution = readonly [taskId: TaskId, run: number, document: string];
type ScannedPage = ProjectionPage<ScannedExecution, ExecutionPosition>;
type ExecutionPage = ProjectionPage<{ readonly task: TaskSummary; readonly execution: Execution }, ExecutionPosition>;

export interface ExecutionPosition extends RunRef {
  readonly scheduledAtMs: number;
}

export interface ExecutionQuery {
  readonly filter: ExecutionFilter;
  /** The position at which the previous page ended. */
  readonly below: ExecutionPosition | null;
  readonly limit: number;
  /** Preclaimed runs that are due after this time are hidden. */
  readonly nowMs: number;
}

export const toExecutionPosition = ({ scheduledAtMs, taskId, run }: ExecutionPosition): ExecutionPosition => ({
  scheduledAtMs,
  taskId,
  run,
});

/** Orders executions by due time, newest first. The runs of one task are ordered by number, as in the primary key. */
export const getExecutionComparator =
  ({ taskId }: ExecutionFilter) =>
  (a: ExecutionPosition, b: ExecutionPosition): number =>
    (taskId === undefined ? b.scheduledAtMs - a.scheduledAtMs : 0) || compareRuns(b, a);

export const EXECUTION_QUERIES = {
  /**
   * Lists all executions with an open attempt. A new leader uses them to count the in-flight requests of each target.
   */
  openClaims: defineList({
    from: 'executions',
    where: `state = 'attempting'`,
    keys: RUN_KEYS,
    source: FROM_EXECUTIONS,
    rowsOf: (execution: Execution): RunRef[] =>
      findOpenAttempt(execution) === undefined ? [] : [{ taskId: execution.taskId, run: execution.run }],
  }),

  /** Lists the executions of a task, newest first, starting below `beforeRun`. */
  listExecutions: defineQuery({
    prepare(database: Database.Database) {
      const verifyRow = createRowVerifier(database.name);
      const newest = database
        .prepare<[bigint, number, number], readonly [bigint, string, bigint]>(
          `SELECT run, ${DOCUMENT_SQL}, hash FROM executions WHERE task_id = ? AND run < ? ORDER BY run DESC LIMIT ?`,
        )
        .raw()
        .safeIntegers();
      return (beforeRun: number | null, limit: number, taskId: TaskId): ProjectionPage<SerializedExecution, number> => {
        const rows: SerializedExecution[] = [];
        let characters = 0;
        const before = beforeRun ?? Number.MAX_SAFE_INTEGER;
        for (const [run, document, hash] of newest.iterate(BigInt(taskId), before, limit)) {
          rows.push([Number(run), verifyRow('execution', formatRunKey(taskId, Number(run)), document, hash)]);
          characters += document.length;
          if (characters > READ_RESPONSE_CHARS_MAX) return { rows, through: Number(run) };
        }
        return { rows, through: rows[limit - 1]?.[0] ?? null };
      };
    },
    read(context, taskId: TaskId, beforeRun: number | null, limit: number) {
      const { executions } = context.overlay;
      return readMerged(context, [beforeRun, limit, taskId], {
        fromFile: ([run, document]) =>
          executions.unflushedChange(formatRunKey(taskId, run)) === undefined
            ? decodeExecution(taskId, run, document)
            : undefined,
        inMemory() {
          const changed: Execution[] = [];
          executions.forEachUnflushed((_, { value }) => {
            if (value?.taskId === taskId) changed.push(value);
          });
          return changed;
        },
        position: ({ run }) => run,
        compare: (a, b) => b - a,
      });
    },
  }),

  /**
   * Runs one step of the list of all executions, newest first. A step examines a limited number of runs, so a page can
   * be empty although it is not the last. Resolves to null while the index by due time is being backfilled.
   */
  scanExecutions: defineQuery({
    prepare: prepareExecutionScan,
    async read({ overlay, request, readTaskSummary }, query: ExecutionQuery): Promise<ExecutionPage | null> {
      const changedTasks = dependsOnTask(query.filter) ? listChangedTasks(overlay) : [];
      const merged = await request([query, changedTasks], (page) => page && mergeUnflushed(overlay, query, page));
      if (merged === null) return null;
      const { rows, through } = merged;
      const withTasks = await Promise.all(
        rows.map(async (execution) => {
          const task = await readTaskSummary(execution.taskId);
          return task !== undefined && matchesExecutionTask(task, query.filter) ? [{ task, execution }] : [];
        }),
      );
      return { rows: withTasks.flat(), through };
    },
  }),

  /** Returns the task at which the flushed runs of the tasks after `after` add up to `runs`, or null if they do not. */
  findRunBatchEnd: defineFileQuery('last-flush', (database) => {
    const taskOfNthRun = database
      .prepare<[bigint, number], TaskId>(
        'SELECT CAST(task_id AS TEXT) FROM executions WHERE task_id > ? ORDER BY task_id, run LIMIT 1 OFFSET ?',
      )
      .pluck();
    return (after: TaskId | null, runs: number) => taskOfNthRun.get(BigInt(after ?? 0), runs - 1) ?? null;
  }),
};

function listChangedTasks({ tasks }: Overlay): TaskId[] {
  const taskIds: TaskId[] = [];
  tasks.forEachUnflushed((taskId, { note }) => {
    // A task that is unchanged since its creation has no runs.
    if (note.definitionChanged && note.createdBy === null) taskIds.push(taskId as TaskId);
  });
  return taskIds;
}

function mergeUnflushed(
  { tasks, executions }: Overlay,
  { filter, below, limit, nowMs }: ExecutionQuery,
  { rows, through }: ScannedPage,
): ProjectionPage<Execution, ExecutionPosition> {
  const compare = getExecutionComparator(filter);
  const found = rows
    .filter(([taskId, run]) => executions.unflushedChange(formatRunKey(taskId, run)) === undefined)
    .map((row) => decodeExecution(...row));
  executions.forEachUnflushed((_, { value }) => {
    if (value === undefined || (below !== null && compare(value, below) <= 0)) return;
    if ((through === null || compare(value, through) <= 0) && matchesExecution(value, filter, nowMs)) found.push(value);
  });
  const candidates: Execution[] = [];
  for (const execution of found.sort(compare)) {
    const task = tasks.has(execution.taskId) ? tasks.get(execution.taskId) : undefined;
    if (task === undefined || matchesExecutionTask(task, filter)) candidates.push(execution);
    if (candidates.length === limit) return { rows: candidates, through: toExecutionPosition(execution) };
  }
  return { rows: candidates, through };
}

/**
 * Prepares one step of the list of all executions, in the projection worker. A step ends when it has `limit` matches or
 * has used its budget of rows, tasks or text, so it may return no rows although the list continues.
 */
function prepareExecutionScan(database: Database.Database) {
  const readIndex = prepareIndexReader(database);
  const readEntity = prepareEntityReader(database);

  return (query: ExecutionQuery, changedTasks: readonly TaskId[]): ScannedPage | null => {
    const { filter, limit, nowMs } = query;
    if (filter.taskId === undefined && !isExecutionIndexComplete(database)) return null;
    const stateColumns: readonly string[] | undefined = filter.states?.map((state) => toStateColumn({ state }));
    // The file has outdated definitions of the changed tasks, so the main thread filters their runs.
    const taskMatches = new Map(changedTasks.map((taskId) => [taskId, true]));
    const used = { rows: 0, tasks: 0, chars: 0, responseChars: 0 };

    function matchesTask(taskId: TaskId): boolean {
      const cached = taskMatches.get(taskId);
      if (cached !== undefined) return cached;
      used.tasks += 1;
      const [, definition] = readEntity({ kind: 'summary', taskId }) ?? [];
      used.chars += definition?.length ?? 0;
      const task = definition === undefined ? undefined : (JSON.parse(definition) as Pick<TaskSummary, 'definition'>);
      const matches = task !== undefined && matchesExecutionTask(task, filter);
      taskMatches.set(taskId, matches);
      return matches;
    }

    function readIfMatching([scheduledAtMs, taskId, run, state]: IndexRow): string | null {
      if (stateColumns?.includes(state) === false || !isInDueRange(scheduledAtMs, filter)) return null;
      if (dependsOnTask(filter) && !matchesTask(taskId)) return null;
      const [document] = readEntity({ kind: 'execution', taskId, run }) ?? [];
      if (document === undefined) return null;
      used.chars += document.length;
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
 * Returns a function that iterates over the index below a position. Like `prepareKeyset`, it uses three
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

  // The runs in these states have their own index. While they are few, sorting them costs no more than one step.
  const indexes = { failed: 'executions_failed', attempting: 'executions_open', unknown: 'executions_unknown' };
  const byState = Object.entries(indexes).map(([state, index]) => {
    const source = `FROM executions INDEXED BY ${index} WHERE state = '${state}'`;
    const surplus = database.prepare(`SELECT 1 ${source} LIMIT 1 OFFSET ${EXECUTION_SCAN_ROWS_MAX}`);
    const sorted = database.prepare<[number, bigint, number], IndexRow>(
      `SELECT ${SCHEDULED_AT_SQL} AS at, CAST(task_id AS TEXT), run, state ${source}
         AND (at, task_id, run) < (?, ?, ?) ORDER BY at DESC, task_id DESC, run DESC`,
    );
    return { state, surplus, sorted: sorted.raw() };
  });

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
    const own = byState.find((one) => filter.states?.every((state) => toStateColumn({ state }) === one.state));
    if (own !== undefined && own.surplus.get() === undefined) {
      yield* own.sorted.iterate(below?.scheduledAtMs ?? toMs, BigInt(below?.taskId ?? 0), below?.run ?? 0);
      return;
    }
    if (below !== null) yield* readRestOfInstant(below);
    yield* earlier.iterate(Math.min(toMs, below?.scheduledAtMs ?? toMs), fromMs);
  };
}
