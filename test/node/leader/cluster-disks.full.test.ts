import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { DiskStatus } from '../../../src/store/disk-rule.ts';
import { describeKeptHistory } from '../../../src/tasks/retention/size-limit.ts';
import { serveCluster } from '../../harness/served-cluster.ts';
import { createDisk } from '../../support/disk-status.ts';

const EMPTY = createDisk({});
const FULL = createDisk({ state: 300 });
const withFree = (free: number) => createDisk({ other: 870 - free, lent: 870 - free });
/** It has room for a state of about 1 MB. */
const TINY = createDisk({ total: 6, state: 1, log: 0 });

async function start(t: TestContext, size = 'auto') {
  const nodeIds = ['n1', 'n2', 'n3'];
  const disks = new Map<string, DiskStatus | null>(nodeIds.map((nodeId) => [nodeId, EMPTY]));
  const { request, clock, cluster, stop } = await serveCluster(nodeIds, Date.UTC(2027, 0, 1), undefined, {
    settingsOf: (nodeId) => ({ readHost: () => ({ disk: disks.get(nodeId), certificateExpiresAtMs: null }) }),
  });
  t.after(stop);
  const operate = (name: string, json: object) => request('POST', `/v1/cluster/${name}`, { json });
  // No follower has reported its disk yet.
  assert.equal((await operate('set-retention', { size })).status, 200);
  const leaderId = () => cluster.leader()?.nodeId;
  const order = [leaderId(), ...nodeIds.filter((nodeId) => nodeId !== leaderId())];
  return {
    ...{ clock, cluster, operate, leaderId, order },
    status: async () => (await request('GET', '/v1/cluster')).json,
    countTasks: async () => (await request('GET', '/v1/tasks?limit=500')).json.items.length,
    create(schedule = 'now', bytes = 1) {
      const callback = { url: 'http://shop.test/run', body: { data: 'x'.repeat(bytes) } };
      return request('POST', '/v1/tasks', { json: { schedule, callback } });
    },
    /** The first disk is that of the first leader. */
    async setDisks(statuses: readonly (DiskStatus | null)[], forMs = 6_000) {
      for (const [at, disk] of statuses.entries()) disks.set(order[at], disk);
      await clock.advance(forMs);
    },
  };
}

test('an exhausted leader refuses one-time work until a member with room leads, but not a drained one', async (t) => {
  const { setDisks, create, clock, leaderId, order, operate } = await start(t);
  assert.equal((await operate('drain', { node_id: order[2] })).status, 200);
  await setDisks([withFree(60)], 1_500);
  assert.match((await create()).json.detail, new RegExp(`disk of node ${order[0]} is nearly full: `));
  assert.equal((await create('@daily')).status, 201);
  await clock.advance(4_000);
  assert.deepEqual([leaderId(), (await create()).status], [order[1], 201]);
});

test('a burst counts before the disk shows it, and moves the leadership if it lasts', async (t) => {
  const { setDisks, create, clock, leaderId, order } = await start(t);
  await setDisks([withFree(101)]);
  assert.equal((await create('now', 600_000)).status, 201);
  assert.match((await create()).json.detail, /work of the last seconds/);
  for (let call = 0; call < 10; call += 1) {
    await clock.advance(500);
    await create();
  }
  assert.notEqual(leaderId(), order[0]);
});

test('work is refused only without a running quorum with room', async (t) => {
  const { setDisks, create, cluster, order } = await start(t);
  await setDisks([EMPTY, FULL, FULL]);
  assert.equal((await create()).status, 503);
  await setDisks([EMPTY, withFree(1), EMPTY]);
  assert.equal((await create()).status, 201);
  cluster
    .nodes()
    .find(({ nodeId }) => nodeId === order[2])
    .kill();
  await setDisks([]);
  assert.equal((await create()).status, 503);
});

for (const size of ['auto', '1GB', 'off'])
  test(`with the size ${size}, a full disk ${size === 'auto' ? 'refuses work and stops leading' : 'only warns'}`, async (t) => {
    const { setDisks, create, leaderId, order, status } = await start(t, size);
    await setDisks([FULL, FULL, FULL], 8_000);
    assert.deepEqual([(await create()).status, (await status()).problems.length], [size === 'auto' ? 503 : 201, 3]);
    await setDisks([FULL, EMPTY, EMPTY]);
    assert.equal(leaderId() === order[0], size !== 'auto');
  });

test('equally full disks keep their leader, also on both sides of a threshold', async (t) => {
  const { setDisks, status } = await start(t);
  const { term } = await status();
  await setDisks([260, 250, 250].map((state) => createDisk({ state })));
  await setDisks([95, 105, 105].map(withFree));
  await setDisks([withFree(60), withFree(60), EMPTY]);
  assert.equal((await status()).term, term);
});

test('only auto deletes below its limit, and only if a quorum reports a lasting shortage', async (t) => {
  const { setDisks, create, countTasks, operate, status } = await start(t, '1GB');
  for (let task = 0; task < 20; task += 1) await create('now', 100_000);
  await setDisks([TINY, TINY, TINY], 70_000);
  await setDisks([EMPTY, EMPTY, EMPTY], 2_000);
  await operate('set-retention', { size: 'auto' });
  for (const other of [EMPTY, null, { ...TINY, lentBytes: 1e9 }]) await setDisks([TINY, other, EMPTY], 7_000);
  assert.equal(await countTasks(), 20);
  await setDisks([TINY, TINY, EMPTY], 12_000);
  assert.equal(await countTasks(), 11);
  // A follower learns the cause from the leader.
  await operate('transfer', {});
  await setDisks([], 3_000);
  assert.match(
    describeKeptHistory((await status()).retention),
    /^The disks have room for a state of 2MB\. xcron currently keeps/,
  );
});

test('history keeps a tenth of the limit beside unfinished tasks that exceed it', async (t) => {
  const { create, countTasks, clock } = await start(t, '1MB');
  for (let task = 0; task < 3; task += 1) await create('2028-01-01T00:00:00Z', 500_000);
  for (let task = 0; task < 10; task += 1) await create('now', 20_000);
  await clock.advance(75_000);
  assert.equal(await countTasks(), 3 + 4);
});

test("a burst also counts against the followers' disks, and the refusal names one of them", async (t) => {
  const { setDisks, create, order } = await start(t);
  await setDisks([EMPTY, withFree(101), withFree(101)]);
  assert.equal((await create('now', 600_000)).status, 201);
  assert.match((await create()).json.detail, new RegExp(`disk of node ${order[1]} is nearly full once the work`));
});
