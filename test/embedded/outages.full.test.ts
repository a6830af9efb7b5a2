import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { until } from '../harness/wait.ts';
import { startCallbackTarget } from './callback-target.ts';

async function setUp(t: TestContext) {
  const clock = movableClock();
  const target = await startCallbackTarget();
  t.after(() => target.close());
  const node = await startNode({ clock, log: () => {} });
  t.after(() => node.stop());
  const requestsTo = (path: string) => target.received.filter((request) => request.path === path);
  return { clock, target, client: node.client, requestsTo };
}

test('runs wait while a health check fails, and are delivered as first attempts once it passes', async (t) => {
  const { clock, target, client, requestsTo } = await setUp(t);
  let isHealthy = false;
  target.respond = ({ path }) => (path === '/health' && !isHealthy ? 503 : 204);
  await client.setHealthCheck(`${target.url}/app`, `${target.url}/health`);
  const listOutages = async () =>
    (await client.targets()).items
      .filter(({ state }) => state === 'down')
      .map(({ target: name, reason, waiting }) => [name, reason, waiting]);
  await until(
    async () => (await listOutages()).length > 0,
    () => 'the health check does not fail',
  );
  const headers = { authorization: 'Bearer of-the-task', 'x-tenant': 'shop' };
  for (const delivery of ['at_least_once', 'at_least_once', 'at_most_once'] as const)
    await client.create({ schedule: clock.now(), delivery, callback: { url: `${target.url}/app/sync`, headers } });
  await client.create({ schedule: clock.now(), callback: { url: `${target.url}/application` } });
  await clock.advance('1m');
  assert.deepEqual(await listOutages(), [[`${target.url}/app`, '503', 3]]);
  assert.deepEqual([requestsTo('/app/sync').length, requestsTo('/application').length], [0, 1]);

  isHealthy = true;
  await clock.advance('15s');
  assert.deepEqual(
    requestsTo('/app/sync').map((request) => [request.headers['xcron-attempt'], request.headers['x-tenant']]),
    Array.from({ length: 3 }, () => ['1', 'shop']),
  );
  assert.deepEqual(await listOutages(), []);
  assert.ok(requestsTo('/health').length > 2);
  for (const { method, headers: sent, body } of requestsTo('/health')) {
    const taskHeaders = Object.keys(sent).filter(
      (name) => name in headers || /^(xcron|webhook|idempotency)-/.test(name),
    );
    assert.deepEqual([method, taskHeaders, body], ['GET', [], '']);
  }
});

test('without a health check, a target that is down receives only callbacks, and no OPTIONS probes', async (t) => {
  const { clock, target, client } = await setUp(t);
  target.respond = () => 502;
  for (const delivery of ['at_least_once', 'at_most_once'] as const)
    for (let count = 0; count < 6; count += 1)
      await client.create({ schedule: clock.now(), delivery, callback: { url: `${target.url}/app` } });
  await clock.advance('2m');
  assert.equal((await client.targets()).items[0]?.state, 'down');
  target.respond = () => 204;
  await clock.advance('1h');
  assert.deepEqual((await client.targets()).items, []);
  const kinds = target.received.map(({ method, path, headers }) => `${method} ${path} ${'xcron-task-id' in headers}`);
  assert.deepEqual(new Set(kinds), new Set(['POST /app true']));
});
