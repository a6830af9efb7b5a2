import type Database from 'better-sqlite3';
import { INDEX_BACKFILL_STEP_CHARS, INDEX_BACKFILL_STEP_ROWS } from '../projection-limits.ts';

/**
 * A marker is a row of `meta` that holds the applied index for which a table is complete. It is absent during a
 * backfill, and outdated in a file that was written without maintaining the table.
 */
export const isMarkedComplete = (database: Database.Database, marker: string): boolean =>
  database
    .prepare(`SELECT 1 FROM meta WHERE name = ? AND value = (SELECT value FROM meta WHERE name = 'applied_index')`)
    .get(marker) !== undefined;

export function markComplete(database: Database.Database, marker: string): void {
  database.prepare(`INSERT INTO meta (name, value) SELECT ?, value FROM meta WHERE name = 'applied_index'`).run(marker);
}

/** A table that is derived from `definitions`, and is backfilled in steps unless it is marked as complete. */
export abstract class DefinitionIndex {
  readonly #database: Database.Database;
  readonly #marker: string;
  readonly #condition: string;
  /** The backfill goes down from the highest id, so that it never has to catch up with new tasks. */
  #backfillFrom: bigint | null = null;

  /** `condition` selects the rows of `definitions` to backfill, and `resetSql` replaces the table with an empty one. */
  constructor(database: Database.Database, marker: string, condition: string, resetSql: string) {
    this.#database = database;
    this.#marker = marker;
    this.#condition = condition;
    if (isMarkedComplete(database, marker)) return;
    database.transaction(() => {
      database.prepare('DELETE FROM meta WHERE name = ?').run(marker);
      database.exec(resetSql);
    })();
    this.#backfillFrom = 2n ** 63n - 1n;
  }

  get isComplete(): boolean {
    return this.#backfillFrom === null;
  }

  /** Performs one bounded step. Does nothing during a flush. */
  continueBackfill(): void {
    const database = this.#database;
    if (this.#backfillFrom === null || database.inTransaction) return;
    const { ids, next } = this.#scanFrom(this.#backfillFrom);
    database.transaction(() => {
      this.addStoredTasks(ids, database);
      if (next === null) markComplete(database, this.#marker);
    })();
    this.#backfillFrom = next;
  }

  protected abstract addStoredTasks(ids: readonly bigint[], database: Database.Database): void;

  /** `octet_length` does not read the value (https://www.sqlite.org/lang_corefunc.html#octet_length). */
  #scanFrom(from: bigint): { readonly ids: readonly bigint[]; readonly next: bigint | null } {
    const definitions = this.#database
      .prepare<[bigint], readonly [id: bigint, length: bigint, belongs: bigint]>(
        `SELECT id, octet_length(definition), ${this.#condition} FROM definitions WHERE id <= ? ORDER BY id DESC`,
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
