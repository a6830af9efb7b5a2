import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { COMPILE_CACHE_DIR } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';
import { CLI_ENTRY, createTemporaryDirectory } from './cli-harness.ts';

const env = { PATH: process.env.PATH, TZ: 'UTC', NODE_COMPILE_CACHE: COMPILE_CACHE_DIR };
const TERMINAL_MODULE = new URL('../../src/cli/terminal.ts', import.meta.url).href;
/** Beyond this limit of 512 bytes, a write to a file fails as on a full disk: first partially, and then with an error. */
const LIMIT_FILES = 'ulimit -f 1;';

const inShell = (script: string, ...args: string[]) => ['-c', script, process.execPath, ...args];

test('a command whose result cannot be written completely fails with a message', (t) => {
  const cwd = createTemporaryDirectory(t);
  writeFileSync(join(cwd, 'crontab'), '@daily true\n');
  for (const [script, ...args] of [
    ['"$0" "$@" >/dev/full', 'serve', '--print-config'],
    ['"$0" "$@" >/dev/full', 'cron', 'crontab', '--dry-run'],
    [`${LIMIT_FILES} "$0" "$@" >out`, 'task', 'list', '--help'],
  ] as const) {
    const options = { cwd, env: { PATH: env.PATH, TZ: env.TZ }, encoding: 'utf8' } as const;
    const { status, stderr } = spawnSync('sh', inShell(script, CLI_ENTRY, ...args), options);
    assert.notEqual(status, 0, args.join(' '));
    assert.match(stderr, /ENOSPC|EFBIG/);
  }
});

test('xcron cron and its node go on without a writable log', async (t) => {
  const cwd = createTemporaryDirectory(t);
  writeFileSync(join(cwd, 'ran'), '');
  writeFileSync(join(cwd, 'crontab'), `* * * * * * * seq 50000; echo >>${cwd}/ran\n`);
  const args = ['cron', 'crontab', '--dialect', 'supercronic', '--http-port', '0'];
  const child = spawn('sh', inShell('exec "$0" "$@" >/dev/full 2>&1', CLI_ENTRY, ...args), { cwd, env });
  const exited = once(child, 'exit');
  t.after(() => child.kill('SIGKILL'));
  await until(
    () => child.exitCode !== null || readFileSync(join(cwd, 'ran')).length >= 2,
    () => 'the line did not run twice',
  );
  child.kill('SIGTERM');
  assert.deepEqual(await exited, [0, null]);
});

test('a log drains while it is unwritable, and continues when there is space', async (t) => {
  const cwd = createTemporaryDirectory(t);
  const program = `
    import { once } from 'node:events';
    import { openProcessTerminal } from '${TERMINAL_MODULE}';
    const terminal = openProcessTerminal();
    terminal.dropUnwritableOutput();
    for (let count = 0; count < 3; count += 1) {
      process.stdout.write(Buffer.alloc(200_000));
      await new Promise(setImmediate);
      if (process.stdout.writableNeedDrain) await once(process.stdout, 'drain');
    }
    terminal.err('full');
    await once(process.stdin.resume(), 'end');
    terminal.out('continued');`;
  const script = `${LIMIT_FILES} exec "$0" "$@" >>log`;
  const child = spawn('sh', inShell(script, '--input-type=module', '--eval', program), {
    cwd,
    env: { PATH: env.PATH },
  });
  const exited = once(child, 'exit');
  await Promise.race([once(child.stderr, 'data'), exited]);
  truncateSync(join(cwd, 'log'));
  child.stdin.end();
  assert.deepEqual(await exited, [0, null]);
  assert.equal(readFileSync(join(cwd, 'log'), 'utf8'), 'continued\n');
});
