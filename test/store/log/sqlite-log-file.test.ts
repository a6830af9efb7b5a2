import assert from 'node:assert/strict';
import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import Database from 'better-sqlite3';
import { createLogFile, openLogFile } from '../../../src/store/log/sqlite-log-file.ts';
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

test('a log that cannot be filled leaves no file, which would keep a full disk full', (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const description = { instance: 'a', hardState: { term: 0, votedFor: null }, base: { index: 0, term: 0 } };
  const fill = () => {
    throw new Error('disk full');
  };
  assert.throws(() => createLogFile(join(directory, 'log.db'), description, fill), /disk full/);
  assert.deepEqual(readdirSync(directory), []);
});
