import { rmSync } from 'node:fs';
import type Database from 'better-sqlite3';
import {
  INDEX_BACKFILL_CACHE_KIB,
  INDEX_BACKFILL_STEP_ROWS,
  INDEX_BACKFILL_STEPS_AT_OPEN,
} from '../projection-limits.ts';
import { createRowBatch, type RowBatch } from '../rows/row-batch.ts';
import { isMarkedComplete, markComplete } from './backfill.ts';

/**
 * The due time of a row in `executions`, in either form. Unlike `json_extract`, this expression does not parse the
 * document, and cannot fail on a corrupt one. The due time precedes all user data in the document (`encodeExecution`).
 */
export const SCHEDULED_AT_SQL = `CAST(substr(document,
  iif(unicode(document) = unicode('['), 2, instr(document, '"scheduledAtMs":') + 16), 17) AS INTEGER)`;

/**
 * The table `execution_times` orders all executions by due time. It is a table instead of an index, because
 * `CREATE INDEX` would block the first start on the file of an older xcron, for minutes if the file is large.
 *
 * A backfill begins again after a restart or a state transfer. Meanwhile, the runs of all tasks cannot be listed. It
 * temporarily needs about 25 bytes of disk space per run.
 */
export const EXECUTION_INDEX_MARKER = 'execution_times_index';

const tableSchema = (name: string): string => `CREATE TABLE ${name} (
  scheduled_at INTEGER NOT NULL, task_id INTEGER NOT NULL, run INTEGER NOT NULL, PRIMARY KEY (scheduled_at, task_id, run)
) STRICT, WITHOUT ROWID`;

export const isExecutionIndexComplete = (database: Database.Database): boolean =>
  isMarkedComplete(database, EXECUTION_INDEX_MARKER);

type IndexEntry = [scheduledAtMs: number | bigint, taskId: bigint, run: number | bigint];

/** Maintains and backfills `execution_times`. */
export class ExecutionIndex {
  readonly #database: Database.Database;
  readonly #sortFile: string;
  /** Takes the due time, task id and run number of each new execution. */
  readonly added: RowBatch;
  /** Deletes an entry from the table and, during a backfill, from the sort file. */
  readonly #deletes: Database.Statement<IndexEntry>[];
  #backfill: Generator<void> | null = null;

  constructor(database: Database.Database) {
    this.#database = database;
    this.#sortFile = `${database.name}-sort`;
    this.removeSortFile();
    if (!isExecutionIndexComplete(database))
      database.transaction(() => {
        database.prepare('DELETE FROM meta WHERE name = ?').run(EXECUTION_INDEX_MARKER);
        database.exec(`DROP TABLE IF EXISTS execution_times; ${tableSchema('execution_times')}`);
        if (database.prepare('SELECT 1 FROM executions').get() === undefined)
          markComplete(database, EXECUTION_INDEX_MARKER);
      })();
    this.added = createRowBatch(database, 'INSERT OR IGNORE INTO execution_times (scheduled_at, task_id, run)', 3);
    this.#deletes = [this.#prepareDelete('execution_times')];
    if (!isExecutionIndexComplete(database)) this.#backfill = this.#backfillInSteps();
    for (let step = 0; step < INDEX_BACKFILL_STEPS_AT_OPEN; step += 1) this.continueBackfill();
  }

  get isComplete(): boolean {
    return this.#backfill === null;
  }

  remove(...entry: IndexEntry): void {
    for (const statement of this.#deletes) statement.run(...entry);
  }

  /** Performs one bounded step. Does nothing during a flush. */
  continueBackfill(): void {
    if (!this.#database.inTransaction && this.#backfill?.next().done === true) this.#backfill = null;
  }

  /** Call this after the database is closed. */
  removeSortFile(): void {
    rmSync(this.#sortFile, { force: true });
  }

  /**
   * Sorts the entries in a scratch file that is never fsynced, and then appends them in order. Direct inserts would hit
   * random pages, and write a whole page to the WAL for each entry.
   */
  *#backfillInSteps(): Generator<void> {
    const database = this.#database;
    database.prepare('ATTACH ? AS sort').run(this.#sortFile);
    for (const pragma of ['journal_mode = MEMORY', 'synchronous = OFF', `cache_size = -${INDEX_BACKFILL_CACHE_KIB}`])
      database.pragma(`sort.${pragma}`);
    database.exec(tableSchema('sort.entries'));
    this.#deletes.push(this.#prepareDelete('sort.entries'));
    yield* this.#copyInSteps('executions', ['task_id', 'run'], `${SCHEDULED_AT_SQL}, task_id, run`, 'sort.entries');
    yield* this.#copyInSteps('sort.entries', ['scheduled_at', 'task_id', 'run'], '*', 'execution_times');
    markComplete(database, EXECUTION_INDEX_MARKER);
    this.#deletes.pop();
    database.exec('DETACH sort');
    this.removeSortFile();
  }

  /** Copies a table in the order of its primary key. */
  *#copyInSteps(from: string, primaryKey: readonly string[], columns: string, to: string): Generator<void> {
    const key = primaryKey.join();
    const range = `FROM ${from} WHERE (${key}) > (${primaryKey.map(() => '?').join()}) ORDER BY ${key}`;
    const copy = this.#database.prepare(
      `INSERT OR IGNORE INTO ${to} SELECT ${columns} ${range} LIMIT ${INDEX_BACKFILL_STEP_ROWS}`,
    );
    const selectLast = this.#database
      .prepare<unknown[], bigint[]>(`SELECT ${key} ${range} LIMIT 1 OFFSET ${INDEX_BACKFILL_STEP_ROWS - 1}`)
      .raw()
      .safeIntegers();
    for (let after: bigint[] | undefined = primaryKey.map(() => -(2n ** 63n)); after !== undefined;) {
      copy.run(...after);
      after = selectLast.get(...after);
      yield;
    }
  }

  #prepareDelete(table: string): Database.Statement<IndexEntry> {
    return this.#database.prepare(`DELETE FROM ${table} WHERE scheduled_at = ? AND task_id = ? AND run = ?`);
  }
}

/** Compares checksums of the index and of the executions, which needs no random reads. Ignores an incomplete index. */
export function isExecutionIndexIntact(database: Database.Database): boolean {
  const checksum = (scheduledAt: string, table: string): unknown =>
    database
      .prepare(
        `SELECT sum((${scheduledAt} % 2147483647 + 1) * (task_id % 1000000007 + run) % 4294967291) || ' ' || count(*) FROM ${table}`,
      )
      .pluck()
      .get();
  return (
    !isExecutionIndexComplete(database) ||
    checksum('scheduled_at', 'execution_times') === checksum(SCHEDULED_AT_SQL, 'executions')
  );
}
