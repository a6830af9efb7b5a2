import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { test } from 'node:test';
import { parseClusterFlags } from '../../ops/tools/cluster-flags.ts';
import { ROOT } from '../support/project-files.ts';

test('the cluster script accepts both --flag value and --flag=value, and has defaults', () => {
  const expected = { firstPort: 9001, natsPort: 4333, directory: 'a=b' };
  assert.deepEqual(parseClusterFlags(['--first-port', '9001', '--nats-port=4333', '--data-dir=a=b']), expected);
  assert.deepEqual(parseClusterFlags([]), { firstPort: 8001, natsPort: 4222, directory: 'data/cluster' });
});

for (const [args, message] of [
  [['--first-port', 'abc'], '--first-port abc is not a port: use a whole number from 1 to 65533'],
  [['--first-port', '65534'], '--first-port 65534 is not a port: use a whole number from 1 to 65533'],
  [['--nats-port', '0'], '--nats-port 0 is not a port: use a whole number from 1 to 65535'],
  [['--data-dir='], '--data-dir needs a value'],
] as const) {
  test(`the cluster script rejects "${args.join(' ')}" with a clear message`, () =>
    assert.equal(parseClusterFlags(args), message));
}

test('the cluster script passes on the error messages of parseArgs', () => {
  for (const args of [['--data-dir'], ['--nodes', '5'], ['five']]) {
    const message = parseClusterFlags(args);
    assert.ok(typeof message === 'string' && message.includes(args[0] ?? ''), String(message));
  }
});

test('the cluster script prints its usage for --help and after an invalid flag', () => {
  const run = (...args: string[]) =>
    spawnSync(process.execPath, ['ops/tools/cluster.ts', ...args], { cwd: ROOT, encoding: 'utf8' });
  const help = run('--help');
  assert.deepEqual([help.status, help.stderr], [0, '']);
  assert.match(help.stdout, /^usage: npm run cluster/);
  const wrong = run('--first-port', 'abc');
  assert.equal(wrong.status, 2);
  assert.match(wrong.stderr, /^xcron: --first-port abc is not a port.*\nusage: npm run cluster/);
});
