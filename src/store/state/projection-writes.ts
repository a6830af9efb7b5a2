import type Database from 'better-sqlite3';
import { invariant } from '../../lib/base/invariant.ts';
import { isOneTimeJob } from '../../tasks/jobs/job-type.ts';
import { decodeCreatedTasks } from '../../tasks/log/entry-codec.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import {
  createFailingTasksWriter,
  createMissedDeadlinesWriter,
  createMissedRunsWriter,
} from './indexes/derived-tables.ts';
import { type ExecutionIndex, SCHEDULED_AT_SQL } from './indexes/execution-index.ts';
import type { FinishedJobIndex } from './indexes/finished-job-index.ts';
import { KeyTagWriter, REPLACES_TAG_SQL } from './indexes/key-tags.ts';
import type { ListedTaskIndex } from './indexes/listed-tasks.ts';
import type { TaskSummaryTable } from './indexes/task-summaries.ts';
import { compareTaskIds, type RunRef } from './positions.ts';
import { raiseStateFileFormat, type StateFileMetadata, writeStateFileMetadata } from './projection-file.ts';
import { SEARCH_ROWS_MAX } from './projection-limits.ts';
import type {
  CreatedTasks,
  ExecutionRow,
  FlushSlice,
  IdempotencyKeyRow,
  TaskLabels,
  TaskRow,
  WorkerRequest,
} from './projection-protocol.ts';
import { updatePrunableIndex } from './queries/retention.ts';
import { hashRow, sumHashes } from './rows/entity-hash.ts';
import { DOCUMENT_SQL, type ExecutionParts, IS_SPLIT_SQL } from './rows/execution-parts.ts';
import { createRowBatch } from './rows/row-batch.ts';
import {
  buildIndexTags,
  caseFoldName,
  getSearchableName,
  hasLabels,
  toTaskLabels,
  toTaskRow,
} from './rows/row-columns.ts';
import { createRowVerifier } from './rows/row-reader.ts';
import {
  countsAsHistory,
  decodeIdempotencyRecord,
  decodeMeta,
  encodeTaskDefinition,
  formatRunKey,
  INITIAL_STATE_META,
} from './rows/rows.ts';
import { prepareRunConversion } from './rows/run-conversion.ts';

/** The indexes and side tables that every write keeps up to date. */
interface StateIndexes {
  readonly executionIndex: ExecutionIndex;
  readonly listedTasks: ListedTaskIndex;
  readonly recurringTasks: ListedTaskIndex;
  readonly failedTasks: ListedTaskIndex;
  readonly executionParts: ExecutionParts;
  readonly summaries: TaskSummaryTable;
  readonly finishedJobs: FinishedJobIndex;
}

/** What the writers of the tables share. */
interface WriteContext extends StateIndexes {
  readonly database: Database.Database;
  readonly statements: ReturnType<typeof prepareWrites>;
  readonly totals: StateTotals;
  readonly failingRows: ReturnType<typeof createFailingTasksWriter>;
  readonly verifyRow: ReturnType<typeof createRowVerifier>;
  readonly isNew: (taskId: TaskId) => boolean;
}

/** Writes to the state file. A flush is one transaction that consists of several slices. */
export function createProjectionWrites(database: Database.Database, opened: StateFileMetadata, indexes: StateIndexes) {
  const { executionIndex, listedTasks, recurringTasks, failedTasks, executionParts, finishedJobs } = indexes;
  let state = opened;
  let storedMeta = decodeMeta(opened.meta);
  /** The last run that this transaction has examined for conversion. */
  let convertedThrough: RunRef | null = null;

  /**
   * Task ids are monotonic, so a task with a higher id than the last one in the file is new and needs no lookup. This
   * saves 1 µs of 8.
   */
  const isNew = (taskId: TaskId): boolean => compareTaskIds(taskId, storedMeta.lastTaskId) > 0;

  const statements = prepareWrites(database);
  const totals = new StateTotals(opened);
  const verifyRow = createRowVerifier(database.name);
  const failingRows = createFailingTasksWriter(database, verifyRow);
  const context: WriteContext = { ...indexes, database, statements, totals, failingRows, verifyRow, isNew };
  const definitions = createDefinitionWriter(context);
  const { newDefinitions, keyTags } = definitions;
  const { newTasks, putCreated, putTask, removeTask } = createTaskWriter(context, definitions);
  const { putExecution, removeExecution } = createExecutionWriter(context);
  const { putKey, removeKey } = createKeyWriter(context, keyTags);
  const convertRuns = prepareRunConversion(database, executionParts);

  function begin(): void {
    if (!database.inTransaction) database.exec('BEGIN IMMEDIATE');
  }

  return {
    get state() {
      return state;
    },
    /** Writes one slice. The first slice of a flush begins the transaction. */
    apply(slice: FlushSlice) {
      begin();
      for (const row of slice.executions) putExecution(row);
      executionIndex.added.write();
      for (const { taskId, run } of slice.removedExecutions) removeExecution(taskId, run);
      for (const group of slice.createdTasks) putCreated(group);
      newTasks.write();
      newDefinitions.write();
      for (const row of slice.tasks) putTask(row);
      listedTasks.writeAdded();
      recurringTasks.writeAdded();
      finishedJobs.writeAdded();
      failedTasks.writeAdded();
      for (const taskId of slice.removedTasks) removeTask(taskId);
      for (const row of slice.keys) putKey(row);
      for (const key of slice.removedKeys) removeKey(key);
    },
    /** Converts the next stored runs up to a task, after all slices. Returns true if none is left. */
    convertRuns(throughTaskId: TaskId) {
      begin();
      const start = {
        taskId: storedMeta.runsConvertedThrough ?? INITIAL_STATE_META.lastTaskId,
        run: Number.MAX_SAFE_INTEGER,
      };
      const { hashDelta, through } = convertRuns(convertedThrough ?? start, throughTaskId);
      totals.hash = sumHashes(totals.hash, hashDelta);
      convertedThrough = through;
      return through === null;
    },
    /** Writes the applied index and the remaining metadata, and commits durably. */
    commit({ index, meta, lastIncluded, refused }: WorkerRequest<'commit'>) {
      begin();
      keyTags.writePending();
      failingRows.writePending();
      const nextMeta = decodeMeta(meta);
      const changesRuns = nextMeta.retention?.runs !== storedMeta.retention?.runs;
      if (changesRuns && Object.values(totals.tasks).reduce((sum, count) => sum + count) <= SEARCH_ROWS_MAX)
        updatePrunableIndex(database, nextMeta);
      for (const [taskId, delta] of totals.historyChanges) statements.changeHistory.run(delta, BigInt(taskId));
      totals.historyChanges.clear();
      if (meta !== state.meta) totals.replaceHash(hashRow('meta', '', state.meta), hashRow('meta', '', meta));
      const next: StateFileMetadata = {
        index,
        meta,
        hash: totals.hash,
        counts: { tasks: { ...totals.tasks }, executions: totals.executions },
        lastIncluded,
        refused,
      };
      writeStateFileMetadata(database, next);
      raiseStateFileFormat(database, lastIncluded);
      database.exec('COMMIT');
      executionParts.enableIfSupported();
      state = next;
      storedMeta = nextMeta;
    },
    rollback() {
      if (database.inTransaction) database.exec('ROLLBACK');
      totals.reset(state);
      newTasks.drop();
      newDefinitions.drop();
      executionIndex.added.drop();
    },
  };
}

/** The counts and the hash of the state, including the writes of the open transaction. */
class StateTotals {
  tasks: Record<TaskRow['state'], number>;
  executions: number;
  hash: bigint;
  /** Pending deltas of the `history` column, for tasks whose rows have not been written in this transaction. */
  readonly historyChanges = new Map<TaskId, number>();

  constructor({ counts, hash }: StateFileMetadata) {
    this.tasks = { ...counts.tasks };
    this.executions = counts.executions;
    this.hash = hash;
  }

  replaceHash(before: bigint | undefined, after: bigint): void {
    this.hash = sumHashes(this.hash, after - (before ?? 0n));
  }

  changeHistory(taskId: TaskId, delta: number): void {
    if (delta !== 0) this.historyChanges.set(taskId, (this.historyChanges.get(taskId) ?? 0) + delta);
  }

  reset({ counts, hash }: StateFileMetadata): void {
    this.tasks = { ...counts.tasks };
    this.executions = counts.executions;
    this.hash = hash;
    this.historyChanges.clear();
  }
}

function createExecutionWriter({ statements, totals, failingRows, executionIndex, executionParts }: WriteContext) {
  function putExecution(row: ExecutionRow): void {
    const { taskId, run, state: to, endedAtMs, nodeId, incarnation, document } = row;
    const id = BigInt(taskId);
    const old = row.isNew ? undefined : statements.oldExecution.get(id, run);
    const newHash = hashRow('execution', formatRunKey(taskId, run), document);
    // Uses the task's state in the file. If the same flush changes that state, `putTask` corrects the waiting
    // executions.
    const parked = row.nextAttemptAtMs !== null && (statements.taskState.get(id) ?? 'scheduled') !== 'scheduled';
    statements.putExecution.run(
      id,
      run,
      to,
      parked ? null : row.nextAttemptAtMs,
      endedAtMs,
      nodeId,
      incarnation,
      newHash,
      executionParts.put(id, run, newHash, document, old?.[4] === 1n),
    );
    totals.replaceHash(old?.[0], newHash);
    if (old === undefined) totals.executions += 1;
    if (old === undefined || Number(old[3]) !== row.scheduledAtMs) {
      if (old !== undefined) executionIndex.remove(old[3], id, run);
      executionIndex.added.add(row.scheduledAtMs, id, run);
    }
    failingRows.put(id, run, to, row.failure);
    totals.changeHistory(taskId, Number(countsAsHistory({ state: to, endedAtMs })) - historyContribution(old));
  }

  function removeExecution(taskId: TaskId, run: number): void {
    const id = BigInt(taskId);
    const old = statements.oldExecution.get(id, run);
    if (old === undefined) return;
    statements.removeExecution.run(id, run);
    if (old[4] === 1n) executionParts.remove(id, run);
    executionIndex.remove(old[3], id, run);
    totals.replaceHash(old[0], 0n);
    totals.executions -= 1;
    if (old[1] !== 'succeeded') failingRows.removeRun(id, run);
    totals.changeHistory(taskId, -historyContribution(old));
  }

  return { putExecution, removeExecution };
}

function createTaskWriter(context: WriteContext, definitions: ReturnType<typeof createDefinitionWriter>) {
  const { database, statements, totals, failingRows, isNew } = context;
  const { listedTasks, recurringTasks, failedTasks, finishedJobs, summaries } = context;
  const { newDefinitions, putDefinition, putLabels, removeDefinition } = definitions;
  const newTasks = createRowBatch(
    database,
    'INSERT INTO tasks (id, state, due_at, finished_at, history, hash, status)',
    7,
  );

  function putTask(row: TaskRow): void {
    const id = BigInt(row.taskId);
    const old = isNew(row.taskId) ? undefined : statements.oldTask.get(id);
    const newHash = hashRow('task', row.taskId, row.status);
    const history = totals.historyChanges.get(row.taskId) ?? 0;
    totals.historyChanges.delete(row.taskId);
    statements.putTask.run(id, row.state, row.dueAtMs, row.finishedAtMs, history, newHash, row.status, history);
    totals.replaceHash(old?.[0], newHash);
    if (old !== undefined) totals.tasks[old[1]] -= 1;
    totals.tasks[row.state] += 1;
    const scheduled = row.state === 'scheduled';
    if (((old?.[1] ?? 'scheduled') === 'scheduled') !== scheduled) {
      const { openRuns } = JSON.parse(row.status) as { readonly openRuns: readonly number[] };
      for (const run of openRuns) (scheduled ? statements.unparkRun : statements.parkRun).run(id, run);
    }
    if (old !== undefined && old[2] !== null) finishedJobs.remove(id);
    finishedJobs.add(row.taskId, row.jobRetentionMs, row.finishedAtMs);
    if (old?.[1] === 'completed' || old?.[1] === 'cancelled') failedTasks.remove(id);
    if (row.state === 'completed' || row.state === 'cancelled') failedTasks.add(id);
    // A cancelled task needs no attention, so it is not listed as failing.
    if (row.state === 'cancelled') failingRows.remove(id);
    if (row.definitionRow !== null) putDefinition(row.taskId, id, row.definitionRow);
  }

  /**
   * Builds the rows of new tasks from the text of the log entry. The rows equal those that the main thread would send,
   * because its state was built from the same text and time (invariant I4).
   */
  function putCreated({ entry, createdAtMs, taskIds }: CreatedTasks): void {
    const wanted = new Set(taskIds);
    for (const task of decodeCreatedTasks(entry, createdAtMs)) {
      if (!wanted.delete(task.taskId)) continue;
      if (isNew(task.taskId)) addTask(task);
      else putTask(toTaskRow(task, true));
    }
    invariant(wanted.size === 0, 'I4', `an entry does not create ${[...wanted].join(', ')}`);
  }

  /** Inserts a task that is known to be new: it has no existing row and has not fired yet. */
  function addTask(task: Task): void {
    const { taskId, definition } = task;
    const id = BigInt(taskId);
    const { state, dueAtMs, finishedAtMs, status } = toTaskRow(task, false);
    const definitionRow = encodeTaskDefinition(task);
    const newHash = hashRow('task', taskId, status);
    const definitionHash = hashRow('definition', taskId, definitionRow);
    newTasks.add(id, state, dueAtMs, finishedAtMs, 0, newHash, status);
    const labels = toTaskLabels(definition);
    newDefinitions.add(id, hasLabels(labels) ? 1 : 0, definitionHash, definitionRow);
    summaries.put(id, definitionRow, definitionHash);
    putLabels(taskId, id, labels);
    if (!isOneTimeJob(task)) listedTasks.add(id);
    if (definition.schedule.kind !== 'once') recurringTasks.add(id);
    totals.replaceHash(undefined, newHash + definitionHash);
    totals.tasks[state] += 1;
  }

  function removeTask(taskId: TaskId): void {
    const id = BigInt(taskId);
    totals.historyChanges.delete(taskId);
    const old = statements.oldTask.get(id);
    if (old === undefined) return;
    removeDefinition(id);
    statements.removeTask.run(id);
    finishedJobs.remove(id);
    failedTasks.remove(id);
    failingRows.remove(id);
    totals.replaceHash(old[0], 0n);
    totals.tasks[old[1]] -= 1;
  }

  return { newTasks, putCreated, putTask, removeTask };
}

/** Writes the definitions of tasks, and the rows that are derived from them. */
function createDefinitionWriter(context: WriteContext) {
  const { database, statements, totals, isNew, listedTasks, recurringTasks, summaries } = context;
  const missedRows = createMissedRunsWriter(database);
  const putMissedDeadline = createMissedDeadlinesWriter(database);
  const keyTags = new KeyTagWriter(database, labelsInFile);
  const newDefinitions = createRowBatch(database, 'INSERT INTO definitions (id, labelled, hash, definition)', 4);

  function putDefinition(taskId: TaskId, id: bigint, definitionRow: NonNullable<TaskRow['definitionRow']>): void {
    const { definition, labels, missed } = definitionRow;
    const old = isNew(taskId) ? undefined : statements.oldDefinition.get(id);
    const before = old?.[1] === 1n ? labelsInFile(id) : undefined;
    // Most changes leave the labels unchanged, including a state change, which only appends to the task's history.
    const labelsUnchanged = before !== undefined && JSON.stringify(before) === JSON.stringify(labels);
    if (before !== undefined && !labelsUnchanged) removeLabels(id, before);
    const newHash = hashRow('definition', taskId, definition);
    statements.putDefinition.run(id, hasLabels(labels) ? 1 : 0, newHash, definition);
    summaries.put(id, definition, newHash);
    totals.replaceHash(old?.[0], newHash);
    if (!labelsUnchanged) putLabels(taskId, id, labels);
    if (!definitionRow.isOneTimeJob) listedTasks.add(id);
    else if (old !== undefined && listedTasks.remove(id)) recurringTasks.remove(id);
    if (definitionRow.isRecurring) recurringTasks.add(id);
    else if (old !== undefined && !definitionRow.isOneTimeJob) recurringTasks.remove(id);
    if (old !== undefined || missed.length > 0) missedRows.put(id, missed);
    putMissedDeadline(id, definitionRow.deadlineMissedAtMs);
  }

  function removeDefinition(id: bigint): void {
    const definitionRow = statements.oldDefinition.get(id);
    const labels = definitionRow?.[1] === 1n ? labelsInFile(id) : undefined;
    if (labels !== undefined) removeLabels(id, labels);
    statements.removeDefinition.run(id);
    summaries.remove(id);
    if (listedTasks.remove(id)) recurringTasks.remove(id);
    missedRows.remove(id);
    putMissedDeadline(id, null);
    totals.replaceHash(definitionRow?.[0], 0n);
  }

  function putLabels(taskId: TaskId, id: bigint, labels: TaskLabels): void {
    const name = getSearchableName(labels);
    if (name !== null) statements.putName.run(id, caseFoldName(name));
    for (const tag of buildIndexTags(labels)) statements.putTag.run(tag, id);
    keyTags.onLabelsAdded(taskId, labels);
  }

  function labelsInFile(id: bigint): TaskLabels | undefined {
    const text = statements.definition.get(id);
    return text === undefined ? undefined : toTaskLabels((JSON.parse(text) as Pick<Task, 'definition'>).definition);
  }

  function removeLabels(id: bigint, labels: TaskLabels): void {
    statements.removeName.run(id);
    for (const tag of buildIndexTags(labels)) statements.removeTag.run(tag, id);
    keyTags.onLabelsRemoved(id, labels);
  }

  return { newDefinitions, keyTags, putDefinition, removeDefinition, putLabels };
}

function createKeyWriter({ statements, totals, verifyRow }: WriteContext, keyTags: KeyTagWriter) {
  function putKey(row: IdempotencyKeyRow): void {
    const { key, expiresAtMs, document } = row;
    const newHash = hashRow('key', key, document);
    // Most keys are new, and then one search of the B-tree is enough.
    const isAdded = statements.addKey.run(key, expiresAtMs, newHash, document).changes > 0;
    const old = isAdded ? undefined : statements.oldKey.get(key);
    if (!isAdded) statements.updateKey.run(expiresAtMs, newHash, document, key);
    totals.replaceHash(old?.[0], newHash);
    keyTags.onKeyWritten(row);
    if (old !== undefined) tagFormerOwner(key, old);
  }

  function removeKey(key: string): void {
    const old = statements.oldKey.get(key);
    if (old === undefined) return;
    statements.removeKey.run(key);
    totals.replaceHash(old[0], 0n);
    tagFormerOwner(key, old);
  }

  function tagFormerOwner(key: string, [oldHash, document]: OldKey): void {
    if (document !== null)
      keyTags.ensureTag(decodeIdempotencyRecord(key, verifyRow('key', key, document, oldHash)).taskId);
  }

  return { putKey, removeKey };
}

type OldExecution = readonly [
  hash: bigint,
  state: ExecutionRow['state'],
  endedAtMs: bigint | null,
  scheduledAtMs: bigint,
  isSplit: bigint,
];
/** `document` is null unless the row may stand in for a tag (key-tags.ts). */
type OldKey = readonly [hash: bigint, document: string | null];

const historyContribution = (old: OldExecution | undefined): number =>
  old === undefined
    ? 0
    : Number(countsAsHistory({ state: old[1], endedAtMs: old[2] === null ? null : Number(old[2]) }));

function prepareWrites(database: Database.Database) {
  const old = <P extends unknown[], R>(sql: string) => database.prepare<P, R>(sql).raw().safeIntegers();
  const write = <P extends unknown[]>(sql: string) => database.prepare<P>(sql);
  type Id = [id: bigint];
  return {
    oldTask: old<Id, readonly [hash: bigint, state: TaskRow['state'], finishedAtMs: bigint | null]>(
      'SELECT hash, state, finished_at FROM tasks WHERE id = ?',
    ),
    taskState: database.prepare<Id, TaskRow['state']>('SELECT state FROM tasks WHERE id = ?').pluck(),
    putTask: write<[bigint, string, number | null, number | null, number, bigint, string, number]>(
      `INSERT INTO tasks (id, state, due_at, finished_at, history, hash, status) VALUES (?, ?, ?, ?, ?, ?, ?)
       ON CONFLICT DO UPDATE SET state = excluded.state, due_at = excluded.due_at, finished_at = excluded.finished_at,
       history = history + ?, hash = excluded.hash, status = excluded.status`,
    ),
    changeHistory: write<[number, bigint]>('UPDATE tasks SET history = history + ? WHERE id = ?'),
    removeTask: write<Id>('DELETE FROM tasks WHERE id = ?'),
    parkRun: write<[bigint, number]>(
      'UPDATE executions SET due_at = NULL WHERE task_id = ? AND run = ? AND due_at IS NOT NULL',
    ),
    unparkRun: write<[bigint, number]>(
      `UPDATE executions SET due_at = json_extract(${DOCUMENT_SQL}, '$.nextAttemptAtMs')
       WHERE task_id = ? AND run = ? AND ended_at IS NULL`,
    ),
    oldDefinition: old<Id, readonly [bigint, bigint]>('SELECT hash, labelled FROM definitions WHERE id = ?'),
    definition: database.prepare<Id, string>('SELECT definition FROM definitions WHERE id = ?').pluck(),
    putDefinition: write<[bigint, number, bigint, string]>(
      'INSERT OR REPLACE INTO definitions (id, labelled, hash, definition) VALUES (?, ?, ?, ?)',
    ),
    removeDefinition: write<Id>('DELETE FROM definitions WHERE id = ?'),
    putName: write<[bigint, string]>('INSERT OR REPLACE INTO names (task_id, folded) VALUES (?, ?)'),
    removeName: write<Id>('DELETE FROM names WHERE task_id = ?'),
    putTag: write<[string, bigint]>('INSERT OR IGNORE INTO tags (tag, task_id) VALUES (?, ?)'),
    removeTag: write<[string, bigint]>('DELETE FROM tags WHERE tag = ? AND task_id = ?'),
    oldExecution: old<[bigint, number], OldExecution>(
      `SELECT hash, state, ended_at, ${SCHEDULED_AT_SQL}, ${IS_SPLIT_SQL} FROM executions WHERE task_id = ? AND run = ?`,
    ),
    putExecution: write<
      [bigint, number, string, number | null, number | null, string | null, number | null, bigint, string]
    >(
      `INSERT OR REPLACE INTO executions (task_id, run, state, due_at, ended_at, node_id, incarnation, hash, document)
       VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`,
    ),
    removeExecution: write<[bigint, number]>('DELETE FROM executions WHERE task_id = ? AND run = ?'),
    oldKey: old<[string], OldKey>(`SELECT hash, iif(${REPLACES_TAG_SQL}, document, NULL) FROM keys WHERE key = ?`),
    addKey: write<[string, number, bigint, string]>(
      'INSERT INTO keys (key, expires_at, hash, document) VALUES (?, ?, ?, ?) ON CONFLICT DO NOTHING',
    ),
    updateKey: write<[number, bigint, string, string]>(
      'UPDATE keys SET expires_at = ?, hash = ?, document = ? WHERE key = ?',
    ),
    removeKey: write<[string]>('DELETE FROM keys WHERE key = ?'),
  };
}
