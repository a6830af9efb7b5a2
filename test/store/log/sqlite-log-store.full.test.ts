import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import Database from 'better-sqlite3';
import { toChecksummedJson } from '../../../src/store/checksummed-json.ts';
import { LOG_FORMAT_VERSION } from '../../../src/store/log/log-rows.ts';
import { type LogStore, StorageRefused } from '../../../src/store/log/log-store.ts';
import { COMPACT_BATCH_BYTES } from '../../../src/store/log/log-writer.ts';
import { assertDurable, WAL_PREALLOCATED_BYTES } from '../../../src/store/log/sqlite-log-file.ts';
import { READ_ENTRIES_MAX, WAL_CHECKPOINT_THRESHOLD_FRAMES } from '../../../src/store/log/sqlite-log-store.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { logEntries, logEntry, logStoreContract } from '../../contract/log-store.ts';
import { openLog, removeDirectory, temporaryDirectory } from '../log-directory.ts';

/**
 * Large enough for the contract tests' normal writes, but not for the write that must fail. SQLite then returns
 * SQLITE_FULL, as on a full disk.
 */
const LOG_BYTES_MAX = 512 * 1024;

logStoreContract('SQLite', () => {
  const path = temporaryDirectory();
  return {
    open(): LogStore {
      const opened = openLog(path, { logBytesMax: LOG_BYTES_MAX });
      // The contract tests only have the store, so closing it must also close its directory.
      const closeStore = opened.store.close.bind(opened.store);
      return Object.defineProperty(opened.store, 'close', {
        value: () => {
          closeStore();
          opened.closeDirectory();
        },
      });
    },
    failNextWrite: () => undefined,
    remove: () => removeDirectory(path),
  };
});

describe('SQLite log store', () => {
  let path: string;
  beforeEach(() => {
    path = temporaryDirectory();
  });
  afterEach(() => removeDirectory(path));

  test('commits overwrite the preallocated WAL, and checkpoints keep it from growing', () => {
    const checkpoints: number[] = [];
    const { store, close } = openLog(path, {
      observe: (operation, durationMs) => {
        if (operation === 'checkpoint') checkpoints.push(durationMs);
      },
    });
    const walBytes = (): number => statSync(groupPaths(path).wal).size;
    assert.equal(walBytes(), WAL_PREALLOCATED_BYTES);
    const pages = 100;
    const persist = (): void =>
      store.persist({ entries: logEntries(store.lastIndex + 1, store.lastIndex + pages, 1, 'x'.repeat(4000)) });
    while (!store.checkpointDue) persist();
    assert.equal(checkpoints.length, 0);
    store.maintain();
    assert.equal(checkpoints.length, 1);
    assert.equal(store.checkpointDue, false);
    store.maintain();
    assert.equal(checkpoints.length, 1, 'not again at once');
    const startIndex = store.lastIndex;
    while (checkpoints.length === 1) {
      assert.ok(
        store.lastIndex - startIndex < 2 * WAL_CHECKPOINT_THRESHOLD_FRAMES,
        'persist forces a checkpoint without maintain',
      );
      persist();
    }
    assert.equal(walBytes(), WAL_PREALLOCATED_BYTES);
    close();
  });

  test('a log read returns at most READ_ENTRIES_MAX entries (I10)', () => {
    const { store, close } = openLog(path);
    store.persist({ entries: logEntries(1, READ_ENTRIES_MAX + 10, 1, '') });
    assert.equal(store.read(1, Number.MAX_SAFE_INTEGER).length, READ_ENTRIES_MAX);
    assert.equal(store.read(READ_ENTRIES_MAX + 1, Number.MAX_SAFE_INTEGER).length, 10);
    close();
  });

  test('a compaction batch is limited in bytes but deletes at least one entry (I10)', () => {
    const { store, close } = openLog(path);
    const sizes = [COMPACT_BATCH_BYTES / 2, COMPACT_BATCH_BYTES / 2, 1, 2 * COMPACT_BATCH_BYTES, 1];
    store.persist({ entries: sizes.map((size, at) => logEntry(at + 1, 0, 'x'.repeat(size))) });
    const calls = ['the first two', 'what would be too much with the next', 'that one'];
    const hasMore = calls.map(() => store.compact(4, { members: [] }, sizes.length));
    assert.deepEqual(hasMore, [true, true, false], calls.join(', '));
    close();
  });

  test('assertDurable rejects a SQLite connection that would not fsync, even if an earlier pragma call reported success', () => {
    const database = new Database(join(path, 'other.db'));
    database.pragma('journal_mode = WAL');
    assert.equal(database.pragma('synchronous', { simple: true }), 2, 'what it prints before the file is read');
    assert.throws(
      () => assertDurable(database),
      (error: unknown) => error instanceof StorageRefused && error.code === 'not_durable',
    );
    database.pragma('synchronous = FULL');
    assertDurable(database);
    database.close();
  });

  test('entries before verifyFrom are verified on read instead of when the log is opened', () => {
    createLogWith(path, 100);
    const log = new Database(groupPaths(path).log);
    log.prepare("UPDATE entries SET data = 'other' WHERE idx = 40").run();
    log.close();
    const isCorruption = (error: unknown): boolean =>
      error instanceof StorageRefused && error.code === 'damaged' && error.message.includes('entry 40');
    assert.throws(() => openLog(path, { verifyFrom: 30 }), isCorruption);
    const { store, close } = openLog(path, { verifyFrom: 50 });
    assert.equal(store.read(41, Number.MAX_SAFE_INTEGER).length, 60);
    assert.throws(() => store.read(39, Number.MAX_SAFE_INTEGER), isCorruption);
    assert.throws(() => store.termAt(40), isCorruption);
    assert.throws(() => store.lastOfKind('events', 40), isCorruption);
    close();
  });

  test('a log with a newer format is rejected with a format error', () => {
    createLogWith(path, 3);
    const log = new Database(groupPaths(path).log);
    log
      .prepare("UPDATE meta SET value = ? WHERE name = 'log'")
      .run(toChecksummedJson({ format: LOG_FORMAT_VERSION + 1, instance: 'any' }));
    log.close();
    assert.throws(
      () => openLog(path),
      (error: unknown) =>
        error instanceof StorageRefused &&
        error.code === 'format' &&
        error.message.includes(`format ${LOG_FORMAT_VERSION + 1}`),
    );
  });
});

function createLogWith(path: string, count: number): void {
  const { store, close } = openLog(path);
  store.persist({ entries: logEntries(1, count) });
  close();
}
