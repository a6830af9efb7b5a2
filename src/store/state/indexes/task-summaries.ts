import type Database from 'better-sqlite3';
import { countBodyChars, SUMMARIZED_BODY_CHARS_MIN, summarize } from '../../../tasks/task-summary.ts';
import { INDEX_BACKFILL_STEP_CHARS, INDEX_BACKFILL_STEP_ROWS } from '../projection-limits.ts';
import { hashRow } from '../rows/entity-hash.ts';
import type { TaskDefinitionRow } from '../rows/rows.ts';
import { createRowPresence, type RowPresence } from './derived-tables.ts';

/**
 * The table `task_summaries` has a copy of each row of `definitions` with a long body, without that body, because
 * SQLite reads a whole value to extract one member. It is not part of the state or its hash. A reader uses the
 * definition if it has no summary, so results are also correct while the table is being backfilled.
 *
 * This row of `meta` holds the applied index for which the table is complete. It is absent during a backfill, and
 * outdated after an older xcron has written to the file.
 */
export const TASK_SUMMARIES_MARKER = 'task_summaries_index';

/** A salvage takes any row that ends with a hash and a text for an entity, so the summary comes first. */
export const TASK_SUMMARIES_SCHEMA = `CREATE TABLE task_summaries (
  id INTEGER PRIMARY KEY, summary TEXT NOT NULL, body_chars INTEGER NOT NULL, hash INTEGER NOT NULL
) STRICT`;

/** The summaries of 0.4.0-early, which have no checksum. That version rebuilds them if it opens the file again. */
const DROP_UNVERIFIED_SUMMARIES = `DROP TABLE IF EXISTS definition_summaries;
  DELETE FROM meta WHERE name = 'definition_summaries_index'`;

const areTaskSummariesComplete = (database: Database.Database): boolean =>
  database
    .prepare(`SELECT 1 FROM meta WHERE name = ? AND value = (SELECT value FROM meta WHERE name = 'applied_index')`)
    .get(TASK_SUMMARIES_MARKER) !== undefined;

/** The hash of a summary includes that of its definition, so it also reveals the summary of an earlier definition. */
export const formatSummaryKey = (taskId: string, definitionHash: bigint): string => `${taskId}/${definitionHash}`;

/** Ignores a table that is missing or outdated, because it is rebuilt when the file is opened for writing. */
export function hasWrongSummary(database: Database.Database): boolean {
  if (!areTaskSummariesComplete(database)) return false;
  const rows = database
    .prepare<[], readonly [id: bigint, summary: string, hash: bigint, definitionHash: bigint | null]>(
      'SELECT id, summary, task_summaries.hash, definitions.hash FROM task_summaries LEFT JOIN definitions USING (id)',
    )
    .raw()
    .safeIntegers();
  for (const [id, summary, hash, definitionHash] of rows.iterate()) {
    if (definitionHash === null) return true;
    if (hashRow('summary', formatSummaryKey(String(id), definitionHash), summary) !== hash) return true;
  }
  return false;
}

/** Maintains and backfills `task_summaries`. */
export class TaskSummaryTable {
  readonly #database: Database.Database;
  readonly #rows: RowPresence;
  readonly #insert: Database.Statement<[bigint, string, number, bigint]>;
  readonly #delete: Database.Statement<[bigint]>;
  /** The backfill goes down from the highest id, so that it never has to catch up with new tasks. */
  #backfillFrom: bigint | null = null;

  constructor(database: Database.Database) {
    this.#database = database;
    if (!areTaskSummariesComplete(database)) {
      database.transaction(() => {
        database.prepare('DELETE FROM meta WHERE name = ?').run(TASK_SUMMARIES_MARKER);
        database.exec(`${DROP_UNVERIFIED_SUMMARIES}; DROP TABLE IF EXISTS task_summaries; ${TASK_SUMMARIES_SCHEMA}`);
      })();
      this.#backfillFrom = 2n ** 63n - 1n;
    }
    this.#rows = createRowPresence(database, 'task_summaries');
    this.#insert = database.prepare('INSERT INTO task_summaries VALUES (?, ?, ?, ?)');
    this.#delete = database.prepare('DELETE FROM task_summaries WHERE id = ?');
    this.continueBackfill();
  }

  get isComplete(): boolean {
    return this.#backfillFrom === null;
  }

  /** Updates the summary of a task for its new row in `definitions`. */
  put(id: bigint, definitionRow: string, definitionHash: bigint): void {
    this.remove(id);
    if (definitionRow.length < SUMMARIZED_BODY_CHARS_MIN) return;
    const whole = JSON.parse(definitionRow) as TaskDefinitionRow;
    const summarized = summarize(whole);
    if (summarized === whole) return;
    const summary = JSON.stringify(summarized);
    const hash = hashRow('summary', formatSummaryKey(String(id), definitionHash), summary);
    this.#rows.onAdded(this.#insert.run(id, summary, countBodyChars(whole), hash));
  }

  remove(id: bigint): void {
    if (this.#rows.mayExist) this.#rows.onRemoved(this.#delete.run(id));
  }

  /** Performs one bounded step. Does nothing during a flush. */
  continueBackfill(): void {
    const database = this.#database;
    if (this.#backfillFrom === null || database.inTransaction) return;
    const { ids, next } = this.#findLongDefinitions(this.#backfillFrom);
    const select = database
      .prepare<[bigint], readonly [definition: string, hash: bigint]>(
        'SELECT definition, hash FROM definitions WHERE id = ?',
      )
      .raw()
      .safeIntegers();
    database.transaction(() => {
      for (const id of ids) {
        const [definition = '', hash] = select.get(id) ?? [];
        // A corrupt definition gets no summary, and is reported when it is read.
        if (hashRow('definition', String(id), definition) === hash) this.put(id, definition, hash);
      }
      if (next !== null) return;
      database
        .prepare(`INSERT INTO meta (name, value) SELECT ?, value FROM meta WHERE name = 'applied_index'`)
        .run(TASK_SUMMARIES_MARKER);
    })();
    this.#backfillFrom = next;
  }

  /** `octet_length` does not read the value (https://www.sqlite.org/lang_corefunc.html#octet_length). */
  #findLongDefinitions(from: bigint): { readonly ids: readonly bigint[]; readonly next: bigint | null } {
    const lengths = this.#database
      .prepare<[bigint], readonly [id: bigint, length: bigint]>(
        'SELECT id, octet_length(definition) FROM definitions WHERE id <= ? ORDER BY id DESC',
      )
      .raw()
      .safeIntegers();
    const ids: bigint[] = [];
    let rows = 0;
    let chars = 0;
    for (const [id, length] of lengths.iterate(from)) {
      if (rows >= INDEX_BACKFILL_STEP_ROWS || chars >= INDEX_BACKFILL_STEP_CHARS) return { ids, next: id };
      if (length >= SUMMARIZED_BODY_CHARS_MIN) ids.push(id);
      rows += 1;
      chars += Number(length);
    }
    return { ids, next: null };
  }
}
