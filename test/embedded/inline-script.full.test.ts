import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { test } from 'node:test';
import { promisify } from 'node:util';

test('a node starts in a script that is given on the command line', async () => {
  const script = `
    import { startNode } from ${JSON.stringify(import.meta.resolve('../../src/embedded/embedded.ts'))};
    await (await startNode({ dataDir: null })).stop();
    console.log('stopped');`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script]);
  assert.equal(stdout, 'stopped\n');
});
