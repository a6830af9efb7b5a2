import assert from 'node:assert/strict';
import { copyFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { openStateFile } from '../../../src/store/state/projection-file.ts';
import { removeDirectory, temporaryDirectory } from '../log-directory.ts';

test('opening the state empties the WAL that a crash left, and keeps its commits', (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const running = join(directory, 'running.db');
  const crashed = join(directory, 'crashed.db');
  const database = openStateFile(running);
  database.exec("INSERT INTO names VALUES (1, 'committed')");
  for (const suffix of ['', '-wal']) copyFileSync(running + suffix, crashed + suffix);
  database.close();

  const reopened = openStateFile(crashed);
  const walBytes = statSync(`${crashed}-wal`).size;
  const names = reopened.prepare('SELECT folded FROM names').pluck().all();
  reopened.close();
  assert.deepEqual({ walBytes, names }, { walBytes: 0, names: ['committed'] });
});
