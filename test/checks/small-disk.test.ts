import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { describe, test } from 'node:test';

describe('a disk of 1 GB without a size limit', { concurrency: true }, () => {
  for (const until of ['warning', 'refusal'])
    test(`a schedule misses nothing, and deleting the history after the ${until} is enough`, async (t) => {
      if (spawnSync('unshare', ['--mount', 'true']).status !== 0)
        return t.skip('mount namespaces need root and unshare');
      const args = [join(import.meta.dirname, 'small-disk/main.ts'), '--size', 'off', '--until', until, '--rate', '3'];
      assert.deepEqual(await once(spawn(process.execPath, args, { stdio: 'inherit' }), 'exit'), [0, null]);
    });
});
