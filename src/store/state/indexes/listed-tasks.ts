import type Database from 'better-sqlite3';
import { INDEX_BACKFILL_STEP_CHARS, INDEX_BACKFILL_STEP_ROWS } from '../projection-limits.ts';
import { IS_ONE_TIME_JOB_SQL, IS_RECURRING_SQL } from '../rows/task-target.ts';

/**
 * A table of task ids, with which a list finds a few schedules among millions of one-time tasks. The creation of a task
 * that does not belong in it writes nothing. It is not a partial index, whose creation would block the start.
 */
export interface TaskIdTable {
  readonly name: string;
  /**
   * This row of `meta` holds the applied index for which the table is complete. It is absent during a backfill, and
   * outdated after an older xcron has written to the file. Until it is complete, lists read the definitions.
   */
  readonly marker: string;
  /** Whether a row of `definitions` belongs in the table. */
  readonly condition: string;
  /** Whether the added id `value` belongs in the table, if the writer does not know that. */
  readonly insertCondition?: string;
}

export const LISTED_TASKS: TaskIdTable = {
  name: 'listed_tasks',
  marker: 'listed_tasks_index',
  condition: `NOT ${IS_ONE_TIME_JOB_SQL}`,
};

/** A subset of `LISTED_TASKS`. */
export const RECURRING_TASKS: TaskIdTable = {
  name: 'recurring_tasks',
  marker: 'recurring_tasks_index',
  condition: IS_RECURRING_SQL,
};

/** Holds wherever `deriveJobState` can return `failed`. A job stays failed after its dead letter is deleted. */
const mayHaveFailed = (id: string): string => `(
  SELECT state IN ('completed', 'cancelled') AND iif(finished_at IS NULL OR NOT json_valid(status), 1, coalesce(
    (SELECT state NOT IN ('succeeded', 'cancelled') FROM executions WHERE task_id = tasks.id AND run = status ->> 'runCount'),
    iif(status ->> 'runCount' = 0, state = 'completed', status ->> 'prunedThroughRun' < status ->> 'runCount')))
  FROM tasks WHERE tasks.id = ${id})`;

/** The completed and cancelled tasks whose last run may have failed, or that still have an open run. */
export const FAILED_TASKS: TaskIdTable = {
  name: 'failed_tasks',
  marker: 'failed_tasks_index',
  condition: mayHaveFailed('definitions.id'),
  insertCondition: mayHaveFailed('value'),
};

export const isTableComplete = (database: Database.Database, { marker }: Pick<TaskIdTable, 'marker'>): boolean =>
  database
    .prepare(`SELECT 1 FROM meta WHERE name = ? AND value = (SELECT value FROM meta WHERE name = 'applied_index')`)
    .get(marker) !== undefined;

/** Maintains and backfills a table of task ids. */
export class ListedTaskIndex {
  readonly #database: Database.Database;
  readonly #table: TaskIdTable;
  #added: bigint[] = [];
  readonly #insert: Database.Statement<[string]>;
  readonly #delete: Database.Statement<[bigint]>;
  /** The backfill goes down from the highest id, so that it never has to catch up with new tasks. */
  #backfillFrom: bigint | null = null;

  constructor(database: Database.Database, table: TaskIdTable) {
    const { name, marker, insertCondition = 'true' } = table;
    this.#table = table;
    this.#database = database;
    if (!isTableComplete(database, table)) {
      database.transaction(() => {
        database.prepare('DELETE FROM meta WHERE name = ?').run(marker);
        database.exec(`DROP TABLE IF EXISTS ${name}; CREATE TABLE ${name} (id INTEGER PRIMARY KEY) STRICT`);
      })();
      this.#backfillFrom = 2n ** 63n - 1n;
    }
    this.#insert = database.prepare(
      `INSERT OR IGNORE INTO ${name} (id) SELECT value FROM json_each(?) WHERE ${insertCondition}`,
    );
    this.#delete = database.prepare(`DELETE FROM ${name} WHERE id = ?`);
    this.continueBackfill();
  }

  get isComplete(): boolean {
    return this.#backfillFrom === null;
  }

  add(id: bigint): void {
    this.#added.push(id);
  }

  /** Inserts the added ids with one statement. Call this at the end of each slice. */
  writeAdded(): void {
    if (this.#added.length > 0) this.#insert.run(`[${this.#added.join()}]`);
    this.#added = [];
  }

  /** Returns false if the task is known not to have belonged in the table. */
  remove(id: bigint): boolean {
    return this.#delete.run(id).changes > 0 || this.#backfillFrom !== null;
  }

  /** Performs one bounded step. Does nothing during a flush. */
  continueBackfill(): void {
    const database = this.#database;
    if (this.#backfillFrom === null || database.inTransaction) return;
    const { ids, next } = this.#scanFrom(this.#backfillFrom);
    database.transaction(() => {
      for (const id of ids) this.add(id);
      this.writeAdded();
      if (next !== null) return;
      database
        .prepare(`INSERT INTO meta (name, value) SELECT ?, value FROM meta WHERE name = 'applied_index'`)
        .run(this.#table.marker);
    })();
    this.#backfillFrom = next;
  }

  /** A corrupt definition is listed, and is reported when it is read. */
  #scanFrom(from: bigint): { readonly ids: readonly bigint[]; readonly next: bigint | null } {
    const definitions = this.#database
      .prepare<[bigint], readonly [id: bigint, length: bigint, belongs: bigint]>(
        `SELECT id, octet_length(definition), iif(json_valid(definition), ${this.#table.condition}, 1)
         FROM definitions WHERE id <= ? ORDER BY id DESC`,
      )
      .raw()
      .safeIntegers();
    const ids: bigint[] = [];
    let rows = 0;
    let chars = 0;
    for (const [id, length, belongs] of definitions.iterate(from)) {
      if (rows >= INDEX_BACKFILL_STEP_ROWS || chars >= INDEX_BACKFILL_STEP_CHARS) return { ids, next: id };
      if (belongs === 1n) ids.push(id);
      rows += 1;
      chars += Number(length);
    }
    return { ids, next: null };
  }
}
