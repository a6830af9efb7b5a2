import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { PATHS_PER_TARGET_MAX } from '../../../../../src/node/observability/path-latency.ts';
import { ENTRY_VERSION } from '../../../../../src/tasks/log/entry-version.ts';
import type {
  CalendarListResponse,
  LimitListResponse,
  TargetStatsResponse,
} from '../../../../../src/ui/api/responses.ts';
import { type ClusterNode, startMemoryCluster } from '../../../../harness/memory-cluster.ts';
import { createManualClock } from '../../../../sim/year/manual-clock.ts';
import { createTestServer, type TestServer } from '../../test-server.ts';

const ROOT_TOKEN = 'correct-horse-battery-staple';
const START_MS = Date.parse('2027-01-04T00:00:00Z');
const LATENCY_MS = { slow: 3_000, hang: 25_000, other: 20 };

/** Starts three nodes, and sends all requests to a follower. A path that contains `slow` or `hang` responds late. */
async function startCluster(t: TestContext) {
  const clock = createManualClock(START_MS);
  const cluster = startMemoryCluster(
    ['n1', 'n2', 'n3'],
    clock,
    undefined,
    ENTRY_VERSION,
    ENTRY_VERSION,
    undefined,
    ({ url }) => (url.includes('slow') ? LATENCY_MS.slow : url.includes('hang') ? LATENCY_MS.hang : LATENCY_MS.other),
  );
  t.after(async () => {
    for (const node of cluster.nodes()) node.kill();
    await clock.advance(0);
  });
  while (cluster.leader() === undefined) await clock.advance(10);
  await clock.advance(2_000);
  const follower = cluster.nodes().find((node) => node !== cluster.leader()) as ClusterNode;
  const server = createTestServer({ node: follower.node, clock, token: ROOT_TOKEN });
  async function send(method: Parameters<TestServer['inject']>[0], path: string, json?: unknown, token = ROOT_TOKEN) {
    let isDone = false;
    const options = { headers: { authorization: `Bearer ${token}` }, ...(json === undefined ? {} : { json }) };
    const response = server.inject(method, `/v1${path}`, options).finally(() => {
      isDone = true;
    });
    while (!isDone) await clock.advance(1);
    return response;
  }
  async function expectOk<T>(...request: Parameters<typeof send>): Promise<T> {
    const { status, text } = await send(...request);
    assert.ok(status < 300, text);
    return JSON.parse(text) as T;
  }
  const get = <T>(path: string, token?: string) => expectOk<T>('GET', path, undefined, token);
  const create = (url: string, fields: object = {}, prefix = '') =>
    expectOk('POST', `${prefix}/tasks`, { schedule: 'in 1 second', callback: { url }, ...fields });
  const createToken = async (scope: object) =>
    (
      await expectOk<{ token: string }>('POST', '/tokens', {
        name: Object.keys(scope).join(),
        role: 'viewer',
        ...scope,
      })
    ).token;
  return { cluster, clock, follower, send, expectOk, get, create, createToken };
}

const YEARLY = { schedule: '0 0 1 1 *' };

test('latency by path covers the requests of all nodes, and omits ids and queries', async (t) => {
  const { cluster, clock, follower, get, create } = await startCluster(t);
  for (let user = 0; user < 12; user += 1) await create(`https://api.example/users/${user}?key=hidden`);
  await clock.advance(2_000);
  const successor = cluster.nodes().find((node) => node !== follower && node !== cluster.leader()) as ClusterNode;
  await Promise.all([cluster.leader()?.node.transferTo(successor.nodeId), clock.advance(1_000)]);
  await create('https://api.example/slow');
  await create('https://idle.example/', YEARLY);
  await clock.advance(8_000);
  assert.ok(new Set(cluster.sent.map(({ nodeId }) => nodeId)).size > 1, 'several nodes have sent callbacks');

  const { items, slow_paths: slowPaths } = await get<TargetStatsResponse>('/targets/stats');
  assert.deepEqual(
    items.map(({ target, state, tasks, requests }) => [target, state, tasks, requests]),
    [
      ['https://idle.example', 'up', 1, 0],
      ['https://api.example', 'up', 0, 13],
    ],
  );
  assert.deepEqual(
    items[1]?.paths.map(({ path, requests, p50_ms }) => [path, requests, p50_ms]),
    [
      ['/slow', 1, LATENCY_MS.slow],
      ['/users/*', 12, LATENCY_MS.other],
    ],
  );
  assert.deepEqual(
    slowPaths.map(({ target, path }) => target + path),
    ['https://api.example/slow'],
  );

  await clock.jump(2 * 3_600_000);
  await clock.advance(5_000);
  assert.deepEqual((await get<TargetStatsResponse>('/targets/stats')).slow_paths, []);
  assert.equal((await get<TargetStatsResponse>('/targets/stats?window=day')).slow_paths.length, 1);
});

test('the paths of a target beyond the maximum share one series', async (t) => {
  const { clock, get, expectOk } = await startCluster(t);
  const toLetters = (at: number): string => String(at).replace(/\d/g, (digit) => 'abcdefghij'.charAt(Number(digit)));
  const tasks = Array.from({ length: PATHS_PER_TARGET_MAX + 5 }, (_, at) => ({
    schedule: at < PATHS_PER_TARGET_MAX ? 'in 1 second' : 'in 3 seconds',
    callback: { url: `https://api.example/${toLetters(at)}${at < PATHS_PER_TARGET_MAX ? '' : 'slow'}` },
  }));
  await expectOk('POST', '/tasks/bulk', { tasks });
  await clock.advance(10_000);
  const { slow_paths: slowPaths } = await get<TargetStatsResponse>('/targets/stats');
  assert.deepEqual(
    slowPaths.map(({ path, requests }) => [path, requests]),
    [[null, 5]],
  );
});

test('runs beyond the concurrency of a target count as queued and not as in flight', async (t) => {
  const { clock, get, create, expectOk } = await startCluster(t);
  await expectOk('PUT', '/targets', { url: 'https://api.example', concurrency: 3 });
  for (let task = 0; task < 8; task += 1) await create('https://api.example/hang');
  await clock.advance(1_500);
  const [target] = (await get<TargetStatsResponse>('/targets/stats?target=https://api.example')).items;
  assert.deepEqual([target?.in_flight, target?.concurrency, target?.queued], [3, 3, 5]);
  assert.equal(target?.queues[0]?.blocked_by, 'target_concurrency');
});

test('a limit lists its holders and its queue, and the queue is unknown without a leader', async (t) => {
  const { cluster, clock, follower, get, create, expectOk } = await startCluster(t);
  await expectOk('POST', '/cluster/set-limit', { name: 'db', concurrency: 1 });
  await create('https://api.example/hang', { name: 'Vacuum', limit: 'db' });
  await create('https://api.example/report', { schedule: 'in 2 seconds', limit: 'db' });
  await clock.advance(4_000);
  const read = async () => (await get<LimitListResponse>('/limits?name=db')).items[0];
  const limit = await read();
  assert.deepEqual([limit?.in_use, limit?.queued, limit?.tasks], [1, 1, 2]);
  assert.deepEqual(
    limit?.holders.map(({ task }) => task.name),
    ['Vacuum'],
  );
  assert.equal(limit?.queues[0]?.blocked_by, 'limit_concurrency');

  for (const node of cluster.nodes()) if (node !== follower) node.kill();
  await clock.advance(5_000);
  const stale = await read();
  assert.deepEqual([stale?.in_use, stale?.queued], [1, null]);
  const [target] = (await get<TargetStatsResponse>('/targets/stats')).items;
  assert.deepEqual([target?.state, target?.queued, target?.in_flight], [null, null, null]);
});

test('a namespace token sees no target, path, worker, holder, calendar or name of another namespace', async (t) => {
  const { cluster, clock, send, get, create, createToken, expectOk } = await startCluster(t);
  cluster.setTargetStatus(({ url }) => (url.includes('broken') ? 502 : 200));
  await expectOk('POST', '/cluster/set-limit', { name: 'db', concurrency: 1 });
  await expectOk('PUT', '/targets', { url: 'https://rival-settings.example', concurrency: 3 });
  for (const path of ['/calendars/all', '/namespaces/mail/calendars/own', '/namespaces/rival/calendars/rival'])
    await expectOk('PUT', path, ['2027-12-24']);
  const rival = '/namespaces/rival';
  await create('https://rival.example/hang', { name: 'rival job', limit: 'db' }, rival);
  await create('https://shared.example/rival-slow', {}, rival);
  for (let task = 0; task < 12; task += 1) await create('https://shared.example/rival-broken', {}, rival);
  await create('xcron://jobs/rival', {}, rival);
  await create('https://shared.example/mail', { schedule: 'in 2 seconds', limit: 'db' }, '/namespaces/mail');
  await create('xcron://jobs/send', {}, '/namespaces/mail');
  await create('xcron://jobs/send', { ...YEARLY, except: ['all', 'own'] }, '/namespaces/mail');
  await clock.advance(8_000);
  const shared = await get<TargetStatsResponse>('/targets/stats?target=https://shared.example');
  assert.deepEqual(
    shared.items[0]?.outages.map(({ target }) => target),
    ['https://shared.example/rival-broken'],
  );

  const mail = await createToken({ namespace: 'mail' });
  for (const path of ['/targets/stats', '/limits', '/limits?name=db', '/calendars?usage=true', '/namespaces']) {
    assert.match((await send('GET', path)).text, /rival/);
    assert.doesNotMatch(JSON.stringify(await get(path, mail)), /rival/, path);
  }
  const { items } = await get<TargetStatsResponse>('/targets/stats', mail);
  assert.deepEqual(
    items.map(({ target, queued }) => [target, queued]),
    [
      ['xcron://jobs.mail', 1],
      ['https://shared.example', 1],
    ],
  );
  assert.deepEqual((await get<TargetStatsResponse>('/targets/stats?namespace=mail')).items, items);
  assert.deepEqual((await get<TargetStatsResponse>('/targets/stats?target=xcron://jobs.rival', mail)).items, []);
  const [limit] = (await get<LimitListResponse>('/limits', mail)).items;
  assert.deepEqual([limit?.in_use, limit?.queued, limit?.holders], [1, 1, []]);
  const calendars = await get<CalendarListResponse>('/calendars?usage=true', mail);
  assert.deepEqual(
    calendars.items.map(({ name, tasks }) => [name, tasks]),
    [
      ['all', 1],
      ['own', 1],
    ],
  );
  assert.deepEqual(await get('/namespaces', mail), { items: [{ name: 'mail', tasks: 3 }], complete: true });

  const tagged = await createToken({ tags: ['reports'] });
  assert.deepEqual(await get('/namespaces', tagged), { items: [], complete: true });
  for (const path of ['/targets/stats', '/limits']) {
    assert.equal((await send('GET', `${path}?namespace=rival`, undefined, mail)).status, 403);
    assert.equal((await send('GET', path, undefined, tagged)).status, 403);
  }
});
