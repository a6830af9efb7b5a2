import assert from 'node:assert/strict';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliProcess } from '../cli-harness.ts';

test('a store command works in a directory where it cannot look for xcron.toml', async (t) => {
  const directory = createTemporaryDirectory(t);
  // A loop fails the lookup as a missing permission does, and also for root.
  symlinkSync('xcron.toml', join(directory, 'xcron.toml'));
  const { err } = await runCliProcess(t, ['store', 'restore', 'missing.backup', '--data-dir', 'data'], { directory });
  assert.doesNotMatch(err, /xcron\.toml/);
  assert.match(err, /missing\.backup/);
});
