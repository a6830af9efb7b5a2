import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { test } from 'node:test';
import { copyCorruptFiles } from '../../../src/store/repair/store-truncate.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { createTemporaryDirectory } from '../../cli/cli-harness.ts';

test('a failed copy of a corrupt log is removed, and an earlier copy is kept', (t) => {
  const paths = groupPaths(createTemporaryDirectory(t));
  mkdirSync(paths.directory, { recursive: true });
  writeFileSync(paths.log, 'corrupt');
  copyCorruptFiles(paths, 0);
  mkdirSync(paths.wal);
  const before = readdirSync(paths.directory, { recursive: true });
  assert.throws(() => copyCorruptFiles(paths, 0));
  assert.deepEqual(readdirSync(paths.directory, { recursive: true }), before);
});
