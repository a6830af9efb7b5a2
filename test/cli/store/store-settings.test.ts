import assert from 'node:assert/strict';
import { symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess, runCliProcess } from '../cli-harness.ts';

test('a store command works in a directory where it cannot look for xcron.toml', async (t) => {
  const directory = createTemporaryDirectory(t);
  // A loop fails the lookup as a missing permission does, and also for root.
  symlinkSync('xcron.toml', join(directory, 'xcron.toml'));
  const { err } = await runCliProcess(t, ['store', 'restore', 'missing.backup', '--data-dir', 'data'], { directory });
  assert.doesNotMatch(err, /xcron\.toml/);
  assert.match(err, /missing\.backup/);
});

test('a broken configuration file stops a store command only if the command depends on it', async (t) => {
  const directory = createTemporaryDirectory(t);
  const at = (name: string): string => join(directory, name);
  writeFileSync(at('invalid.toml'), 'node_di = "n2"');
  const restore = ['store', 'restore', at('missing.backup')];
  for (const config of [at('invalid.toml'), at('missing.toml'), directory]) {
    const environment = { XCRON_CONFIG: config };
    const named = await runCliInProcess([...restore, '--data-dir', at('data')], environment);
    assert.match(named.err, /warning: the configuration file is ignored.*missing\.backup/s);
    const rescued = await runCliInProcess(
      ['store', 'rescue', at('new'), '--backup', at('missing.backup')],
      environment,
    );
    assert.match(rescued.err, /missing\.backup/);
    assert.equal((await runCliInProcess(restore, environment)).code, 2);
    assert.equal((await runCliInProcess([...restore, '--data-dir', at('data'), '--config', config])).code, 2);
  }
});

test("a sender node's settings do not prevent a restore for a node that is named directly", async (t) => {
  const directory = createTemporaryDirectory(t);
  const args = ['store', 'restore', join(directory, 'missing.backup'), '--data-dir', join(directory, 'data')];
  const { err } = await runCliInProcess([...args, '--node-id', 'n1'], { XCRON_ROLE: 'worker' });
  assert.match(err, /missing\.backup/);
});
