import { closeSync, fdatasyncSync, openSync } from 'node:fs';
import type Database from 'better-sqlite3';
import { INSERT_ENTRY_SQL } from './log-rows.ts';

/**
 * The maximum amount of data that one compaction batch deletes. A row can be 256 KiB, and SQLite reads and frees its
 * pages one by one at 3 to 6 ms per MiB. Batches run back to back, and a callback needs several event loop iterations
 * between them.
 */
export const COMPACT_BATCH_BYTES = 512 * 1_024;

type LogChange = (statements: ReturnType<typeof prepareWrites>) => void;

/** The only way to change an open log: its writing statements are available only within a commit. */
export interface LogWriter {
  /** Runs one transaction, and returns when it is on disk (I1). */
  commit(change: LogChange): void;
  close(): void;
}

/**
 * SQLite flushes a commit with fsync, which also journals the WAL's modification time. On Linux, the writer replaces
 * that one call with fdatasync (decision 0019). SQLite locks no WAL, so closing this descriptor releases no lock.
 */
export function openLogWriter(database: Database.Database, walPath: string): LogWriter {
  const statements = prepareWrites(database);
  const transaction = database.transaction((change: LogChange) => change(statements));
  const wal = process.platform === 'linux' ? openSync(walPath, 'r+') : null;
  if (wal !== null) database.pragma('synchronous = NORMAL');
  return {
    commit(change) {
      transaction.immediate(change);
      if (wal !== null) fdatasyncSync(wal);
    },
    close() {
      if (wal !== null) closeSync(wal);
    },
  };
}

function prepareWrites(database: Database.Database) {
  const sizes = database
    // SQLite reads this size from the row header, without loading the text.
    .prepare<[number], [index: number, bytes: number]>(
      'SELECT idx, octet_length(data) FROM entries WHERE idx <= ? ORDER BY idx',
    )
    .raw();
  const deleteThrough = database.prepare<[number]>('DELETE FROM entries WHERE idx <= ?');
  return {
    insert: database.prepare(INSERT_ENTRY_SQL),
    deleteAfter: database.prepare<[number]>('DELETE FROM entries WHERE idx > ?'),
    /** Deletes the oldest entries up to `throughIndex`: at most `COMPACT_BATCH_BYTES` of data, but always one entry. */
    deleteOldest(throughIndex: number): void {
      let last = 0;
      let remainingBytes = COMPACT_BATCH_BYTES;
      for (const [index, bytes] of sizes.iterate(throughIndex)) {
        remainingBytes -= bytes;
        if (last > 0 && remainingBytes < 0) break;
        last = index;
      }
      deleteThrough.run(last);
    },
    setMeta: database.prepare<[string, string]>('UPDATE meta SET value = ? WHERE name = ?'),
    addMeta: database.prepare<[string, string]>('INSERT OR REPLACE INTO meta (value, name) VALUES (?, ?)'),
    deleteMeta: database.prepare<[string]>('DELETE FROM meta WHERE name = ?'),
  };
}
