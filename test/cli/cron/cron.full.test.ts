import assert from 'node:assert/strict';
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { test } from 'node:test';
import { CommandOutput } from '../../../src/cli/cron/command-output.ts';
import { openCommandStreams } from '../../../src/cli/cron/command-streams.ts';
import { ProcessGroups } from '../../../src/cli/cron/process-groups.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { openSink } from '../../harness/sink.ts';
import { until } from '../../harness/wait.ts';
import { runCliInProcess } from '../cli-harness.ts';
import { isAlive, line, startRunner } from './runner-fixture.ts';

test('a runner executes only its own lines, and reports their status, host and output', async (t) => {
  const sink = await openSink();
  t.after(() => sink.close());
  const crontab = [
    'PASSWORD="in the file"\n@reboot echo booted\n',
    line('ok', 'cat /dev/stdin; echo "$PASSWORD $INHERITED$XCRON_SECRET_A $#" >/dev/stderr%input'),
    line('fails', 'seq 9000; exit 3'),
    line('silent', 'echo private; kill -9 $$', 'output=off'),
    line('daemon', 'sleep 600 & echo $! > daemon'),
    line('late', 'sleep 600', 'deadline=1s'),
  ];
  const flags = ['--on-failure-url', sink.url, '--notification-format', 'chat'];
  const { runner, url, token, client, path, describe, ...lines } = await startRunner(t, crontab.join(''), flags);
  assert.equal((await fetch(`${url}/v1/tasks`)).status, 401);
  assert.equal(statSync(path('data/api-token')).mode & 0o777, 0o600);
  for (const name of ['ok', 'fails', 'silent', 'daemon', 'late']) await lines.start(name);

  const host = hostname();
  const result = { exit_status: 0, host, output: 'input\nin the file yes 0' };
  assert.deepEqual((await lines.waitForEnd('ok')).result, result);
  const [failed] = (await lines.waitForEnd('fails')).attempts;
  for (const text of [failed?.excerpt, failed?.error_stack])
    assert.match(text ?? '', /^exit status 3 on \S+\n…[\s\S]*\n9000$/);
  assert.equal((await lines.waitForEnd('silent')).attempts[0]?.error_stack, `signal SIGKILL on ${host}`);
  assert.match((await lines.waitForEnd('late')).attempts[0]?.excerpt ?? '', /after its deadline of 1s/);
  assert.equal((await lines.waitForEnd('daemon')).state, 'succeeded');
  assert.ok(process.kill(Number(await lines.waitForPid('daemon'))));
  await runner.waitForOutput('out', /^echo-\w+ \| booted$/m);
  const history = await runCliInProcess(['task', 'history', 'key:cron:ok'], {
    XCRON_SERVER: url,
    XCRON_API_TOKEN: token,
  });
  assert.match(history.err, /Run 1, exit status 0 on \S+\n {2}input\n/);
  const alerts = await Array.fromAsync(client.list({ tag: 'xcron:notice', name: 'cron:fails' }));
  assert.match(JSON.stringify(alerts[0]?.callback.body), /has failed: exit status 3 on .*9000/);
  assert.doesNotMatch(
    JSON.stringify(await Array.fromAsync(client.list({ tag: 'cron:cron' }))),
    /in the file|seq|PASSWORD/,
  );

  // An admin controls the body, the headers and the path of a job.
  const command = `touch ${path('injected')}`;
  const callback = { body: { job: 'ok', command, data: command }, headers: { 'x-command': command } };
  await client.update({ key: 'cron:ok' }, { callback });
  await client.run({ key: 'cron:ok' }, { body: callback.body });
  assert.deepEqual(await lines.waitForEnd('ok').then(({ run, state }) => [run, state]), [2, 'failed']);
  await client.create({ key: 'cron:own', schedule: 'now', callback: { ...callback, url: 'xcron://cron/ok' } });
  assert.deepEqual((await lines.waitForEnd('own')).result, result);
  const reboot = /^(echo-\w+) \|/m.exec(runner.out())?.[1];
  for (const [at, target] of [`ok;${encodeURIComponent(command)}`, 'ok?x=1', reboot, '__proto__'].entries()) {
    await client.create({
      key: `cron:${at}`,
      schedule: 'now',
      callback: { ...callback, url: `xcron://cron/${target}` },
    });
    assert.equal((await lines.waitForEnd(`${at}`)).attempts[0]?.status, 422, describe());
  }
  assert.ok(!existsSync(path('injected')));
});

test('a reload keeps a good file, and prunes only its own lines once their commands have finished', async (t) => {
  const waits = line('waits', 'echo $$ > pid; until [ -e go ]; do sleep 0.1; done; rm go pid');
  const { runner, client, path, describe, ...lines } = await startRunner(t, waits + line('idle', 'true'));
  const foreign = await client.create({
    key: 'cron:mine',
    schedule: NEVER_DUE,
    callback: { url: 'xcron://cron/mine' },
  });
  const reload = (text: string): void => {
    writeFileSync(path('crontab'), text);
    runner.kill('SIGHUP');
  };
  const waitForState = (name: string, state: string) =>
    until(async () => (await client.get({ key: `cron:${name}` }))?.state === state, describe);
  reload('61 * * * * bad');
  await runner.waitForOutput('err', /the previous one stays in use/);
  await lines.start('waits');
  await lines.waitForPid('pid');
  for (const [text, state] of [
    ['', 'paused'],
    [waits, 'scheduled'],
    [line('new', 'true'), 'paused'],
  ] as const) {
    reload(text);
    await waitForState('waits', state);
  }
  await waitForState('idle', 'cancelled');
  writeFileSync(path('go'), '');
  await waitForState('waits', 'cancelled');
  assert.equal((await lines.waitForEnd('waits')).state, 'succeeded');
  assert.equal((await client.get(foreign.id))?.state, 'scheduled');

  reload(waits);
  await waitForState('waits', 'scheduled');
  await lines.start('waits');
  await lines.waitForPid('pid');
  runner.kill('SIGTERM');
  await runner.waitForOutput('err', /waiting for running commands \(1\)/);
  writeFileSync(path('go'), '');
  const { code, out, err } = await runner.exited;
  assert.deepEqual([code, out.match(/waits: exit status 0/g)?.length], [0, 2], err);
});

test('a cancellation and a killed runner end the whole process group', async (t) => {
  const names = ['cancelled', 'orphaned'];
  const crontab = names.map((name) => line(name, `sleep 600 & echo $! > ${name}; wait`)).join('');
  const { runner, client, describe, ...lines } = await startRunner(t, crontab);
  for (const name of names) await lines.start(name);
  const [cancelled = '', orphaned = ''] = await Promise.all(names.map(lines.waitForPid));
  await client.cancel({ key: 'cron:cancelled' });
  await until(() => !isAlive(cancelled), describe);
  assert.ok(isAlive(orphaned));
  runner.kill('SIGKILL');
  await until(() => !isAlive(orphaned), describe);
});

test('a child that ignores SIGTERM is killed, even if the command itself has exited', async () => {
  const stop = new AbortController();
  const output = new CommandOutput('job', () => stop.abort());
  const streams = await openCommandStreams('', [output], async () => {});
  const args = ['-c', `sh -c 'trap "" TERM; echo $$; exec sleep 600' & wait`];
  const invocation = { file: '/bin/sh', args, env: { PATH: process.env.PATH }, cwd: '/', input: '' };
  assert.deepEqual(await new ProcessGroups(100).run(invocation, streams, stop.signal), { signal: 'SIGTERM' });
  assert.match(output.tail, /^\d+$/);
  await until(
    () => !isAlive(output.tail),
    () => output.tail,
  );
});
