import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Command } from 'commander';
import { buildProgram } from '../../src/cli/program.ts';
import { warnOfRepeatedOptions } from '../../src/cli/repeated-options.ts';
import { startServedNode } from './served-node.ts';

test('a second --schedule counts, with a warning', async (t) => {
  const { run, readTask } = await startServedNode(t, Date.UTC(2027, 0, 4, 8));
  const schedules = ['--schedule', '0 9 * * *', '--schedule=0 17 * * *'];
  const { code, err } = await run('task', 'create', '--key', 'a', '--url', 'http://127.0.0.1:9000/', ...schedules);
  assert.match(
    err,
    /^xcron: warning: --schedule is given more than once, and only the last one counts: two schedules need two tasks$/m,
  );
  assert.deepEqual([code, (await readTask('a')).schedule], [0, '0 17 * * *']);
});

/** Parses a command line without running it, and returns the options that got a warning. */
async function listRepeated(line: string): Promise<readonly string[]> {
  const program: Command = buildProgram(async () => {}, { out() {}, err() {} });
  const warnings: string[] = [];
  warnOfRepeatedOptions(program, (warning) => warnings.push(warning));
  await program.parseAsync(line.split(' '), { from: 'user' });
  assert.doesNotMatch(warnings.join(), /secret/);
  return warnings.map((warning) => warning.replace(/ .*/, ''));
}

test('a relative time is compared as it was written', async (t) => {
  let nowMs = Date.UTC(2027, 0, 4);
  t.mock.method(Date, 'now', () => ++nowMs);
  assert.deepEqual(await listRepeated('task list --created-from 1h --created-from 2h'), ['--created-from']);
  assert.deepEqual(await listRepeated('task list --created-from 1h --created-from 1h'), []);
});

test('an option gets one warning if one of its values is lost', async () => {
  for (const [line, expected] of [
    ['task update 1 --url secret1 --url secret2 --url secret3 --url secret2', ['--url']],
    ['task update 1 --name a --name b --name a --retry-attempts 1 --retry-attempts 2', ['--name', '--retry-attempts']],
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
