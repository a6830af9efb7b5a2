import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { verifyCallback } from '../../../src/webhook/webhook.ts';
import { serveInProcess } from '../../harness/in-process-node.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { until } from '../../harness/wait.ts';
import { startHttpTarget } from '../../node/delivery/http/test-servers.ts';
import { createTemporaryDirectory, runCliInProcess, spawnCli } from '../cli-harness.ts';

const KEY = Buffer.alloc(32, 3).toString('base64');

/** Each failure and success notification arrives exactly once, although the node is killed in between. */
test('a failure notification is signed, and sent only once until the task succeeds, even across a crash', async (t) => {
  const directory = createTemporaryDirectory(t);
  let isHealthy = false;
  const target = await startHttpTarget(t, (_, response) => {
    response.statusCode = isHealthy ? 200 : 400;
    response.end('no such invoice');
  });
  const notificationTarget = await startHttpTarget(t);
  const defaultTarget = await startHttpTarget(t);
  const flags = ['serve', '--http-port', '0', '--data-dir', 'd', '--on-failure-url', defaultTarget.url];
  const startServer = async () => {
    const node = spawnCli(t, flags, { directory, environment: { XCRON_SECRET_BILLING: KEY } });
    const [, url = ''] = await node.waitForOutput('out', /listens on (http:\S+)/);
    await node.waitForOutput('err', /"msg":"ready"/);
    return { node, url, cli: (...args: string[]) => runCliInProcess([...args, '--server', url]) };
  };
  const first = await startServer();
  const create = async (key: string, ...more: string[]): Promise<void> => {
    const given = ['--key', key, '--schedule', NEVER_DUE, '--url', target.url];
    const created = await first.cli('task', 'create', ...given, ...more);
    assert.equal(created.code, 0, created.err);
  };
  await create(
    'own',
    '--signature',
    'billing',
    '--on-failure',
    notificationTarget.url,
    '--on-success',
    notificationTarget.url,
  );
  await create('plain');
  const runTask = async (cli: typeof first.cli, key: string, count: number): Promise<void> => {
    const before = target.received.length;
    for (let at = 0; at < count; at += 1) assert.equal((await cli('task', 'run', `key:${key}`)).code, 0);
    await until(
      () => target.received.length === before + count,
      () => `${target.received.length} callbacks`,
    );
  };
  await runTask(first.cli, 'own', 3);
  await runTask(first.cli, 'plain', 2);
  await until(
    () => notificationTarget.received.length === 1 && defaultTarget.received.length === 1,
    () => `${notificationTarget.received.length} ${defaultTarget.received.length}`,
  );
  const [notification] = notificationTarget.received;
  assert.ok(notification !== undefined);
  const { type, task, response } = verifyCallback({ ...notification, secret: KEY }).json as Record<
    string,
    Record<string, unknown>
  >;
  assert.deepEqual(
    [type, task?.key, response],
    ['execution.failed', 'own', { status: 400, excerpt: 'no such invoice' }],
  );
  assert.equal(JSON.parse(defaultTarget.received[0]?.body.toString() ?? '').task.key, 'plain');

  // A run whose result is not yet on disk would be resent after the kill.
  const countInFlight = async (): Promise<number> =>
    (await (await fetch(`${first.url}/v1/running`)).json()).items.length;
  while ((await countInFlight()) > 0);
  first.node.kill('SIGKILL');
  await first.node.exited;
  const second = await startServer();
  await runTask(second.cli, 'own', 1);
  isHealthy = true;
  await runTask(second.cli, 'own', 1);
  await until(
    () => notificationTarget.received.length === 2,
    () => `${notificationTarget.received.length} notifications`,
  );
  isHealthy = false;
  await runTask(second.cli, 'own', 1);
  await until(
    () => notificationTarget.received.length === 3,
    () => `${notificationTarget.received.length} notifications`,
  );
  const types = notificationTarget.received.map(({ body }) => JSON.parse(body.toString()).type);
  assert.deepEqual(types, ['execution.failed', 'execution.succeeded', 'execution.failed']);
  assert.equal(defaultTarget.received.length, 1);
});

test('the internal task that sends a notification inherits its task’s tags, but lists and bulk actions by tag skip it', async (t) => {
  const directory = createTemporaryDirectory(t);
  const target = await startHttpTarget(t, (_, response) => response.writeHead(400).end());
  // The 503 keeps the notification pending for the rest of the test.
  const notificationTarget = await startHttpTarget(t, (_, response) =>
    response.writeHead(503, { 'retry-after': '3600' }).end(),
  );
  const node = await serveInProcess(join(directory, 'd'), {});
  t.after(() => node.kill('SIGTERM'));
  const file = join(directory, 'tasks.yaml');
  const task = {
    key: 'own',
    schedule: NEVER_DUE,
    callback: { url: target.url },
    on_failure: { url: notificationTarget.url },
  };
  writeFileSync(file, JSON.stringify({ set: 'shop', tasks: [task] }));
  const cli = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await runCliInProcess([...args, '--server', node.url]);
    assert.equal(code, 0, err);
    return out;
  };
  await cli('apply', file);
  await cli('task', 'run', 'key:own');
  await until(
    () => notificationTarget.received.length > 0,
    () => node.output(),
  );
  const states = async (query: string) => {
    const { items } = await (await fetch(`${node.url}/v1/tasks?${query}`)).json();
    return items.map(({ key, state, tags }: Record<string, unknown>) => [key, state, tags]);
  };
  const notification = [null, 'scheduled', ['xcron:notice', 'set:shop']];
  assert.deepEqual(await states('tag=xcron:notice'), [notification]);
  assert.deepEqual(await states('tag=set:shop'), [['own', 'scheduled', ['set:shop']]]);
  assert.match(await cli('apply', file, '--prune'), /^0 created · 0 changed · 1 unchanged · 0 cancelled$/m);
  await cli('task', 'pause', '--tag', 'set:shop');
  assert.deepEqual(await states('state=paused'), [['own', 'paused', ['set:shop']]]);
  await cli('task', 'cancel', '--tag', 'set:shop');
  assert.deepEqual(await states('tag=xcron:notice'), [notification]);
  await cli('task', 'cancel', '--tag', 'xcron:notice');
  assert.deepEqual(await states('state=scheduled'), []);
});

test('two concurrent successes after a failure send one recovery notification, with its secret header', async (t) => {
  const directory = createTemporaryDirectory(t);
  const pendingResponses: ServerResponse[] = [];
  const target = await startHttpTarget(t, (_, response) => {
    if (target.received.length === 1) response.writeHead(400).end();
    else if (pendingResponses.push(response) === 2) for (const one of pendingResponses) one.end();
  });
  const notificationTarget = await startHttpTarget(t);
  const node = await serveInProcess(join(directory, 'd'), {});
  t.after(() => node.kill('SIGTERM'));
  const headers = { authorization: 'Bearer $' + '{secret:test}' };
  const call = JSON.stringify({ url: notificationTarget.url, headers, format: 'chat', recovered: true });
  const cli = async (...args: string[]) => {
    const { code, err } = await runCliInProcess([...args, '--server', node.url]);
    assert.equal(code, 0, err);
  };
  await cli('task', 'create', '--key', 'a', '--schedule', NEVER_DUE, '--url', target.url, '--on-failure', call);
  const waitForNotifications = (count: number) =>
    until(
      () => notificationTarget.received.length === count,
      () => `${notificationTarget.received.length} notifications\n${node.output()}`,
    );
  await cli('task', 'run', 'key:a');
  await waitForNotifications(1);
  await cli('task', 'run', 'key:a');
  await cli('task', 'run', 'key:a');
  await waitForNotifications(2);
  await until(
    async () => (await (await fetch(`${node.url}/v1/running`)).json()).items.length === 0,
    () => node.output(),
  );
  assert.deepEqual(
    notificationTarget.received.map(({ body }) =>
      JSON.parse(body.toString())
        .text.split('\n')[0]
        .replace(/:\d+\/\w*/, ''),
    ),
    ['Task a (127.0.0.1) has failed: the target responded with 400', 'Task a (127.0.0.1) has recovered'],
  );
  const secret = Buffer.alloc(32, 7).toString('base64');
  for (const { headers: sent } of notificationTarget.received) assert.equal(sent.authorization, `Bearer ${secret}`);
});
