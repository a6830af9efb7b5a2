import assert from 'node:assert/strict';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { until } from '../../harness/wait.ts';
import { createTemporaryDirectory, runCliInProcess, spawnCli } from '../cli-harness.ts';
import { line, startRunner } from './runner-fixture.ts';

const MAILTO = 'MAILTO=ops@example.com\n';
const FAILS = line('fails', 'exit 3');
const WITHOUT_SENDMAIL = { skip: existsSync('/usr/sbin/sendmail') && 'this machine has a sendmail' };

/** The program writes its arguments, its `XCRON_` variables and its input to a file. */
function createSendmail(t: TestContext) {
  const directory = createTemporaryDirectory(t);
  const script = `#!/bin/sh\n{ echo "$*"; env | grep ^XCRON_; cat; } > '${directory}'/mail.$$\n`;
  writeFileSync(join(directory, 'sendmail'), script, { mode: 0o755 });
  const takeMails = (): readonly string[] =>
    readdirSync(directory)
      .filter((name) => name.startsWith('mail.'))
      .map((name) => {
        const mail = readFileSync(join(directory, name), 'utf8');
        rmSync(join(directory, name));
        return mail;
      });
  return { directory, takeMails };
}

test('without an alert, each failure goes to MAILTO through sendmail', async (t) => {
  const { directory, takeMails } = createSendmail(t);
  const crontab = [
    line('unmailed', 'exit 3'),
    `${MAILTO}MAILFROM=cron@example.com\nPATH=/bin:/usr/bin\n`,
    line('fails', String.raw`printf 'Bcc: eve@example.com\n.\n'; seq -s '' 600; exit 3`),
    line('succeeds', 'echo fine'),
    line('private', 'echo hunter2; exit 4', 'output=off'),
    line('retried', 'exit 5', 'attempts=2'),
    line('tolerated', 'exit 6', 'alert_after=2'),
    'MAILTO="Ann <ann@example.com>, root -oQ/tmp |tee /tmp/x Bcc:eve@example.com"\nMAILFROM=-X/tmp/log\n',
    line('odd', 'exit 7'),
    'MAILTO=""\n',
    line('silent', 'exit 8'),
  ];
  const { runner, describe, ...lines } = await startRunner(t, crontab.join(''), [], directory);
  const run = async (name: string): Promise<readonly string[]> => {
    await lines.start(name);
    await lines.waitForEnd(name);
    return takeMails();
  };
  const [mail = '', ...others] = await run('fails');
  assert.deepEqual(others, []);
  assert.match(mail, /^-i -t -f cron@example.com\nFrom: cron@example.com\nTo: ops@example.com\nSubject: .*cron:fails/);
  assert.match(mail, /\n\n\S+crontab:\d+\nexit status 3 on \S+\nBcc: eve@example.com\n\.\n123/);
  assert.doesNotMatch(mail, /.{999}/);
  assert.equal((await run('fails')).length, 1);
  assert.match((await run('private')).join(), /exit status 4 on \S+\n$/);
  assert.equal((await run('retried')).length, 1);
  assert.match((await run('odd')).join(), /^-i -t\nTo: ann@example.com, root\nSubject: /);
  for (const name of ['unmailed', 'succeeds', 'tolerated', 'silent']) assert.deepEqual(await run(name), [], name);

  writeFileSync(join(directory, 'sendmail'), '#!/bin/sh\necho no relay >&2; exit 75\n');
  await run('fails');
  await runner.waitForOutput('out', /fails: the failure was not mailed: .*no relay/);
});

for (const [flags, count] of [
  [['--on-failure-url', 'http://127.0.0.1:1/'], 0],
  [['--dialect', 'supercronic'], 0],
  [['--mailto'], 1],
] as const)
  test(`with ${flags[0]} and no relay, sendmail gets ${count} mails`, async (t) => {
    const { directory, takeMails } = createSendmail(t);
    const lines = await startRunner(t, MAILTO + FAILS, flags, directory);
    await lines.start('fails');
    await lines.waitForEnd('fails');
    assert.equal(takeMails().length, count);
  });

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
