import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { serveCluster } from '../../../harness/served-cluster.ts';

const START_MS = Date.UTC(2027, 0, 1);
const URL = 'http://shop.test/run';

/** `disks` has the size of each node's disk. A node with null reports no host status. */
async function start(t: TestContext, disks: Record<string, number | null> = { n1: 6e9 }) {
  const settingsOf = (nodeId: string) => ({
    readHost() {
      const totalBytes = disks[nodeId] ?? null;
      if (totalBytes === null) return null;
      return { disk: { totalBytes, freeBytes: totalBytes, stateBytes: 0, lentBytes: 0 }, certificateExpiresAtMs: null };
    },
  });
  const served = await serveCluster(Object.keys(disks), START_MS, undefined, { settingsOf });
  t.after(() => served.stop());
  const { request, clock } = served;
  await clock.advance(3_000);
  return {
    ...served,
    status: async () => (await request('GET', '/v1/cluster')).json,
    set: (json: object) => request('POST', '/v1/cluster/set-retention', { json }),
    listIds: async () => (await request('GET', '/v1/tasks?limit=500')).json.items.map(({ id }) => id),
    /** Runs a task of 120 KB, which is a job if `fields` names it `shop:send`. */
    async run(fields: object = {}): Promise<string> {
      const callback = { url: URL, body: { job: 'send', data: 'x'.repeat(120_000) } };
      const response = await request('POST', '/v1/tasks', { json: { schedule: 'now', callback, ...fields } });
      assert.equal(response.status, 201, response.text);
      await clock.advance(500);
      return response.json.id;
    },
  };
}

test('a new cluster takes a sixth of its smallest disk, and only an operator changes that', async (t) => {
  const disks: Record<string, number | null> = { n1: 12e9, n2: 6e9, n3: 9e9 };
  const { status, set, loseLeader, clock } = await start(t, disks);
  assert.equal((await status()).retention.size_bytes, 1e9);
  disks.n2 = 3e9;
  await loseLeader();
  await clock.advance(3_000);
  assert.equal((await status()).retention.size_bytes, 1e9);
  await set({ size: 'auto' });
  disks.n3 = null;
  await clock.advance(5_000);
  assert.equal((await status()).retention.size_bytes, 5e8);
  assert.match((await set({ size: 'auto' })).text, /n3 has not reported the size of its disk/);
  await set({ size: 'off' });
  await loseLeader();
  await clock.advance(3_000);
  assert.equal((await status()).retention.size_bytes, undefined);
});

test('a new cluster waits a minute for a voter that reports no disk', async (t) => {
  const { status, clock } = await start(t, { n1: 6e9, n2: null });
  assert.equal((await status()).retention.size_bytes, undefined);
  await clock.advance(60_000);
  assert.equal((await status()).retention.size_bytes, 1e9);
});

test('a size needs a unit, and is shown in a form that can be set again', async (t) => {
  const { status, set } = await start(t);
  for (const size of ['500', 500, '5m', '0GB', '0.5MB', '-1GB', '1001TB', null])
    assert.ok((await set({ size })).status >= 400, String(size));
  for (const [size, bytes] of Object.entries({ '1.5 GB': 1.5e9, '2GiB': 2 ** 31, '1.1GiB': 1_181_116_006 })) {
    await set({ size });
    const { retention } = await status();
    assert.equal(retention.size_bytes, bytes);
    assert.equal((await set({ size: retention.size })).json.changed, false);
  }
});

test('the limit deletes the oldest work of any retention after a minute, and reports the short history', async (t) => {
  const { run, set, status, listIds, clock } = await start(t);
  const kinds = [{}, { name: 'shop:send', retention: '2d' }, { name: 'shop:send' }];
  const ids: string[] = [];
  for (const fields of [...kinds, ...kinds, ...kinds, ...kinds]) ids.push(await run(fields));
  await set({ size: '1MB' });
  await clock.advance(50_000);
  assert.deepEqual(await listIds(), ids);
  assert.equal((await status()).retention.kept_ms, undefined);
  await clock.advance(30_000);
  assert.deepEqual(await listIds(), ids.slice(4));
  const { retention, problems } = await status();
  assert.ok(retention.kept_ms > 84_000 && retention.kept_ms < 85_000, String(retention.kept_ms));
  assert.deepEqual(
    problems.map(({ kind }) => kind),
    ['history_short'],
  );

  await set({ size: '1GB' });
  await clock.advance(6_000);
  assert.deepEqual([(await status()).retention.kept_ms, (await status()).problems], [undefined, []]);
});

test('finished_http_tasks deletes stored one-time tasks, except those with a key or a failed run', async (t) => {
  const { run, set, listIds, clock, cluster } = await start(t);
  await run();
  const kept = [
    await run({ key: 'k' }),
    await run({ name: 'shop:send' }),
    await run({ schedule: '@every 1s', max_runs: 1 }),
  ];
  await clock.advance(2_000);
  cluster.setTargetStatus(400);
  kept.push(await run({ retry: { attempts: 1 } }));
  await clock.advance(70_000);
  assert.match((await set({ finished_http_tasks: '59s' })).text, /finished_http_tasks must be from 1m to 7d/);
  assert.equal((await listIds()).length, 5);
  await set({ finished_http_tasks: '1m' });
  await clock.advance(6_000);
  assert.deepEqual(await listIds(), kept);
});

test('a repeated createTask returns the id of its deleted task, and creates none', async (t) => {
  const { request, set, listIds, clock } = await start(t);
  const json = { type: 2, format: String(START_MS / 1_000 + 30), callback: { url: URL } };
  const create = async () =>
    (await request('POST', '/xcron/createTask', { json, headers: { 'idempotency-key': 'order-1' } })).json;
  const first = await create();
  assert.equal(first.code, 0, JSON.stringify(first));
  await set({ finished_http_tasks: '1m' });
  await clock.advance(110_000);
  const { code, data } = await create();
  assert.deepEqual([code, data, await listIds()], [0, first.data, []]);
});

test('a cluster that has run without a size limit gets none from a new leader', async (t) => {
  const host = { disk: { totalBytes: 6e9, freeBytes: 6e9, stateBytes: 0, lentBytes: 0 }, certificateExpiresAtMs: null };
  let settings = {};
  const served = await serveCluster(['n1'], START_MS, undefined, { settingsOf: () => settings });
  t.after(() => served.stop());
  await served.clock.advance(3_000);
  settings = { readHost: () => host };
  await served.loseLeader();
  await served.clock.advance(3_000);
  assert.equal((await served.request('GET', '/v1/cluster')).json.retention.size, undefined);
});
