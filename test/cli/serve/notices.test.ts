import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import type { ServerResponse } from 'node:http';
import { join } from 'node:path';
import { test } from 'node:test';
import { verifyCallback } from '../../../src/webhook/webhook.ts';
import { startHttpTarget } from '../../dispatch/targets.ts';
import { until } from '../../whole/serving.ts';
import { serveHere } from '../../whole/serving-here.ts';
import { runHere, start, temporaryDirectory } from '../running.ts';

const KEY = Buffer.alloc(32, 3).toString('base64');

/** Notices about failures and successes arrive once each, although the node is killed in between. */
test('who is to be told is told, signed, and once until the task succeeds', async (t) => {
  const directory = temporaryDirectory(t);
  let isWell = false;
  const target = await startHttpTarget(t, (_, response) => {
    response.statusCode = isWell ? 200 : 400;
    response.end('no such invoice');
  });
  const told = await startHttpTarget(t);
  const common = await startHttpTarget(t);
  const flags = ['serve', '--http-port', '0', '--data-dir', 'd', '--on-failure-url', common.url];
  const serving = async () => {
    const node = start(t, flags, { directory, environment: { XCRON_SECRET_BILLING: KEY } });
    const [, url = ''] = await node.until('out', /listens on (http:\S+)/);
    await node.until('err', /"msg":"ready"/);
    return { node, url, cli: (...args: string[]) => runHere([...args, '--server', url]) };
  };
  const first = await serving();
  const create = async (key: string, ...more: string[]): Promise<void> => {
    const given = ['--key', key, '--schedule', '0 0 1 1 *', '--url', target.url];
    const made = await first.cli('task', 'create', ...given, ...more);
    assert.equal(made.code, 0, made.err);
  };
  await create('own', '--signature', 'billing', '--on-failure', told.url, '--on-success', told.url);
  await create('plain');
  const runs = async (cli: typeof first.cli, key: string, count: number): Promise<void> => {
    const before = target.received.length;
    for (let at = 0; at < count; at += 1) assert.equal((await cli('task', 'run', `key:${key}`)).code, 0);
    await until(
      () => target.received.length === before + count,
      () => `${target.received.length} callbacks`,
    );
  };
  await runs(first.cli, 'own', 3);
  await runs(first.cli, 'plain', 2);
  await until(
    () => told.received.length === 1 && common.received.length === 1,
    () => `${told.received.length} ${common.received.length}`,
  );
  const [notice] = told.received;
  assert.ok(notice !== undefined);
  const { type, task, response } = verifyCallback({ ...notice, secret: KEY }).json as Record<
    string,
    Record<string, unknown>
  >;
  assert.deepEqual(
    [type, task?.key, response],
    ['execution.failed', 'own', { status: 400, excerpt: 'no such invoice' }],
  );
  assert.equal(JSON.parse(common.received[0]?.body.toString() ?? '').task.key, 'plain');

  // A run whose result is not on disk yet would be sent again after the kill.
  const underWay = async (): Promise<number> => (await (await fetch(`${first.url}/v1/running`)).json()).items.length;
  while ((await underWay()) > 0);
  first.node.kill('SIGKILL');
  await first.node.ended;
  const second = await serving();
  await runs(second.cli, 'own', 1);
  isWell = true;
  await runs(second.cli, 'own', 1);
  await until(
    () => told.received.length === 2,
    () => `${told.received.length} notices`,
  );
  isWell = false;
  await runs(second.cli, 'own', 1);
  await until(
    () => told.received.length === 3,
    () => `${told.received.length} notices`,
  );
  const types = told.received.map(({ body }) => JSON.parse(body.toString()).type);
  assert.deepEqual(types, ['execution.failed', 'execution.succeeded', 'execution.failed']);
  assert.equal(common.received.length, 1);
});

test('a notice is seen by those who see its task, and nothing that is done to a tag is done to it', async (t) => {
  const directory = temporaryDirectory(t);
  const target = await startHttpTarget(t, (_, response) => response.writeHead(400).end());
  // The notice is tried again for as long as the test takes.
  const told = await startHttpTarget(t, (_, response) => response.writeHead(503, { 'retry-after': '3600' }).end());
  const node = await serveHere(join(directory, 'd'), {});
  t.after(() => node.kill('SIGTERM'));
  const file = join(directory, 'tasks.yaml');
  const task = { key: 'own', schedule: '0 0 1 1 *', callback: { url: target.url }, on_failure: { url: told.url } };
  writeFileSync(file, JSON.stringify({ set: 'shop', tasks: [task] }));
  const cli = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await runHere([...args, '--server', node.url]);
    assert.equal(code, 0, err);
    return out;
  };
  await cli('apply', file);
  await cli('task', 'run', 'key:own');
  await until(
    () => told.received.length > 0,
    () => node.output(),
  );
  const states = async (query: string) => {
    const { items } = await (await fetch(`${node.url}/v1/tasks?${query}`)).json();
    return items.map(({ key, state, tags }: Record<string, unknown>) => [key, state, tags]);
  };
  const notice = [null, 'scheduled', ['xcron:notice', 'set:shop']];
  assert.deepEqual(await states('tag=xcron:notice'), [notice]);
  assert.deepEqual(await states('tag=set:shop'), [['own', 'scheduled', ['set:shop']]]);
  assert.match(await cli('apply', file, '--prune'), /^0 created · 0 changed · 1 unchanged · 0 cancelled$/m);
  await cli('task', 'pause', '--tag', 'set:shop');
  assert.deepEqual(await states('state=paused'), [['own', 'paused', ['set:shop']]]);
  await cli('task', 'cancel', '--tag', 'set:shop');
  assert.deepEqual(await states('tag=xcron:notice'), [notice]);
  await cli('task', 'cancel', '--tag', 'xcron:notice');
  assert.deepEqual(await states('state=scheduled'), []);
});

test('of two runs that succeed together after a failure, one is told as the recovery, with a secret in its header', async (t) => {
  const directory = temporaryDirectory(t);
  const held: ServerResponse[] = [];
  const target = await startHttpTarget(t, (_, response) => {
    if (target.received.length === 1) response.writeHead(400).end();
    else if (held.push(response) === 2) for (const one of held) one.end();
  });
  const told = await startHttpTarget(t);
  const node = await serveHere(join(directory, 'd'), {});
  t.after(() => node.kill('SIGTERM'));
  const headers = { authorization: 'Bearer $' + '{secret:test}' };
  const call = JSON.stringify({ url: told.url, headers, format: 'chat', recovered: true });
  const cli = async (...args: string[]) => {
    const { code, err } = await runHere([...args, '--server', node.url]);
    assert.equal(code, 0, err);
  };
  await cli('task', 'create', '--key', 'a', '--schedule', '0 0 1 1 *', '--url', target.url, '--on-failure', call);
  const tells = (count: number) =>
    until(
      () => told.received.length === count,
      () => `${told.received.length} notices\n${node.output()}`,
    );
  await cli('task', 'run', 'key:a');
  await tells(1);
  await cli('task', 'run', 'key:a');
  await cli('task', 'run', 'key:a');
  await tells(2);
  await until(
    async () => (await (await fetch(`${node.url}/v1/running`)).json()).items.length === 0,
    () => node.output(),
  );
  assert.deepEqual(
    told.received.map(({ body }) => JSON.parse(body.toString()).text),
    ['Task a has failed: the target answered 400', 'Task a works again'],
  );
  const secret = Buffer.alloc(32, 7).toString('base64');
  for (const { headers: sent } of told.received) assert.equal(sent.authorization, `Bearer ${secret}`);
});
