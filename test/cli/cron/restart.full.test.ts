import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { portOf } from '../../harness/ports.ts';
import { until } from '../../harness/wait.ts';
import { createTemporaryDirectory, spawnCli } from '../cli-harness.ts';
import { isAlive, line, startRunner } from './runner-fixture.ts';

/** Waits for a file, or for the removal of the test's directory. */
const awaitFile = (name: string): string => `while [ ! -e ${name} ] && [ -e crontab ]; do sleep 0.1; done`;
const waits = (name: string): string => line(name, `echo $$ > ${name}; ${awaitFile(`${name}.go`)}`);

test('with --seamless-restart, lines start until the commands that ran at the signal have ended', async (t) => {
  const crontab = waits('first') + waits('second') + line('third', 'true');
  const { runner, path, describe, ...lines } = await startRunner(t, crontab, ['--seamless-restart']);
  await lines.start('first');
  await lines.waitForPid('first');
  runner.kill('SIGTERM');
  await runner.waitForOutput('err', /waiting for running commands \(1\)/);
  await lines.start('second');
  await lines.waitForPid('second');
  writeFileSync(path('first.go'), '');
  await lines.waitForEnd('first');
  await lines.start('third');
  writeFileSync(path('second.go'), '');
  const { code, out } = await runner.exited;
  assert.deepEqual([code, out.match(/\w+(?=: exit status 0)/g)], [0, ['first', 'second']], describe());
});

test('lines start again once a stop has lasted 35 seconds, but not for the sake of @reboot', async (t) => {
  const crontab = `@reboot ${awaitFile('reboot.go')}\n${waits('long')}${line('due', 'true')}${line('late', 'true')}`;
  const { runner, path, describe, ...lines } = await startRunner(t, crontab);
  await lines.start('long');
  await lines.waitForPid('long');
  runner.kill('SIGTERM');
  await runner.waitForOutput('err', /waiting for running commands \(2\)/);
  await lines.start('due');
  await runner.waitForOutput('out', /due: exit status 0/);
  writeFileSync(path('long.go'), '');
  await lines.waitForEnd('long');
  await lines.start('late');
  writeFileSync(path('reboot.go'), '');
  const { code, out } = await runner.exited;
  assert.deepEqual([code, /late: started/.test(out)], [0, false], describe());
});

for (const [when, isRestarting] of [
  ['before the stop signal', false],
  ['during a seamless restart', true],
] as const)
  test(`a line that is due in a shutdown ${when} starts once after the boot`, async (t) => {
    const crontab = waits('long') + line('due', 'echo ran >> due');
    const { runner, directory, path, describe, ...lines } = await startRunner(t, crontab, ['--seamless-restart']);
    writeFileSync(path('systemctl'), `#!/bin/sh\ncat '${path('state')}'\nexit 1\n`, { mode: 0o755 });
    writeFileSync(path('state'), 'degraded\n');
    await lines.start('long');
    await lines.waitForPid('long');
    if (isRestarting) {
      runner.kill('SIGTERM');
      await runner.waitForOutput('err', /waiting for running commands \(1\)/);
    }
    writeFileSync(path('state'), 'stopping\n');
    await lines.start('due');
    await until(() => /the machine shuts down|due: started/.test(describe()), describe);
    assert.doesNotMatch(runner.out(), /due: started/);
    writeFileSync(path('long.go'), '');
    const { code, out } = await runner.exited;
    assert.deepEqual([code, out.match(/\w+(?=: exit status 0)/g)], [0, ['long']], describe());

    writeFileSync(path('state'), 'starting\n');
    const booted = await startRunner(t, crontab, ['--seamless-restart'], directory);
    const { state, attempts } = await booted.waitForEnd('due');
    // A snoozed run would have lost its start deadline.
    assert.deepEqual([state, attempts.filter(({ deferred }) => deferred)], ['succeeded', []], booted.describe());
    assert.equal(readFileSync(path('due'), 'utf8'), 'ran\n');
    booted.runner.kill('SIGTERM');
    await booted.runner.exited;
  });

test('with --seamless-restart, @reboot runs once, and it and a daemon can print after the exit', async (t) => {
  const prints = (name: string): string => `${awaitFile('go')}; seq 100000 && touch ${name}.done`;
  const crontab = `@reboot echo booted >> boots; ${prints('reboot')}\n${line('daemon', `(${prints('daemon')}) &`)}`;
  const first = await startRunner(t, crontab, ['--seamless-restart']);
  await first.start('daemon');
  await first.waitForEnd('daemon');
  await first.waitForPid('boots');
  first.runner.kill('SIGTERM');
  assert.equal((await first.runner.exited).code, 0);
  writeFileSync(first.path('go'), '');
  await until(() => ['reboot.done', 'daemon.done'].every((name) => existsSync(first.path(name))), first.describe);

  const second = await startRunner(t, crontab, ['--seamless-restart'], first.directory);
  await second.runner.waitForOutput('out', /not started, because the runner has already started since the boot/);
  assert.equal(readFileSync(first.path('boots'), 'utf8'), 'booted\n');
  second.runner.kill('SIGTERM');
  await second.runner.exited;
  const released = await startRunner(t, crontab, [], first.directory);
  await until(() => readFileSync(first.path('boots'), 'utf8') === 'booted\nbooted\n', released.describe);
  released.runner.kill('SIGTERM');
  await released.runner.exited;
});

test('SIGUSR2 and an edit reload the file, and SIGQUIT waits for the commands', async (t) => {
  const { runner, path, describe, ...lines } = await startRunner(t, waits('backup'));
  await lines.start('backup');
  const pid = await lines.waitForPid('backup');
  // Without a final newline, only a signal reloads the file.
  writeFileSync(path('crontab'), waits('backup') + line('signalled', 'true').trimEnd());
  runner.kill('SIGUSR2');
  await runner.waitForOutput('out', /crontab:4 is registered as cron:signalled/);
  writeFileSync(path('crontab'), waits('backup') + line('edited', 'true'));
  await runner.waitForOutput('out', /crontab:4 is registered as cron:edited/);
  runner.kill('SIGQUIT');
  await runner.waitForOutput('err', /waiting for running commands \(1\)/);
  assert.ok(isAlive(pid));
  writeFileSync(path('backup.go'), '');
  const { code, out } = await runner.exited;
  assert.deepEqual([code, /backup: exit status 0/.test(out)], [0, true], describe());
});

test('--passthrough-logs keeps the bytes and the stream of the output, and a skipped overlap is logged', async (t) => {
  const crontab = [
    line('json', String.raw`printf '{"a":"\033[1m"}'; echo failure >&2`),
    `# xcron: name=slow\n* * * * * * * ${awaitFile('never')}\n`,
  ];
  const flags = ['--passthrough-logs', '--dialect', 'supercronic'];
  const { runner, ...lines } = await startRunner(t, crontab.join(''), flags);
  await lines.start('json');
  assert.match((await lines.waitForEnd('json')).result.output, /failure/);
  await runner.waitForOutput('err', /slow: the runs from \S+ were skipped, because the previous one is still running/);
  assert.equal(runner.out(), '{"a":"\x1b[1m"}');
  assert.match(runner.err(), /^failure$/m);
});

test('a runner that cannot create the streams of a command says so at the start', async (t) => {
  const directory = createTemporaryDirectory(t);
  writeFileSync(`${directory}/crontab`, '@daily true\n');
  const args = ['cron', 'crontab', '--http-port', '0'];
  const { code, err } = await spawnCli(t, args, { directory, environment: { PATH: directory } }).exited;
  assert.deepEqual([code, /commands need the program mkfifo/.test(err)], [2, true], err);
});

test('a restart keeps the stored lines of a bad file in a directory, and prunes those of a removed file', async (t) => {
  const directory = createTemporaryDirectory(t);
  mkdirSync(`${directory}/d`);
  for (const name of ['bad', 'gone']) writeFileSync(`${directory}/d/${name}`, line(name, 'true'), { mode: 0o644 });
  const first = await startRunner(t, '', ['d'], directory);
  for (const name of ['bad', 'gone']) await first.runner.waitForOutput('out', new RegExp(`registered as cron:${name}`));
  first.runner.kill('SIGTERM');
  await first.runner.exited;
  writeFileSync(`${directory}/d/bad`, 'x\n');
  rmSync(`${directory}/d/gone`);
  const { runner, client } = await startRunner(t, '', ['d'], directory);
  await runner.waitForOutput('out', /removed cron:gone/);
  assert.equal((await client.get({ key: 'cron:bad' }))?.state, 'scheduled');
  runner.kill('SIGTERM');
  await runner.exited;
});

test('the node of a runner waits at most 35 seconds for a callback', async (t) => {
  const { runner, client } = await startRunner(t, line('idle', 'true'));
  const target = createServer();
  await once(target.listen(0, '127.0.0.1'), 'listening');
  t.after(() => target.close());
  const called = once(target, 'connection');
  await client.create({ schedule: 'now', timeout: '10m', callback: { url: `http://127.0.0.1:${portOf(target)}/` } });
  const [socket] = await called;
  t.after(() => socket.destroy());
  runner.kill('SIGTERM');
  const [, seconds] = await runner.waitForOutput('err', /"timeout_in_s":(\d+)/);
  assert.ok(Number(seconds) <= 35, seconds);
});
