import type Database from 'better-sqlite3';
import { countBodyChars, SUMMARIZED_BODY_CHARS_MIN, summarize } from '../../../tasks/task-summary.ts';
import { hashRow } from '../rows/entity-hash.ts';
import type { TaskDefinitionRow } from '../rows/rows.ts';
import { DefinitionIndex, isMarkedComplete } from './backfill.ts';
import { createRowPresence, type RowPresence } from './derived-tables.ts';

/**
 * The table `task_summaries` has a copy of each row of `definitions` with a long body, without that body, because
 * SQLite reads a whole value to extract one member. It is not part of the state or its hash. A reader uses the
 * definition if it has no summary, so results are also correct while the table is being backfilled.
 */
export const TASK_SUMMARIES_MARKER = 'task_summaries_index';

/** A salvage takes any row that ends with a hash and a text for an entity, so the summary comes first. */
export const TASK_SUMMARIES_SCHEMA = `CREATE TABLE task_summaries (
  id INTEGER PRIMARY KEY, summary TEXT NOT NULL, body_chars INTEGER NOT NULL, hash INTEGER NOT NULL
) STRICT`;

/** A stored file may still have `definition_summaries`, whose rows have no checksum. */
const RESET_SQL = `DROP TABLE IF EXISTS definition_summaries;
  DELETE FROM meta WHERE name = 'definition_summaries_index';
  DROP TABLE IF EXISTS task_summaries; ${TASK_SUMMARIES_SCHEMA}`;

/** The hash of a summary includes that of its definition, so it also reveals the summary of an earlier definition. */
export const formatSummaryKey = (taskId: string, definitionHash: bigint): string => `${taskId}/${definitionHash}`;

/** Ignores a table that is missing or outdated, because it is rebuilt when the file is opened for writing. */
export function hasWrongSummary(database: Database.Database): boolean {
  if (!isMarkedComplete(database, TASK_SUMMARIES_MARKER)) return false;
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
export class TaskSummaryTable extends DefinitionIndex {
  readonly #rows: RowPresence;
  readonly #insert: Database.Statement<[bigint, string, number, bigint]>;
  readonly #delete: Database.Statement<[bigint]>;

  constructor(database: Database.Database) {
    super(database, TASK_SUMMARIES_MARKER, `octet_length(definition) >= ${SUMMARIZED_BODY_CHARS_MIN}`, RESET_SQL);
    this.#rows = createRowPresence(database, 'task_summaries');
    this.#insert = database.prepare('INSERT INTO task_summaries VALUES (?, ?, ?, ?)');
    this.#delete = database.prepare('DELETE FROM task_summaries WHERE id = ?');
    this.continueBackfill();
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

  protected addStoredTasks(ids: readonly bigint[], database: Database.Database): void {
    const select = database
      .prepare<[bigint], readonly [definition: string, hash: bigint]>(
        'SELECT definition, hash FROM definitions WHERE id = ?',
      )
      .raw()
      .safeIntegers();
    for (const id of ids) {
      const [definition = '', hash] = select.get(id) ?? [];
      // A corrupt definition gets no summary, and is reported when it is read.
      if (hashRow('definition', String(id), definition) === hash) this.put(id, definition, hash);
    }
  }
}
