import type { LogIndex } from '../../raft/types.ts';
import type { IdempotencyRecord, StateMeta } from '../../tasks/entities.ts';
import type { Execution } from '../../tasks/execution.ts';
import type { Task, TaskId } from '../../tasks/task.ts';
import { formatHash } from '../state/entity-hash.ts';
import { openStateFileReadOnly, readStateFileMetadata } from '../state/projection-file.ts';
import { createRowVerifier } from '../state/row-reader.ts';
import { decodeExecution, decodeIdempotencyRecord, decodeMeta, decodeTask, formatRunKey } from '../state/rows.ts';

/** The metadata of a copy of the projection (see `Projection.copyTo`), or of the state.db of a stopped node. */

export interface SnapshotMetadata {
  readonly appliedIndex: LogIndex;
  readonly meta: StateMeta;
  /** The hash that was stored with the last flush. `recomputeStateHash` checks whether the rows still match it. */
  readonly hash: string;
}

/** Reads the metadata of a snapshot file. Throws `StorageRefused` if the file is unusable. */
export function readSnapshotMetadata(file: string): SnapshotMetadata {
  const database = openStateFileReadOnly(file);
  try {
    const { index, meta, hash } = readStateFileMetadata(database, file);
    return { appliedIndex: index, meta: decodeMeta(meta), hash: formatHash(hash) };
  } finally {
    database.close();
  }
}

interface SnapshotBatch {
  readonly tasks: readonly Task[];
  readonly executions: readonly Execution[];
  readonly keys: readonly IdempotencyRecord[];
}

const BATCH_ROWS = 500;

/**
 * Yields every entity once, in batches: tasks by id, then executions, then idempotency keys. Each row is verified
 * against its hash.
 */
export function* readSnapshotEntities(file: string, batchRows: number = BATCH_ROWS): Generator<SnapshotBatch> {
  const database = openStateFileReadOnly(file);
  const verifyRow = createRowVerifier(file);
  const emptyBatch: SnapshotBatch = { tasks: [], executions: [], keys: [] };
  function* batches<Row, T>(rows: Iterable<Row>, decode: (row: Row) => T): Generator<T[]> {
    let batch: T[] = [];
    for (const row of rows) {
      batch.push(decode(row));
      if (batch.length < batchRows) continue;
      yield batch;
      batch = [];
    }
    if (batch.length > 0) yield batch;
  }
  const iterate = <Row>(sql: string): Iterable<Row> => database.prepare<[], Row>(sql).raw().safeIntegers().iterate();
  try {
    for (const tasks of batches(
      iterate<[TaskId, string, bigint, string, bigint]>(
        `SELECT CAST(id AS TEXT), status, tasks.hash, definition, definitions.hash
         FROM tasks JOIN definitions USING (id) ORDER BY id`,
      ),
      ([taskId, status, statusHash, definition, definitionHash]) =>
        decodeTask(
          taskId,
          verifyRow('task', taskId, status, statusHash),
          verifyRow('definition', taskId, definition, definitionHash),
        ),
    ))
      yield { ...emptyBatch, tasks };
    for (const executions of batches(
      iterate<[TaskId, bigint, string, bigint]>(
        'SELECT CAST(task_id AS TEXT), run, document, hash FROM executions ORDER BY task_id, run',
      ),
      ([taskId, run, document, hash]) =>
        decodeExecution(taskId, Number(run), verifyRow('execution', formatRunKey(taskId, Number(run)), document, hash)),
    ))
      yield { ...emptyBatch, executions };
    for (const keys of batches(
      iterate<[string, string, bigint]>('SELECT key, document, hash FROM keys ORDER BY key'),
      ([key, document, hash]) => decodeIdempotencyRecord(key, verifyRow('key', key, document, hash)),
    ))
      yield { ...emptyBatch, keys };
  } finally {
    database.close();
  }
}
