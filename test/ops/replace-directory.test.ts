import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, readdirSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { buildAndReplaceDirectory } from '../../ops/tools/replace-directory.ts';

for (const umask of [0o022, 0o027, 0o077])
  test(`a build has the mode of any new directory with umask ${umask.toString(8)}`, async (t) => {
    const parent = mkdtempSync(join(tmpdir(), 'xcron-build-'));
    const previous = process.umask(umask);
    t.after(() => {
      process.umask(previous);
      removeOwn(parent);
    });
    const built = join(parent, 'built');
    const plain = join(parent, 'plain');
    mkdirSync(plain);
    mkdirSync(built, 0o700);
    await buildAndReplaceDirectory(built, (temporary) => writeFile(join(temporary, 'index.html'), ''));
    assert.equal(statSync(built).mode, statSync(plain).mode);
    assert.deepEqual([readdirSync(parent).sort(), readdirSync(built)], [['built', 'plain'], ['index.html']]);
  });
