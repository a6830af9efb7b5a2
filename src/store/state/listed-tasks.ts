import type Database from 'better-sqlite3';
import { INDEX_BACKFILL_STEP_CHARS, INDEX_BACKFILL_STEP_ROWS } from './projection-limits.ts';
import { IS_ONE_TIME_JOB_SQL } from './task-target.ts';

/**
 * The table `listed_tasks` has the ids of all tasks except one-time jobs, so that a list finds a few schedules among
 * millions of jobs, and an enqueue writes nothing. It is not a partial index, whose creation would block the start.
 *
 * This row of `meta` holds the applied index for which the table is complete. It is absent during a backfill, and
 * outdated after an older xcron has written to the file. Until it is complete, the dashboard's list of tasks is slow
 * if many jobs are stored.
 */
export const LISTED_TASKS_MARKER = 'listed_tasks_index';

export const isListedTaskIndexComplete = (database: Database.Database): boolean =>
  database
    .prepare(`SELECT 1 FROM meta WHERE name = ? AND value = (SELECT value FROM meta WHERE name = 'applied_index')`)
    .get(LISTED_TASKS_MARKER) !== undefined;

/** Maintains and backfills `listed_tasks`. */
export class ListedTaskIndex {
  readonly #database: Database.Database;
  #added: bigint[] = [];
  readonly #insert: Database.Statement<[string]>;
  readonly #delete: Database.Statement<[bigint]>;
  /** The backfill goes down from the highest id, so that it never has to catch up with new tasks. */
  #backfillFrom: bigint | null = null;

  constructor(database: Database.Database) {
    this.#database = database;
    if (!isListedTaskIndexComplete(database)) {
      database.transaction(() => {
        database.prepare('DELETE FROM meta WHERE name = ?').run(LISTED_TASKS_MARKER);
        database.exec('DROP TABLE IF EXISTS listed_tasks; CREATE TABLE listed_tasks (id INTEGER PRIMARY KEY) STRICT');
      })();
      this.#backfillFrom = 2n ** 63n - 1n;
    }
    this.#insert = database.prepare('INSERT OR IGNORE INTO listed_tasks (id) SELECT value FROM json_each(?)');
    this.#delete = database.prepare('DELETE FROM listed_tasks WHERE id = ?');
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

  remove(id: bigint): void {
    this.#delete.run(id);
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
        .run(LISTED_TASKS_MARKER);
    })();
    this.#backfillFrom = next;
  }

  /** A corrupt definition is listed, and is reported when it is read. */
  #scanFrom(from: bigint): { readonly ids: readonly bigint[]; readonly next: bigint | null } {
    const definitions = this.#database
      .prepare<[bigint], readonly [id: bigint, length: bigint, isOneTimeJob: bigint]>(
        `SELECT id, octet_length(definition), iif(json_valid(definition), ${IS_ONE_TIME_JOB_SQL}, 0)
         FROM definitions WHERE id <= ? ORDER BY id DESC`,
      )
      .raw()
      .safeIntegers();
    const ids: bigint[] = [];
    let rows = 0;
    let chars = 0;
    for (const [id, length, isOneTimeJob] of definitions.iterate(from)) {
      if (rows >= INDEX_BACKFILL_STEP_ROWS || chars >= INDEX_BACKFILL_STEP_CHARS) return { ids, next: id };
      if (isOneTimeJob === 0n) ids.push(id);
      rows += 1;
      chars += Number(length);
    }
    return { ids, next: null };
  }
}
