import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { logEntries } from '../../contract/log-store.ts';
import { openLog, removeDirectory, temporaryDirectory } from '../log-directory.ts';

const chargedBytes = (): number => Number(/^write_bytes: (\d+)/m.exec(readFileSync('/proc/self/io', 'utf8'))?.[1]);

// Only a file system with large folios can fail this test.
test('Linux charges a small commit at most 64 KiB of disk writes', (t) => {
  const path = temporaryDirectory();
  t.after(() => removeDirectory(path));
  const { store, close } = openLog(path);
  const commits = 50;
  const before = chargedBytes();
  for (let index = 1; index <= commits; index++) store.persist({ entries: logEntries(index, index, 1, 'x') });
  const bytesPerCommit = (chargedBytes() - before) / commits;
  close();
  assert.ok(bytesPerCommit <= 64 * 1024, `${bytesPerCommit} bytes`);
});
