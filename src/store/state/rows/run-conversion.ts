import type Database from 'better-sqlite3';
import type { TaskId } from '../../../tasks/task.ts';
import type { RunRef } from '../positions.ts';
import { FLUSH_SLICE_CHARS_MAX, RUN_CONVERSION_STEP_ROWS } from '../projection-limits.ts';
import { isCompactRun } from './compact-run.ts';
import { hashRow } from './entity-hash.ts';
import { DOCUMENT_SQL, type ExecutionParts } from './execution-parts.ts';
import { createRowVerifier } from './row-reader.ts';
import { decodeExecution, encodeExecution, formatRunKey } from './rows.ts';

interface ConversionStep {
  /** The change of the state hash. */
  readonly hashDelta: bigint;
  /** The last row that the step examined, or null at the end of the range. */
  readonly through: RunRef | null;
}

/** Prepares one step of the conversion of stored runs to their compact form (src/tasks/retention/run-conversion.ts). */
export function prepareRunConversion(
  database: Database.Database,
  parts: ExecutionParts,
): (after: RunRef, throughTaskId: TaskId) => ConversionStep {
  type Row = readonly [id: bigint, run: bigint, state: string, endedAt: bigint | null, hash: bigint, document: string];
  const verifyRow = createRowVerifier(database.name);
  const select = database
    .prepare<[bigint, number, bigint, number], Row>(
      `SELECT task_id, run, state, ended_at, hash, ${DOCUMENT_SQL} FROM executions
       WHERE (task_id, run) > (?, ?) AND task_id <= ? ORDER BY task_id, run LIMIT ?`,
    )
    .raw()
    .safeIntegers();
  // An update in place would leave every page nearly empty. SQLite merges pages only after a deletion.
  const remove = database.prepare<[bigint, bigint]>('DELETE FROM executions WHERE task_id = ? AND run = ?');
  const insert = database.prepare<[...Row]>(
    'INSERT INTO executions (task_id, run, state, ended_at, hash, document) VALUES (?, ?, ?, ?, ?, ?)',
  );

  return (after, throughTaskId) => {
    const converted: Row[] = [];
    let hashDelta = 0n;
    let rows = 0;
    let characters = 0;
    let through: RunRef | null = null;
    const range = select.iterate(BigInt(after.taskId), after.run, BigInt(throughTaskId), RUN_CONVERSION_STEP_ROWS);
    for (const [id, runNumber, state, endedAt, hash, before] of range) {
      const taskId = String(id) as TaskId;
      const run = Number(runNumber);
      const key = formatRunKey(taskId, run);
      const document = isCompactRun(before)
        ? before
        : encodeExecution(decodeExecution(taskId, run, verifyRow('execution', key, before, hash)), true);
      if (document !== before && isCompactRun(document)) {
        const newHash = hashRow('execution', key, document);
        converted.push([id, runNumber, state, endedAt, newHash, document]);
        hashDelta += newHash - hash;
      }
      rows += 1;
      characters += before.length;
      if (rows < RUN_CONVERSION_STEP_ROWS && characters < FLUSH_SLICE_CHARS_MAX) continue;
      through = { taskId, run };
      break;
    }
    for (const [id, run] of converted) remove.run(id, run);
    for (const [id, run, state, endedAt, hash, document] of converted)
      insert.run(id, run, state, endedAt, hash, parts.put(id, Number(run), hash, document, true));
    return { hashDelta, through };
  };
}
