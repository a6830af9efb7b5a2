import assert from 'node:assert/strict';
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, describe, type TestContext, test } from 'node:test';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { nodeFlags } from '../../src/cli/launch/runtime.mjs';
import { connect, type NewTask } from '../../src/client/client.ts';
import { line } from '../cli/cron/runner-fixture.ts';
import { sendJson, tryCreateTask, YEARLY_TASK } from '../harness/client.ts';
import { captureChildOutput, startNodeProcess } from '../harness/node-process.ts';
import { portOf, reservePort } from '../harness/ports.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { openSink } from '../harness/sink.ts';
import { waitFor } from '../harness/wait.ts';
import { ensurePackage } from './built-package.ts';
import { cleanEnvironment } from './clean-environment.ts';
import { takeLastBytes } from './full-volume/fill.ts';
import { type Relay, startRelay } from './mail/relay.ts';

/** Not in `--mail-allow`, from which the node's own URLs are exempt. */
const OPERATOR = 'ops@operator.example';
const ALERT_FLAGS = ['--on-failure-url', `mailto:${OPERATOR}`, '--on-target-url', `mailto:${OPERATOR}`];
const folder = mkdtempSync(join(tmpdir(), 'xcron-mail-'));
const program = join(folder, 'node_modules/.bin/xcron');
const createFolder = (): string => mkdtempSync(join(folder, 'part-'));
const repairedTaskIds = new Set<unknown>();
const target = createServer(({ headers }, response) => {
  if (repairedTaskIds.has(headers['xcron-task-id'])) response.end('done');
  else response.writeHead(400).end('no table "invoices"\r\n.\r\n数据库错误');
});

const failingTask = (name: string, recipients: string): NewTask => ({
  name,
  schedule: 'now',
  callback: { url: `http://127.0.0.1:${portOf(target)}/` },
  on_failure: { url: `mailto:${recipients}`, recovered: true },
});

async function startNode(
  t: TestContext,
  relay: Relay,
  options: Parameters<typeof startNodeProcess>[1] = {},
  volume = createFolder(),
) {
  const flags = [...relay.flags, ...ALERT_FLAGS, ...(options.flags ?? [])];
  const node = await startNodeProcess(join(volume, 'data'), {
    ...options,
    program,
    flags,
    environment: relay.environment,
  });
  t.after(() => node.kill('SIGKILL'));
  return { ...node, client: connect({ url: node.url }) };
}

describe('mail from the installed package', { concurrency: true }, () => {
  before(async () => {
    writeFileSync(join(folder, 'package.json'), '{}');
    const install = ['install', '--no-audit', '--no-fund', '--prefer-offline', ensurePackage()];
    execFileSync('npm', install, { cwd: folder, env: cleanEnvironment() });
    await once(target.listen(0, '127.0.0.1'), 'listening');
  });
  after(() => {
    target.close();
    removeOwn(folder);
  });

  test('a failure, a recovery and an outage say what has happened', async (t) => {
    const relay = await startRelay(t, createFolder());
    const { client, url } = await startNode(t, relay);
    const down = `127.0.0.1:${await reservePort()}`;
    for (let count = 0; count < 5; count += 1)
      await client.create({ schedule: 'now', callback: { url: `http://${down}/` } });
    for (const name of ['Close the books', '每日对账与发票生成（华东区域）']) {
      const { id } = await client.create({
        ...failingTask(name, 'ann@example.com,bob@example.com'),
        schedule: NEVER_DUE,
      });
      await client.run(id);
      const failure = await relay.read('ann@example.com', new RegExp(`${url}/#/tasks/${id}/runs/1`));
      assert.deepEqual(failure.recipients, ['ann@example.com', 'bob@example.com']);
      assert.match(failure.headers.Subject, new RegExp(`${name}.*failed`));
      assert.match(failure.text, /400.*no table "invoices".*数据库错误/s);
      repairedTaskIds.add(id);
      await client.run(id);
      const recovery = await relay.read('ann@example.com', new RegExp(`${id}/runs/2`));
      assert.match(recovery.headers.Subject, new RegExp(`${name}.*recovered`));
    }
    assert.match((await relay.read(OPERATOR, new RegExp(down))).headers.Subject, /down/);
  });

  test('a relay that accepts only XOAUTH2 gets alerts, also after the token has expired', async (t) => {
    const lifetimeSeconds = 8;
    const issued: { token: string; response: string; expiresAtMs: number }[] = [];
    let isRefusing = true;
    const provider = createServer(async (request, reply) => {
      const body = await text(request);
      if (request.url === '/verify') {
        const isValid = !isRefusing && issued.some((one) => one.response === body && Date.now() < one.expiresAtMs);
        return reply.end(isValid ? '' : `${btoa(body).replace(/.{1,70}/g, '535-5.7.3 $&\r\n')}535 5.7.3 Refused`);
      }
      const token = randomBytes(1_500).toString('base64url');
      const response = `user=xcron@example.com\x01auth=Bearer ${token}\x01\x01`;
      issued.push({ token, response, expiresAtMs: Date.now() + lifetimeSeconds * 1_000 });
      return reply.end(JSON.stringify({ access_token: token, expires_in: lifetimeSeconds }));
    });
    await once(provider.listen(0, '127.0.0.1'), 'listening');
    t.after(() => provider.close());
    const relay = await startRelay(t, createFolder(), `http://127.0.0.1:${portOf(provider)}`);
    const volume = createFolder();
    const { client, url, output } = await startNode(t, relay, { flags: ['--log-level', 'debug'] }, volume);
    const readTrace = async () => (await fetch(`${url}/v1/debug/trace`)).text();
    // The first request turns tracing on.
    await readTrace();
    const command = captureChildOutput(
      spawn(process.execPath, [program, 'notification', 'test', '--url', 'mailto:ann@example.com'], {
        env: { ...cleanEnvironment(), XCRON_SERVER: url },
      }),
    );
    await command.ended;
    assert.match(command.output(), /see --smtp-oauth.*535.*\(not shown\) Refused/);
    const trace = await readTrace();
    isRefusing = false;
    await client.create(failingTask('Before', 'ann@example.com'));
    await relay.read('ann@example.com', /Before/);
    await waitFor(() => issued.every(({ expiresAtMs }) => expiresAtMs < Date.now()), output);
    await client.create(failingTask('After', 'bob@example.com'));
    await relay.read('bob@example.com', /After/);
    const files = readdirSync(volume, { recursive: true, withFileTypes: true }).filter((file) => file.isFile());
    const stored = files.map((file) => readFileSync(join(file.parentPath, file.name), 'latin1'));
    const written = [output(), command.output(), trace, await readTrace(), ...stored].join();
    for (const { token, response } of issued)
      for (const fragment of `${token}${btoa(response).slice(48)}`.match(/.{20}/g) ?? [])
        assert.ok(!written.includes(fragment));
  });

  test('a crontab line alerts its MAILTO, and otherwise the operator', async (t) => {
    const cwd = createFolder();
    const relay = await startRelay(t, cwd);
    const failing = (name: string): string => line(name, `echo starting; echo "${name}: no space left" >&2; exit 3`);
    const values = { backup: '"ann@example.com, bob@example.com"', local: 'root', refused: 'eve@other.example' };
    const lines = Object.entries(values).map(([name, value]) => `MAILTO=${value}\n${failing(name)}`);
    writeFileSync(join(cwd, 'crontab'), lines.join(''));
    const token = randomUUID();
    const args = ['cron', 'crontab', '--mailto', '--http-port', '0', ...relay.flags, ...ALERT_FLAGS];
    const env = { ...cleanEnvironment(), ...relay.environment, XCRON_API_TOKEN: token };
    const runner = captureChildOutput(spawn(process.execPath, [...nodeFlags(args), program, ...args], { cwd, env }));
    t.after(() => runner.process.kill('SIGKILL') && runner.ended);
    const url = await waitFor(
      () => /dashboard at (\S+)\/.*registered as cron:refused/s.exec(runner.output())?.[1],
      runner.output,
    );
    const client = connect({ url, token });
    for (const name of Object.keys(values)) await client.run({ key: `cron:${name}` });
    const mail = await relay.read('bob@example.com', /backup: no space left/);
    assert.match(mail.headers.Subject, /cron:backup/);
    assert.match(mail.text, /crontab:3/);
    await relay.read(OPERATOR, /local: no space left/);
    await relay.read(OPERATOR, /refused: no space left/);
    assert.match(runner.output(), /refuses MAILTO.*--mail-allow/);

    writeFileSync(join(cwd, 'crontab'), `${failing('backup')}MAILTO=dev@example.com\n${failing('refused')}`);
    runner.process.kill('SIGHUP');
    await waitFor(() => runner.output().includes('changed cron:refused'), runner.output);
    assert.equal((await client.get({ key: 'cron:backup' }))?.on_failure, null);
    assert.deepEqual((await client.get({ key: 'cron:refused' }))?.on_failure, { url: 'mailto:dev@example.com' });
  });

  test('a node reports its full disk', async (t) => {
    if (spawnSync('unshare', ['--mount', 'true']).status !== 0)
      return t.skip('a mount namespace needs root and unshare');
    const relay = await startRelay(t, createFolder());
    const volume = createFolder();
    const wrap = [
      'unshare',
      '--mount',
      '--fork',
      'sh',
      '-c',
      'mount -t tmpfs -o size=64m tmpfs "$0" && exec "$@"',
      volume,
    ];
    const node = await startNode(t, relay, { wrap }, volume);
    takeLastBytes(`/proc/${node.pid}/root${volume}`);
    const large = { ...YEARLY_TASK, callback: { ...YEARLY_TASK.callback, body: 'x'.repeat(100_000) } };
    await waitFor(async () => {
      // The node may close the connection when its write fails.
      await tryCreateTask(node.url, large).catch(() => {});
      return node.output().includes('the disk is full');
    }, node.output);
    assert.match(
      (await relay.read(OPERATOR, /is full.*starts no runs\s+Time: 2.+ UTC\s+Host: \S+\s+Data directory: \//)).headers
        .Subject,
      /disk/,
    );
  });

  test('a mail outlasts a stopped relay and a killed leader', async (t) => {
    const relay = await startRelay(t, createFolder());
    const nats = await startNatsServer();
    t.after(() => nats.kill('SIGKILL'));
    const ids = ['n1', 'n2', 'n3'];
    const flags = ['--nats-url', nats.url, '--peers', ids.join()];
    const nodes = await Promise.all(ids.map((id) => startNode(t, relay, { flags: [...flags, '--node-id', id] })));
    const logs = (): string => nodes.map((node) => node.output()).join('\n');
    const client = connect({ url: nodes.map(({ url }) => url) });
    await relay.stop();
    await client.create(failingTask('Export', 'ann@example.com'));
    const notice = await waitFor(async () => (await client.list({ tag: 'xcron:notice' }).next()).value, logs);
    await waitFor(async () => JSON.stringify(await client.execution(notice.id, 1)).includes('connect_refused'), logs);
    const leader = await waitFor(async () => {
      const status = await sendJson<{ leader_id: string }>('GET', `${nodes[0]?.url}/v1/cluster`);
      return nodes[ids.indexOf(status.leader_id)];
    }, logs);
    await leader.kill('SIGKILL');
    await relay.start();
    await relay.read('ann@example.com', /Export/);
  });

  test('a 4xx is retried, a 5xx is an incident, and a hanging relay delays no callback', async (t) => {
    const relay = await startRelay(t, createFolder());
    const { client, output } = await startNode(t, relay);
    await client.create(failingTask('Deferred', 'busy@example.com'));
    await relay.read('busy@example.com', /Deferred/);
    assert.match(relay.output(), /^deferred$/m);

    await client.create(failingTask('Rejected', 'unknown@example.com'));
    const incident = await waitFor(
      async () => (await client.health()).incidents.find(({ kind }) => kind === 'notification_failed'),
      output,
    );
    assert.match(JSON.stringify(incident), /550 5\.1\.1 No such mailbox/);

    for (const name of ['One', 'Two', 'Three']) await client.create(failingTask(name, 'slow@example.com'));
    await waitFor(() => relay.output().includes('hanging'), relay.output);
    const sink = await openSink();
    t.after(() => sink.close());
    const { id } = await client.create({ schedule: 'now', callback: { url: sink.url } });
    await waitFor(() => sink.taskIds.has(id), output);
    assert.doesNotMatch(relay.output(), /abandoned/);
  });
});
