import assert from 'node:assert/strict';
import { test } from 'node:test';
import { buildProgram } from '../../src/cli/program.ts';
import { refuseRepeatedOptions } from '../../src/cli/repeated-options.ts';
import { runCliInProcess } from './cli-harness.ts';
import { startServedNode } from './served-node.ts';

test('a command with two values for one option sends nothing', async (t) => {
  const { run, requests } = await startServedNode(t, Date.UTC(2027, 0, 4, 8));
  const schedules = ['--schedule', '0 9 * * *', '--schedule=0 17 * * *'];
  const created = await run('task', 'create', '--key', 'a', '--url', 'http://127.0.0.1:9000/', ...schedules);
  assert.match(created.err, /^xcron: --schedule takes one value, .*: join cron expressions with ";", as in .*$/m);
  const cancelled = await run('task', 'cancel', '--tag', 'staging', '--tag', 'reports');
  assert.match(cancelled.err, /^xcron: --tag takes one value, but was given different ones: keep only one$/m);
  assert.deepEqual([created.code, cancelled.code, requests], [2, 2, []]);
});

test('the checks before a start refuse a repeated option too', async () => {
  for (const command of ['serve --print-config', 'cron crontab --dry-run']) {
    const { code, out, err } = await runCliInProcess(`${command} --backup-to a --backup-to b`.split(' '));
    assert.deepEqual([code, out], [2, '']);
    assert.match(err, /--backup-to takes one value/);
  }
});

/** Parses a command line without running it, and returns the options that were refused. */
async function listRepeated(line: string): Promise<readonly string[]> {
  const errors: string[] = [];
  const program = buildProgram(async () => {}, { out() {}, err: (text) => errors.push(text) });
  refuseRepeatedOptions(program);
  await program.parseAsync(line.split(' '), { from: 'user' }).catch(() => assert.match(errors.join(), /one value/));
  assert.doesNotMatch(errors.join(), /secret/);
  return errors.join().match(/--\S+(?= takes one value)/g) ?? [];
}

test('a relative time is compared as it was written', async (t) => {
  let nowMs = Date.UTC(2027, 0, 4);
  t.mock.method(Date, 'now', () => ++nowMs);
  assert.deepEqual(await listRepeated('task list --created-from 1h --created-from 2h'), ['--created-from']);
  assert.deepEqual(await listRepeated('task list --created-from 1h --created-from 1h'), []);
});

test('an option is refused if one of its values is lost', async () => {
  for (const [line, expected] of [
    ['task update 1 --url secret1 --url secret2 --url secret3 --url secret2', ['--url']],
    ['task update 1 --name a --name b --name a', ['--name']],
    ['task list --tag a --tag b', ['--tag']],
    ['export --format json --format toml', ['--format']],
    ['serve --data-dir a --data-dir b', ['--data-dir']],
    ['export --format json', []],
    ['task update 1 --schedule @daily --schedule @daily --retry-attempts 2 --retry-attempts 02 --json --json', []],
    ['task update 1 --tag a --tag b --after a --after b --header a:1 --header b:2', []],
    ['serve --peers a --peers b', []],
    ['token create a --role viewer --tag a b --tag c', []],
  ] as const)
    assert.deepEqual(await listRepeated(line), expected, line);
});
