import assert from 'node:assert/strict';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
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

/** A state of 12 MiB. Given a list, the disk reports its values in turn, and then repeats the last. */
function openFilledState(t: TestContext, freeMib: number[] | ((copy: string) => number), totalBytes = 1e9) {
  const directory = temporaryDirectory();
  const { state } = groupPaths(directory);
  const database = openStateFile(state);
  const readFreeMib = Array.isArray(freeMib) ? () => (freeMib.length > 1 ? freeMib.shift() : freeMib[0]) : freeMib;
  const readSpace = (copy: string) => ({ freeBytes: readFreeMib(copy) * MIB, totalBytes });
  const copier = createStateCopier(database, state, readSpace);
  t.after(() => {
    database.close();
    copier.close();
    removeDirectory(directory);
  });
  database.exec(`CREATE TABLE filler AS WITH RECURSIVE ids (id) AS (SELECT 1 UNION SELECT id + 1 FROM ids WHERE id < 600)
    SELECT id, randomblob(20480) AS data FROM ids`);
  return { database, copier, state, copy: join(directory, 'copy.db') };
}

test('a copy without room does not start, and fits once rows are deleted, although the file keeps its size', async (t) => {
  const { database, copier, state, copy } = openFilledState(t, [5]);
  await assert.rejects(copier.copyTo(copy, true), /no space left for .*: it needs \d\d MB, and 5 MB are free/);
  database.exec('DELETE FROM filler WHERE id % 7 != 0');
  await copier.copyTo(copy, true);
  assert.equal(statSync(copy).size, statSync(state).size);
  assert.ok(readFileSync(copy).filter((byte) => byte !== 0).length < 3 * MIB);
  const snapshot = new Database(copy, { readonly: true });
  const query = 'SELECT * FROM filler';
  assert.deepEqual(snapshot.prepare(query).all(), database.prepare(query).all());
  snapshot.close();
});

test('a copy stops when other files take its room, and leaves the previous copy', async (t) => {
  const { copier, copy } = openFilledState(t, [50, 50, 49, 4]);
  writeFileSync(copy, 'previous');
  await assert.rejects(copier.copyTo(copy, true), /no space left/);
  assert.equal(readFileSync(copy, 'utf8'), 'previous');
  assert.equal(existsSync(`${copy}.new`), false);
});

for (const [name, offset] of [
  ['next trunk', 0],
  ['count', 4],
  ['leaf', 8],
] as const)
  test(`a freelist with a corrupt ${name} gives no verified copy`, async (t) => {
    const { database, copier, state, copy } = openFilledState(t, [50]);
    database.exec('DELETE FROM filler WHERE id > 10; PRAGMA wal_checkpoint(TRUNCATE)');
    const bytes = readFileSync(state);
    const trunk = bytes.readUInt32BE(32);
    for (const value of [trunk, 2 ** 32 - 1]) {
      bytes.writeUInt32BE(value, (trunk - 1) * bytes.readUInt16BE(16) + offset);
      writeFileSync(state, bytes);
      await assert.rejects(copier.copyTo(copy, true), /is corrupt/);
    }
  });

test('a copy that is larger than the reserve leaves half of the reserve free', async (t) => {
  // The reserve is 10 MB.
  const { copier, copy } = openFilledState(t, [16.5, 17.5], 1e8);
  await assert.rejects(copier.copyTo(copy, true), /no space left/);
  await copier.copyTo(copy, true);
});

test('without sparse files, a copy is counted once', async (t) => {
  const { copier, state, copy } = openFilledState(t, (file) => 20 - statSync(file).size / MIB);
  await copier.copyTo(copy, true);
  assert.equal(statSync(copy).size, statSync(state).size);
});

test('without sparse files, the free pages of a copy do not fill the disk', async (t) => {
  const { database, copier, copy } = openFilledState(t, (file) => {
    const freeMib = 5.5 - statSync(file).size / MIB;
    assert.ok(freeMib > 0, 'the disk is full');
    return freeMib;
  });
  database.exec('DELETE FROM filler');
  await assert.rejects(copier.copyTo(copy, true), { code: 'ENOSPC' });
});
