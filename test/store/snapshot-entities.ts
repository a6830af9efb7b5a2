import { openStateFileReadOnly } from '../../src/store/state/projection-file.ts';
import { DOCUMENT_SQL } from '../../src/store/state/rows/execution-parts.ts';
import { createRowVerifier } from '../../src/store/state/rows/row-reader.ts';
import { decodeExecution, decodeIdempotencyRecord, decodeTask, formatRunKey } from '../../src/store/state/rows/rows.ts';
import type { IdempotencyRecord } from '../../src/tasks/entities.ts';
import type { Execution } from '../../src/tasks/execution.ts';
import type { Task, TaskId } from '../../src/tasks/task.ts';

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
        `SELECT CAST(task_id AS TEXT), run, ${DOCUMENT_SQL}, hash FROM executions ORDER BY task_id, run`,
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
