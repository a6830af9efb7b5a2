import assert from 'node:assert/strict';
import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess, spawnCli } from '../cli/cli-harness.ts';
import { line, startRunner } from '../cli/cron/runner-fixture.ts';
import { until } from '../harness/wait.ts';

const MAILTO = 'MAILTO=ops@example.com\n';
const FAILS = line('fails', 'exit 3');
const WITHOUT_SENDMAIL = { skip: existsSync('/usr/sbin/sendmail') && 'this machine has a sendmail' };

test('without sendmail, a start is refused only if MAILTO has an address and no alert', WITHOUT_SENDMAIL, async (t) => {
  const directory = createTemporaryDirectory(t);
  const path = join(directory, 'crontab');
  const relay = ['--mailto', '--smtp-url', 'smtp://127.0.0.1:1', '--mail-from', 'cron@example.com'];
  for (const [variable, flags, expected] of [
    [MAILTO, [], 2],
    [MAILTO, relay, 2],
    [MAILTO, [...relay, '--mail-allow', 'example.com'], 0],
    [MAILTO, ['--on-failure-url', 'http://127.0.0.1:1/'], 0],
    [MAILTO, ['--dialect', 'supercronic'], 0],
    ['MAILTO=root\n', [], 0],
    ['MAILTO=""\n', [], 0],
  ] as const) {
    writeFileSync(path, variable + FAILS);
    const args = ['cron', path, '--dry-run', '--data-dir', join(directory, 'data'), ...flags];
    const { code, err } = await runCliInProcess(args);
    assert.deepEqual([code, /install sendmail/.test(err)], [expected, expected === 2], `${variable}${flags}${err}`);
  }
});

test('without sendmail, a reload and a restart of an existing app only warn', WITHOUT_SENDMAIL, async (t) => {
  const first = await startRunner(t, FAILS);
  await first.runner.waitForOutput('out', /registered as cron:fails/);
  writeFileSync(first.path('crontab'), MAILTO + FAILS);
  first.runner.kill('SIGHUP');
  await first.runner.waitForOutput('err', /warning: .*install sendmail/);
  first.runner.kill('SIGTERM');
  assert.equal((await first.runner.exited).code, 0);
  const second = await startRunner(t, MAILTO + FAILS, [], first.directory);
  await second.start('fails');
  await second.runner.waitForOutput('out', /fails: the failure was not mailed: .*sendmail/);
});

test("a server's new app is refused before @reboot, unless the alert is off", WITHOUT_SENDMAIL, async (t) => {
  const directory = createTemporaryDirectory(t);
  const node = spawnCli(t, ['serve', '--http-port', '0'], { directory });
  const [, url = ''] = await node.waitForOutput('out', /listens on (http:\S+:\d+)/);
  await node.waitForOutput('err', /"msg":"ready"/);
  writeFileSync(join(directory, 'crontab'), `${MAILTO}@reboot true\n${FAILS}`);
  const start = (...flags: readonly string[]) =>
    spawnCli(t, ['cron', 'crontab', '--server', url, '--app', 'web', ...flags], { directory });
  const { code, out, err } = await start().exited;
  assert.deepEqual([code, out, /install sendmail/.test(err)], [2, '', true], err);
  const runner = start('--on-failure-url', 'off');
  await until(() => /registered as web:fails/.test(runner.out()), runner.err);
  assert.equal(runner.err(), '');
  for (const child of [runner, node]) {
    child.kill('SIGTERM');
    await child.exited;
  }
});

test('a new app is refused also if its server starts after the runner', WITHOUT_SENDMAIL, async (t) => {
  const directory = createTemporaryDirectory(t);
  writeFileSync(join(directory, 'crontab'), MAILTO + FAILS);
  const serve = (port: string) => spawnCli(t, ['serve', '--http-port', port], { directory });
  const first = serve('0');
  const [, url = '', port = ''] = await first.waitForOutput('out', /listens on (http:\S+:(\d+))/);
  first.kill('SIGTERM');
  await first.exited;
  const runner = spawnCli(t, ['cron', 'crontab', '--server', url, '--app', 'web'], { directory });
  await runner.waitForOutput('err', /no line can start yet/);
  const second = serve(port);
  await runner.waitForOutput('err', /install sendmail/);
  assert.doesNotMatch(runner.out(), /running crontab/);
  assert.equal((await runner.exited).code, 2);
  second.kill('SIGTERM');
  await second.exited;
});
