import { stat } from 'node:fs/promises';
import { setPriority } from 'node:os';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { type MessagePort, Worker } from 'node:worker_threads';
import Database from 'better-sqlite3';
import { ok, type Result, refused } from '../../lib/base/result.ts';
import type { LogIndex } from '../../raft/types.ts';
import type { Execution } from '../../tasks/execution.ts';
import { isOneTimeJob } from '../../tasks/jobs/job-type.ts';
import { nextPollAtMs } from '../../tasks/occurrences/due-times.ts';
import type { Task, TaskId, TaskState } from '../../tasks/task.ts';
import { closing } from '../closing.ts';
import { isMarkedComplete } from './indexes/backfill.ts';
import { MISSED_RUNS_TABLE } from './indexes/derived-tables.ts';
import { isExecutionIndexIntact } from './indexes/execution-index.ts';
import { hasKey, prepareKeyLookupCheck } from './indexes/key-tags.ts';
import { isTableComplete, LISTED_TASKS, RECURRING_TASKS } from './indexes/listed-tasks.ts';
import { hasWrongSummary } from './indexes/task-summaries.ts';
import { PROJECTION_WORKER_URL } from './projection-client.ts';
import {
  corruptProjectionError,
  openStateFileReadOnly,
  type ReadLock,
  readStateFileMetadata,
} from './projection-file.ts';
import { WORKER_YOUNG_GENERATION_MIB } from './projection-limits.ts';
import { extractScheduleJson } from './queries/due.ts';
import { isCompactRun, readCompactOutcome } from './rows/compact-run.ts';
import { formatHash, hashRow, type RowKind, sumHashes } from './rows/entity-hash.ts';
import { DOCUMENT_SQL } from './rows/execution-parts.ts';
import {
  buildIndexTags,
  caseFoldName,
  findOpenAttempt,
  getExecutionDueAtMs,
  getSearchableName,
  hasLabels,
  listMissedDueTimes,
  toStateColumn,
  toTaskLabels,
} from './rows/row-columns.ts';
import {
  decodeExecution,
  decodeIdempotencyRecord,
  decodeTask,
  type ProjectionCounts,
  parseRunKey,
} from './rows/rows.ts';

interface StateVerification {
  readonly appliedIndex: LogIndex;
  /** The hash that was recomputed from the rows. */
  readonly hash: string;
  /** The hash that was stored with the last flush. */
  readonly recorded: string;
  readonly rows: number;
  /** True if no problem was found, so that every read would return exactly what was written. */
  readonly isIntact: boolean;
  /** The number of rows that are corrupt or that a read would not find. */
  readonly corruptRows: number;
  /**
   * The first few problems: names such as `task 12` or `execution 12/3`, followed by SQLite's
   * messages about pages and indexes.
   */
  readonly examples: readonly string[];
}

const EXAMPLES_MAX = 10;
const ROWS_PER_TURN = 500;

/**
 * Verifies a whole state file: a snapshot, or the state.db of a stopped node. This also finds corruption that normal
 * reads miss. It compares each row's text with its hash, the derived columns with the text, each index with its table,
 * and the sum of all rows with the state hash. Throws `StorageRefused` if the file cannot be opened as a state.
 */
export async function recomputeStateHash(
  file: string,
  progress: (rows: number) => void = () => undefined,
  isAborted: () => boolean = () => false,
): Promise<StateVerification> {
  const steps = verifyIncrementally(file);
  for (;;) {
    // The error is thrown inside the generator, so that it closes the file.
    const step = isAborted() ? steps.throw(new Error('the check was aborted')) : steps.next();
    if (step.done === true) {
      progress(step.value.rows);
      return step.value;
    }
    if (step.value !== null) progress(step.value);
    await nextTurn();
  }
}

/** The synchronous form of `recomputeStateHash`, for offline commands. */
export function verifyStateFile(file: string, lock?: ReadLock): StateVerification {
  const steps = verifyIncrementally(file, lock);
  for (;;) {
    const step = steps.next();
    if (step.done === true) return step.value;
  }
}

/** Verifies the file, and periodically yields the number of rows read so far, or null between the later checks. */
function* verifyIncrementally(file: string, lock?: ReadLock): Generator<number | null, StateVerification> {
  using database = closing(openStateFileReadOnly(file, lock));
  const { index, meta, hash: recorded, counts } = readStateFileMetadata(database, file);
  let hash = hashRow('meta', '', meta);
  let rows = 0;
  let corruptRows = 0;
  const examples: string[] = [];
  const reportProblem = (description: string): void => {
    corruptRows += 1;
    if (examples.length < EXAMPLES_MAX) examples.push(description);
  };
  for (const [kind, scan] of Object.entries(rowScans(database))) {
    try {
      for (const { key, contribution, isIntact } of scan()) {
        hash = sumHashes(hash, contribution);
        rows += 1;
        if (!isIntact) reportProblem(`${kind} ${key}`);
        if (rows % ROWS_PER_TURN === 0) yield rows;
      }
    } catch (error) {
      // An unreadable page ends the scan of this table. The other tables may still be intact.
      if (!(error instanceof Database.SqliteError)) throw error;
      reportProblem(`${kind} rows: ${error.message}`);
    }
  }
  yield null;
  for (const problem of yield* structureProblems(database)) reportProblem(problem);
  yield null;
  // Even if every row and page is intact, there may be a missing or an extra row.
  if (corruptRows === 0 && (hash !== recorded || !countsMatch(database, counts)))
    reportProblem('the rows do not match the totals that are stored in the file');
  return {
    appliedIndex: index,
    hash: formatHash(hash),
    recorded: formatHash(recorded),
    rows,
    isIntact: corruptRows === 0,
    corruptRows,
    examples,
  };
}

/**
 * Runs SQLite's integrity check, which compares each index with its table and accounts for every page
 * (https://www.sqlite.org/pragma.html#pragma_integrity_check).
 */
function* structureProblems(database: Database.Database): Generator<null, readonly string[]> {
  try {
    const lines = database.prepare<[], string>(`PRAGMA integrity_check(${EXAMPLES_MAX})`).pluck().all();
    const problems = lines.filter((line) => line !== 'ok');
    yield null;
    if (hasWrongSummary(database)) problems.push('task_summaries does not match the definitions');
    yield null;
    return isExecutionIndexIntact(database) ? problems : [...problems, 'execution_times does not match the executions'];
  } catch (error) {
    return [error instanceof Error ? error.message : String(error)];
  }
}

function countsMatch(database: Database.Database, { tasks, executions }: ProjectionCounts): boolean {
  const count = (sql: string): number => Number(database.prepare(`SELECT count(*) FROM ${sql}`).pluck().get());
  const states = Object.entries(tasks);
  return (
    states.every(([state, number]) => count(`tasks WHERE state = '${state}'`) === number) &&
    count('definitions') === states.reduce((sum, [, number]) => sum + number, 0) &&
    count('executions') === executions
  );
}

interface CheckedRow {
  readonly key: string;
  /** The row's contribution to the state hash, computed from its current text. */
  readonly contribution: bigint;
  /** True if the text matches its hash and all derived values are correct. */
  readonly isIntact: boolean;
}

/**
 * Creates the scans that verify all rows of a state file. A row's hash covers only its text. The other columns, and the
 * small tables of names, tags and skipped due times, are derived from the text, so they are verified by recomputing
 * them.
 */
function rowScans(database: Database.Database): Record<Exclude<RowKind, 'meta'>, () => Iterable<CheckedRow>> {
  const rows = <P extends unknown[], R>(sql: string) => database.prepare<P, R>(sql).raw().safeIntegers();
  const one = <P extends unknown[], R>(sql: string) => database.prepare<P, R>(sql).pluck();

  function checkRow(
    kind: RowKind,
    key: string,
    text: string,
    stored: bigint,
    derivedValuesMatch: () => boolean,
  ): CheckedRow {
    const contribution = hashRow(kind, key, text);
    return { key, contribution, isIntact: contribution === stored && derivedValuesMatch() };
  }

  function* tasks(): Generator<CheckedRow> {
    type Row = readonly [
      id: bigint,
      status: string,
      hash: bigint,
      state: TaskState,
      dueAt: bigint | null,
      finishedAt: bigint | null,
      history: bigint,
      endedRuns: bigint,
    ];
    const scan = rows<[], Row>(
      `SELECT id, status, hash, state, due_at, finished_at, history, (
         SELECT count(*) FROM executions WHERE task_id = id AND ended_at IS NOT NULL AND executions.state <> 'failed'
       ) FROM tasks`,
    );
    for (const [id, status, hash, state, dueAt, finishedAt, history, ended] of scan.iterate())
      yield checkRow('task', String(id), status, hash, () => {
        const task = JSON.parse(status) as Task;
        return (
          state === task.state &&
          equalsColumn(dueAt, task.state === 'scheduled' ? nextPollAtMs(task) : null) &&
          equalsColumn(finishedAt, task.finishedAtMs) &&
          history === ended
        );
      });
  }

  function* definitions(): Generator<CheckedRow> {
    const nameOf = one<[bigint], string>('SELECT folded FROM names WHERE task_id = ?');
    const isTagged = one<[string, bigint], number>('SELECT 1 FROM tags WHERE tag = ? AND task_id = ?');
    const isFoundByKey = prepareKeyLookupCheck(database);
    const missedOf = createMissedRowsCheck(database);
    const memberships = [LISTED_TASKS, RECURRING_TASKS].map((table) =>
      isTableComplete(database, table) ? `definitions.id IN ${table.name}` : 'NULL',
    );
    type Row = readonly [
      id: bigint,
      text: string,
      hash: bigint,
      labelled: bigint,
      taskId: bigint | null,
      pausedStatus: string,
      listed: bigint | null,
      recurring: bigint | null,
    ];
    const scan = rows<[], Row>(
      `SELECT definitions.id, definition, definitions.hash, labelled, tasks.id,
         iif(state = 'paused' AND json_valid(status), status, '{}'), ${memberships.join()}
       FROM definitions LEFT JOIN tasks ON tasks.id = definitions.id`,
    );
    for (const [id, text, hash, labelled, taskId, pausedStatus, listed, recurring] of scan.iterate())
      yield checkRow('definition', String(id), text, hash, () => {
        if (taskId === null) return false;
        if (recurring !== null && (recurring === 0n) !== extractScheduleJson(text).includes('"kind":"once"'))
          return false;
        if (isPlainDefinition(text)) return labelled === 0n && listed !== 0n;
        const task = decodeTask(String(id) as TaskId, pausedStatus, text);
        const labels = toTaskLabels(task.definition);
        const name = getSearchableName(labels);
        return (
          equalsColumn(labelled, hasLabels(labels) ? 1 : 0) &&
          (listed === null || equalsColumn(listed, isOneTimeJob(task) ? 0 : 1)) &&
          nameOf.get(id) === (name === null ? undefined : caseFoldName(name)) &&
          buildIndexTags(labels).every((tag) => isTagged.get(tag, id) === 1) &&
          (!hasKey(labels) || isFoundByKey(id, labels)) &&
          missedOf(id, task)
        );
      });
  }

  function* executions(): Generator<CheckedRow> {
    // Most rows are ended runs. Their other columns are null, and reading those would take a fifth of the time.
    const scan = rows<[], readonly [key: string, text: string, hash: bigint, state: string, endedAt: bigint | null]>(
      `SELECT task_id || '/' || run, ${DOCUMENT_SQL}, hash, state,
         iif(coalesce(due_at, node_id, incarnation) IS NULL, ended_at, NULL) FROM executions`,
    );
    type OpenColumns = readonly [
      dueAt: bigint | null,
      endedAt: bigint | null,
      nodeId: string | null,
      incarnation: bigint | null,
      taskState: TaskState | null,
    ];
    const openColumnsOf = rows<[bigint, number], OpenColumns>(
      `SELECT due_at, ended_at, node_id, incarnation, (SELECT state FROM tasks WHERE id = task_id)
       FROM executions WHERE task_id = ? AND run = ?`,
    );

    function matchesOpenRun(key: string, text: string, state: string): boolean {
      const { taskId, run } = parseRunKey(key);
      const execution = decodeExecution(taskId, run, text);
      const sender = findOpenAttempt(execution);
      const columns = openColumnsOf.get(BigInt(taskId), run);
      if (columns === undefined) return false;
      const [dueAt, endedAt, nodeId, incarnation, taskState] = columns;
      return (
        state === toStateColumn(execution) &&
        equalsColumn(dueAt, taskState === 'scheduled' ? getExecutionDueAtMs(execution) : null) &&
        equalsColumn(endedAt, execution.endedAtMs) &&
        nodeId === (sender?.nodeId ?? null) &&
        equalsColumn(incarnation, sender?.incarnation ?? null)
      );
    }

    for (const [key, text, hash, state, endedAt] of scan.iterate())
      yield checkRow('execution', key, text, hash, () => {
        if (endedAt === null) return matchesOpenRun(key, text, state);
        const ended = isCompactRun(text) ? readCompactOutcome(text) : (JSON.parse(text) as Execution);
        return state === ended.state && equalsColumn(endedAt, ended.endedAtMs);
      });
  }

  function* keys(): Generator<CheckedRow> {
    const scan = rows<[], readonly [string, string, bigint, bigint]>(
      'SELECT key, document, hash, expires_at FROM keys',
    );
    for (const [key, text, hash, expiresAt] of scan.iterate())
      yield checkRow('key', key, text, hash, () =>
        equalsColumn(expiresAt, decodeIdempotencyRecord(key, text).expiresAtMs),
      );
  }

  return { task: tasks, definition: definitions, execution: executions, key: keys };
}

/** The prefix of a definition without namespace, key, name and tags, as `rows.ts` serializes it. */
const UNLABELLED_PREFIX = '{"definition":{"name":null,"tags":[],';
/** Matches the other parts of a definition from which index rows are derived. */
const INDEXED_CONTENT = /"(?:DueTimesSkipped|TaskPaused(?:AsGone)?|calendars|history|after)"/;

/**
 * Whether the text shows that no index rows derive from the definition. That holds for most, and not parsing them halves
 * the time of a verification. Any other text is parsed, so a different order of members would only cost time.
 */
const isPlainDefinition = (text: string): boolean => text.startsWith(UNLABELLED_PREFIX) && !INDEXED_CONTENT.test(text);

const equalsColumn = (stored: bigint | null, value: number | null): boolean =>
  stored === null ? value === null : value !== null && stored === BigInt(value);

/**
 * Returns a check for the table of skipped due times. In files of older xcron versions, the table may be missing or
 * stale. It is then ignored, and is rebuilt when the file is opened for writing.
 */
function createMissedRowsCheck(database: Database.Database): (id: bigint, task: Task) => boolean {
  if (!isMarkedComplete(database, MISSED_RUNS_TABLE.marker)) return () => true;
  const selectMissed = database.prepare<[bigint], string>(
    `SELECT at || ' ' || from_at || ' ' || through_at FROM missed WHERE task_id = ?`,
  );
  const texts = selectMissed.pluck();
  return (id, task) => {
    const missed = new Set(
      listMissedDueTimes(task).map(({ atMs, fromMs, throughMs }) => `${atMs} ${fromMs} ${throughMs}`),
    );
    const stored = texts.all(id);
    return stored.length === missed.size && stored.every((one) => missed.has(one));
  };
}

/**
 * Verifies a state file while the node is running, in a low-priority thread that does not slow the node down. A million
 * tasks take most of a minute, during which compaction and lagging members wait. `urgent` selects normal priority, for
 * cases in which the whole node waits.
 */
export async function verifyInBackground(
  file: string,
  signal?: AbortSignal,
  urgent = false,
): Promise<StateVerification> {
  // A thread inherits the priority of its creator, and Node starts its shared thread pool on first use. This call
  // ensures that the pool is started here rather than by the low-priority thread below.
  await stat(file);
  signal?.throwIfAborted();
  const abortFlag = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
  const worker = new Worker(PROJECTION_WORKER_URL, {
    name: 'state-check',
    workerData: { check: file, urgent, abortFlag } satisfies VerifyRequest,
    resourceLimits: { maxYoungGenerationSizeMb: WORKER_YOUNG_GENERATION_MIB },
  });
  let stop = (): void => undefined;
  try {
    return await new Promise<StateVerification>((resolve, reject) => {
      stop = () => {
        // The thread stops itself, because `terminate` aborts the whole process if the thread is loading better-sqlite3.
        // It may exit much later, when its current step ends, so a large node stops slowly.
        Atomics.store(abortFlag, 0, 1);
        reject(new Error(`the check of ${file} was aborted`));
      };
      signal?.addEventListener('abort', stop);
      worker.once('message', (response: Result<StateVerification, string>) => {
        if (response.ok) resolve(response.value);
        else reject(corruptProjectionError(file, response.error));
      });
      worker.once('error', reject);
      worker.once('exit', () => reject(new Error(`the check of ${file} exited without a result`)));
    });
  } finally {
    signal?.removeEventListener('abort', stop);
  }
}

export interface VerifyRequest {
  readonly check: string;
  readonly urgent: boolean;
  /** Shared memory, whose only element becomes 1 when the thread must stop. */
  readonly abortFlag: Int32Array;
}

/** The worker side of `verifyInBackground`: verifies the file and posts the result. */
export async function serveVerifyRequest(
  { check, urgent, abortFlag }: VerifyRequest,
  port: MessagePort,
): Promise<void> {
  // Only on Linux does a thread have its own priority (setpriority(2), "C library/kernel differences").
  if (process.platform === 'linux' && !urgent) setPriority(BACKGROUND_PRIORITY);
  const isAborted = (): boolean => Atomics.load(abortFlag, 0) === 1;
  const response = await recomputeStateHash(check, undefined, isAborted).then(ok, (error: unknown) =>
    refused(error instanceof Error ? error.message : String(error)),
  );
  port.postMessage(response);
}

/**
 * The nice value of the verification thread. On a busy processor, it gets a third of a normal thread's share. With 19
 * it would get a seventieth, and a one-minute check would take an hour.
 */
const BACKGROUND_PRIORITY = 5;
