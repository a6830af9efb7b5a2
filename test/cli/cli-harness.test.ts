import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { test } from 'node:test';
import { createTemporaryDirectory } from './cli-harness.ts';

test('a temporary directory is removed after the hooks that stop its users', async (t) => {
  let directory = '';
  let existedInHook = false;
  await t.test('a user of the directory', (inner) => {
    directory = createTemporaryDirectory(inner);
    inner.after(() => {
      existedInHook = existsSync(directory);
    });
  });
  assert.deepEqual([existedInHook, existsSync(directory)], [true, false]);
});
