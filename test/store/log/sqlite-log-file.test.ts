import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import Database from 'better-sqlite3';
import { openLogFile } from '../../../src/store/log/sqlite-log-file.ts';
import { removeDirectory, temporaryDirectory } from '../log-directory.ts';

const MIB = 2 ** 20;

/** The WAL is not preallocated, so its size shows what SQLite has written. */
function openFile(t: TestContext) {
  const directory = temporaryDirectory();
  const path = join(directory, 'log.db');
  const wal = `${path}-wal`;
  new Database(path).exec('CREATE TABLE blobs (value BLOB)').close();
  const database = openLogFile(path, wal, 0);
  t.after(() => {
    database.close();
    removeDirectory(directory);
  });
  return { database, wal };
}

test('the page cache of the log is limited to 1 MiB', (t) => {
  // A negative size is in KiB.
  assert.equal(openFile(t).database.pragma('cache_size', { simple: true }), -1024);
});

test('a transaction that exceeds the page cache reaches the WAL before its commit only beyond 16 MB', (t) => {
  const { database, wal } = openFile(t);
  const insert = database.prepare('INSERT INTO blobs VALUES (zeroblob(?))');
  database.exec('BEGIN');
  insert.run(14 * MIB);
  assert.equal(statSync(wal).size, 0);
  insert.run(4 * MIB);
  assert.ok(statSync(wal).size > 0);
});
