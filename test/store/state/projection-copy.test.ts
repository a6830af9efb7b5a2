import assert from 'node:assert/strict';
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import Database from 'better-sqlite3';
import { createStateCopier } from '../../../src/store/state/projection-copy.ts';
import { openStateFile } from '../../../src/store/state/projection-file.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { removeDirectory, temporaryDirectory } from '../projection-directory.ts';

const MIB = 2 ** 20;

test('a writer that is faster than the copy waits for it, so the WAL stays below the size of the state', async (t) => {
  const directory = temporaryDirectory();
  const { state } = groupPaths(directory);
  const database = openStateFile(state);
  const copier = createStateCopier(database, state);
  t.after(() => {
    database.close();
    copier.close();
    removeDirectory(directory);
  });
  database.exec('CREATE TABLE filler (id INTEGER PRIMARY KEY, version INTEGER, data BLOB)');
  const put = database.prepare(`REPLACE INTO filler VALUES (?, ?, randomblob(${2 * MIB}))`);
  for (let id = 0; id < 12; id += 1) put.run(id, 0);

  const copy = join(directory, 'copy.db');
  let isCopied = false;
  const copied = copier.copyTo(copy, false).finally(() => {
    isCopied = true;
  });
  let commits = 0;
  let walBytesMax = 0;
  // Without backpressure, this loop would not let the copy advance.
  for (; !isCopied && commits < 30; commits += 1) {
    await copier.waitIfBehind();
    put.run(0, 1);
    walBytesMax = Math.max(walBytesMax, statSync(`${state}-wal`).size);
  }
  await copied;
  assert.ok(commits > 3 && walBytesMax < statSync(state).size, `${commits} commits, ${walBytesMax} bytes`);
  const snapshot = new Database(copy, { readonly: true });
  assert.deepEqual(snapshot.prepare('SELECT count(*), max(version) FROM filler').raw().get(), [12, 0]);
  snapshot.close();
});
