import type Database from 'better-sqlite3';
import { FLUSH_SLICE_CHARS_MAX, INDEX_BACKFILL_STEP_ROWS } from '../projection-limits.ts';

/**
 * The layout of large runs. A row of `executions` above 1,002 bytes would take a whole overflow page, which every search
 * that passes the row reads (https://www.sqlite.org/fileformat2.html#cell_payload_overflow_pages). The row therefore
 * keeps only the head of a large document, and the rest is stored in parts of equal size, which fill their pages and
 * are updated in place. The hash covers the whole document, so the state hash does not depend on the layout (I4).
 *
 * After an upgrade, each node moves older runs of at least HEAD_BYTES_MIN + PART_BYTES to this layout. Defragmenting
 * completes the move.
 *
 * `hash` is that of the run. With it, a salvage distinguishes current parts from leftovers in free pages.
 */
export const EXECUTION_PARTS_TABLE = `execution_parts (
  task_id INTEGER NOT NULL, run INTEGER NOT NULL, part INTEGER NOT NULL, hash INTEGER NOT NULL, text TEXT NOT NULL,
  UNIQUE (task_id, run, part)
) STRICT`;

/** The format of state.db from which runs may be split. */
export const SPLIT_RUNS_FORMAT = 2;
/** The head always includes the due time, for `SCHEDULED_AT_SQL`. */
const HEAD_BYTES_MIN = 128;
/** Six parts fill a page. */
const PART_BYTES = 640;
/** A longer document has a single part, because it wastes at most half a page. */
const MULTIPART_BYTES_MAX = 8 * 1_024;
/** This row of `meta` exists once all large runs are split. */
const CONVERTED_MARKER = 'execution_parts_complete';

/** A head ends with a line break, which `JSON.stringify` never writes. */
export const isDocumentHead = (column: string): boolean => column.endsWith('\n');
export const joinDocument = (head: string, parts: readonly string[]): string => head.slice(0, -1) + parts.join('');
export const IS_SPLIT_SQL = `(substr(document, -1) = char(10))`;

/**
 * The whole document of a row in `executions`. Queries must use it instead of the column `document`. The table's only
 * index returns the parts in order, whereas an `ORDER BY` would build a temporary B-tree for each run.
 */
export const DOCUMENT_SQL = `iif(${IS_SPLIT_SQL}, concat(rtrim(document, char(10)), (
  SELECT group_concat(text, '') FROM execution_parts AS parts
  WHERE parts.task_id = executions.task_id AND parts.run = executions.run AND parts.hash = executions.hash
)), document)`;

/** Returns the head and the parts of a document. A small document has no parts. */
function splitDocument(document: string): readonly [head: string, ...parts: string[]] {
  if (Buffer.byteLength(document) < HEAD_BYTES_MIN + PART_BYTES) return [document];
  const bytes = Buffer.from(document);
  const partBytes = bytes.length > MULTIPART_BYTES_MAX ? bytes.length - HEAD_BYTES_MIN : PART_BYTES;
  const parts: string[] = [];
  let end = bytes.length;
  for (let cut = end - partBytes; cut >= HEAD_BYTES_MIN; cut -= partBytes) {
    let start = cut;
    // Skips the continuation bytes of a UTF-8 character.
    while ((bytes.readUInt8(start) & 0xc0) === 0x80) start += 1;
    parts.unshift(bytes.toString('utf8', start, end));
    end = start;
  }
  return [`${bytes.toString('utf8', 0, end)}\n`, ...parts];
}

/** Maintains `execution_parts`, and splits the large runs that were stored before the file had `SPLIT_RUNS_FORMAT`. */
export class ExecutionParts {
  readonly #database: Database.Database;
  readonly #put: Database.Statement<[id: bigint, run: number, part: number, hash: bigint, text: string]>;
  readonly #removeFrom: Database.Statement<[id: bigint, run: number, part: number]>;
  #isEnabled = false;
  #conversion: Generator<void> | null = null;

  constructor(database: Database.Database) {
    this.#database = database;
    this.#put = database.prepare(
      'INSERT INTO execution_parts VALUES (?, ?, ?, ?, ?) ON CONFLICT DO UPDATE SET hash = excluded.hash, text = excluded.text',
    );
    this.#removeFrom = database.prepare('DELETE FROM execution_parts WHERE task_id = ? AND run = ? AND part >= ?');
    this.enableIfSupported();
  }

  /** Starts splitting runs if the file has the format for it. */
  enableIfSupported(): void {
    if (this.#isEnabled || Number(this.#database.pragma('user_version', { simple: true })) < SPLIT_RUNS_FORMAT) return;
    this.#isEnabled = true;
    const marker = this.#database.prepare('SELECT 1 FROM meta WHERE name = ?').get(CONVERTED_MARKER);
    if (marker === undefined) this.#conversion = this.#convertInSteps();
  }

  /** Stores the parts of a run, and returns the value of its column `document`. */
  put(id: bigint, run: number, hash: bigint, document: string, mayHaveParts: boolean): string {
    if (!this.#isEnabled) return document;
    const [head, ...parts] = splitDocument(document);
    for (const [part, text] of parts.entries()) this.#put.run(id, run, part, hash, text);
    if (mayHaveParts) this.#removeFrom.run(id, run, parts.length);
    return head;
  }

  remove(id: bigint, run: number): void {
    this.#removeFrom.run(id, run, 0);
  }

  get isComplete(): boolean {
    return this.#conversion === null;
  }

  /** Performs one bounded step of the conversion, in its own transaction. Does nothing during a flush. */
  continueBackfill(): void {
    if (this.#database.inTransaction) return;
    if (this.#database.transaction(() => this.#conversion?.next().done)() === true) this.#conversion = null;
  }

  *#convertInSteps(): Generator<void> {
    type Row = readonly [id: bigint, run: bigint, hash: bigint, largeDocument: string | null];
    const select = this.#database
      .prepare<[bigint, bigint], Row>(
        `SELECT task_id, run, hash,
           iif(octet_length(document) >= ${HEAD_BYTES_MIN + PART_BYTES} AND NOT ${IS_SPLIT_SQL}, document, NULL)
         FROM executions WHERE (task_id, run) > (?, ?) ORDER BY task_id, run LIMIT ${INDEX_BACKFILL_STEP_ROWS}`,
      )
      .raw()
      .safeIntegers();
    const update = this.#database.prepare('UPDATE executions SET document = ? WHERE task_id = ? AND run = ?');
    for (let after: readonly [bigint, bigint, ...unknown[]] = [0n, 0n]; ;) {
      const rows: Row[] = [];
      let characters = 0;
      for (const row of select.iterate(after[0], after[1])) {
        rows.push(row);
        after = row;
        characters += row[3]?.length ?? 0;
        if (characters >= FLUSH_SLICE_CHARS_MAX) break;
      }
      for (const [id, run, hash, document] of rows)
        if (document !== null) update.run(this.put(id, Number(run), hash, document, false), id, run);
      if (rows.length < INDEX_BACKFILL_STEP_ROWS && characters < FLUSH_SLICE_CHARS_MAX) break;
      yield;
    }
    this.#database.prepare(`INSERT INTO meta (name, value) VALUES (?, 'true')`).run(CONVERTED_MARKER);
  }
}
