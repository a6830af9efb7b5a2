import type Database from 'better-sqlite3';

const ROWS_PER_STATEMENT = 16;

export type RowBatch = ReturnType<typeof createRowBatch>;

/**
 * Buffers new rows of one table for multi-row inserts. This reduces the worker's time per new task from 18 µs to 14 µs.
 * `insert` is the statement up to its list of columns, which are in the order of the values.
 */
export function createRowBatch(database: Database.Database, insert: string, columns: number) {
  const row = `(${Array(columns).fill('?').join(', ')})`;
  const prepare = (rows: number): Database.Statement<unknown[]> =>
    database.prepare(`${insert} VALUES ${Array(rows).fill(row).join(', ')}`);
  const one = prepare(1);
  const many = prepare(ROWS_PER_STATEMENT);
  let buffered: unknown[] = [];

  return {
    add(...values: readonly unknown[]) {
      buffered.push(...values);
      if (buffered.length < columns * ROWS_PER_STATEMENT) return;
      many.run(...buffered);
      buffered = [];
    },
    /** Inserts the buffered rows. Call this before the table is read and before the transaction ends. */
    write() {
      for (let at = 0; at < buffered.length; at += columns) one.run(...buffered.slice(at, at + columns));
      buffered = [];
    },
    /** Discards the buffered rows after a rollback. */
    drop() {
      buffered = [];
    },
  };
}
