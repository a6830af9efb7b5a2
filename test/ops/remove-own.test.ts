import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, rmdirSync, symlinkSync } from 'node:fs';
import { homedir, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { describe, test } from 'node:test';
import { isOwn, removeOwn } from '../../ops/tools/remove-own.mjs';
import { ROOT } from '../support/project-files.ts';

/**
 * The first test only queries the guard and removes nothing, because a broken guard would otherwise delete what it
 * protects.
 */
describe('the directory removal guard', () => {
  test('the guard on recursive directory deletion rejects system, home and project directories', () => {
    const others = ['/', '/usr', '/etc/ssl', homedir(), tmpdir(), join(tmpdir(), 'of-others'), dirname(ROOT), ROOT];
    const sources = ['src', '.git', 'dist', 'node_modules', 'data', 'dist/../src'].map((name) => join(ROOT, name));
    for (const path of [...others, ...sources, join(ROOT, '..', 'dist', 'a'), '', '.', '..'])
      assert.equal(isOwn(path), false, path);
  });

  test('removeOwn removes xcron’s temporary directories, but not the targets of symlinks in them', () => {
    const own = mkdtempSync(join(tmpdir(), 'xcron-own-'));
    const foreign = mkdtempSync(join(tmpdir(), 'of-others-'));
    try {
      mkdirSync(join(own, 'below', 'deep'), { recursive: true });
      mkdirSync(join(foreign, 'kept'));
      symlinkSync(foreign, join(own, 'link'));
      assert.throws(() => removeOwn(foreign), /is not removed/);
      assert.throws(() => removeOwn(join(own, 'link', 'kept')), /is not removed/);
      removeOwn(join(own, 'below'));
      removeOwn(join(own, 'none'));
      assert.equal(existsSync(join(own, 'below')), false);
      removeOwn(own);
      assert.deepEqual([existsSync(own), existsSync(join(foreign, 'kept'))], [false, true]);
    } finally {
      if (existsSync(join(foreign, 'kept'))) rmdirSync(join(foreign, 'kept'));
      if (existsSync(foreign)) rmdirSync(foreign);
    }
  });
});
