import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { describe, test } from 'node:test';

const CASES = {
  'without a size limit, deleting the history after the warning is enough': ['--size', 'off', '--until', 'warning'],
  'without a size limit, deleting the history after the refusal is enough': ['--size', 'off', '--until', 'refusal'],
  'with the defaults, the largest accepted backlog finishes': ['--backlog'],
};

describe('on a disk of 1 GB, a schedule misses nothing', { concurrency: true }, () => {
  for (const [title, flags] of Object.entries(CASES))
    test(title, async (t) => {
      if (spawnSync('unshare', ['--mount', 'true']).status !== 0)
        return t.skip('mount namespaces need root and unshare');
      const args = [join(import.meta.dirname, 'small-disk/main.ts'), ...flags, '--rate', '3'];
      assert.deepEqual(await once(spawn(process.execPath, args, { stdio: 'inherit' }), 'exit'), [0, null]);
    });
});
