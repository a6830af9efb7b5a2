import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { SchedulerNode } from '../../../src/node/api.ts';
import { createRandom } from '../../../src/sim/random.ts';
import type { CreateTask, TaskDraft } from '../../../src/tasks/decide/command.ts';
import { createTestServer, type TestServer } from '../../api/http/test-server.ts';
import { by, committedTaskIdOf, followerOf, leaderOf } from '../../harness/cluster-actions.ts';
import { startMemoryCluster } from '../../harness/memory-cluster.ts';
import { withNode } from '../../harness/running-node.ts';
import { createManualClock } from '../../sim/year/manual-clock.ts';
import { draft } from '../../tasks/scenario.ts';

/** Invariant I13. */

const ROOT_TOKEN = 'correct-horse-battery-staple';
const LATER = '2099-01-01T00:00:00Z';

const creation = (fields: Partial<TaskDraft> = {}): CreateTask => ({
  type: 'CreateTask',
  draft: draft({ namespace: 'mail', schedule: LATER, ...fields }),
  idempotency: null,
});
const setTaskQuota = (node: SchedulerNode, tasks: number | null) =>
  node.operate({ type: 'set-quota', namespace: 'mail', changes: { tasks } }, by, null);

async function startCluster(t: TestContext) {
  const clock = createManualClock(Date.parse('2027-01-04T00:00:00Z'));
  const cluster = startMemoryCluster(['n1', 'n2', 'n3'], clock);
  t.after(async () => {
    for (const node of cluster.nodes()) node.kill();
    await clock.advance(0);
  });
  while (cluster.leader() === undefined) await clock.advance(10);
  await clock.advance(2_000);
  async function settle<T>(promise: Promise<T>): Promise<T> {
    let isDone = false;
    const done = promise.finally(() => {
      isDone = true;
    });
    while (!isDone) await clock.advance(1);
    return done;
  }
  return { clock, cluster, settle };
}

for (const seed of [1, 2, 3])
  test(`concurrent writes fill the quota exactly, also across a failover (seed ${seed})`, async (t) => {
    const { clock, cluster, settle } = await startCluster(t);
    const random = createRandom(seed, 'quota');
    const { node } = followerOf(cluster);
    const leader = leaderOf(cluster);
    await settle(setTaskQuota(node, 25));
    const failoverAt = Math.floor(random.between(2, 12));
    const writes: Promise<unknown>[] = [];
    for (let step = 0; step < 40; step += 1) {
      if (step === failoverAt) leader.kill();
      const key = `task-${step}`;
      const choice = random.next();
      if (choice < 0.3) writes.push(node.submitMany([creation(), creation(), creation({ key })], by));
      else if (choice < 0.6)
        writes.push(node.submit({ type: 'PutTask', draft: { ...creation().draft, key }, version: null }, by));
      else writes.push(node.submit(creation(), by));
      if (random.next() < 0.5) await clock.advance(1);
    }
    await settle(Promise.all(writes));
    await clock.advance(5_000);
    await settle(
      node.submitMany(
        Array.from({ length: 30 }, () => creation()),
        by,
      ),
    );
    const listed = await settle(node.read('tasks', { filter: { namespace: 'mail' }, after: null, limit: 200 }));
    assert.equal(listed.ok && listed.value.length, 25);
    assert.deepEqual(cluster.failures, []);
  });

test('a tenant at its quota can update, cancel and read, but cannot create, revive or raise the quota', async (t) => {
  const { clock, cluster, settle } = await startCluster(t);
  const server = createTestServer({ node: followerOf(cluster).node, clock, token: ROOT_TOKEN });
  const as =
    (token: string) =>
    async (method: Parameters<TestServer['inject']>[0], path: string, json?: unknown, more = {}) => {
      const headers = { authorization: `Bearer ${token}`, ...more };
      const { status, text } = await settle(
        server.inject(method, `/v1${path}`, { headers, ...(json ? { json } : {}) }),
      );
      return { status, text, body: JSON.parse(text) };
    };
  const operator = as(ROOT_TOKEN);
  const tenant = as((await operator('POST', '/tokens', { name: 'm', role: 'editor', namespace: 'mail' })).body.token);
  const tasks = '/namespaces/mail/tasks';
  const task = { schedule: LATER, callback: { url: 'https://mail.example/' } };
  await tenant('PUT', `${tasks}/key:done`, { ...task, schedule: 'now' });
  await clock.advance(2_000);
  await operator('POST', '/cluster/set-quota', { namespace: 'mail', tasks: 1, in_flight: 4 });
  const createOnce = () => tenant('POST', tasks, { ...task, key: 'a' }, { 'idempotency-key': 'first' });
  for (const { status, text } of await Promise.all([createOnce(), createOnce()])) assert.ok(status < 300, text);

  for (const { status, text } of [
    await tenant('POST', tasks, task),
    await tenant('PUT', `${tasks}/key:b`, task),
    await tenant('PATCH', `${tasks}/key:done`, { schedule: LATER }),
    await tenant('POST', `${tasks}/key:done/run`),
  ]) {
    assert.equal(status, 409, text);
    assert.match(text, /namespace mail has reached its task quota of 1 \(unfinished tasks: 1\)/);
  }
  assert.deepEqual((await tenant('GET', '/namespaces/mail/quota')).body, {
    tasks: { quota: 1, used: 1 },
    in_flight: { quota: 4, used: 0 },
  });
  assert.equal((await tenant('GET', '/namespaces/shop/quota')).status, 403);
  assert.equal((await tenant('POST', '/cluster/set-quota', { namespace: 'mail', tasks: 9 })).status, 403);
  assert.equal((await operator('POST', '/tokens', { name: 'o', role: 'operator', namespace: 'mail' })).status, 400);
  assert.equal((await operator('POST', '/namespaces/shop/tasks', task)).status, 201);
  await operator('POST', '/cluster/set-quota', { namespace: 'shop', tasks: 7 });
  assert.doesNotMatch((await tenant('GET', '/cluster')).text, /shop/);
  assert.equal((await tenant('PUT', `${tasks}/key:a`, { ...task, name: 'renamed' })).status, 200);
  assert.equal((await tenant('DELETE', `${tasks}/key:a`)).status, 200);
  assert.equal((await tenant('PATCH', `${tasks}/key:done`, { schedule: LATER })).status, 200);
});

test('the usage counts flushed and unflushed tasks over several pages, and follows later changes', () =>
  withNode(async (node) => {
    const create = (count: number) =>
      node.submitMany(
        Array.from({ length: count }, () => creation()),
        by,
      );
    const cancel = (taskId: ReturnType<typeof committedTaskIdOf>) =>
      node.submit({ type: 'CancelTask', taskId, version: null }, by);
    const usage = async () => {
      const read = await node.read('quota', 'mail');
      return read.ok && read.value.unfinishedTasks;
    };
    const first = committedTaskIdOf(await node.submit(creation(), by));
    const second = committedTaskIdOf(await node.submit(creation(), by));
    await node.submit(creation({ namespace: 'shop' }), by);
    for (let batch = 0; batch < 6; batch += 1) await create(850);
    // Listing the namespaces flushes the state to the file.
    await node.read('namespaces', 1);
    await cancel(first);
    await create(9);
    await setTaskQuota(node, 5_115);
    assert.equal(await usage(), 5_110);
    await cancel(second);
    assert.equal((await create(20)).filter(({ outcome }) => outcome === 'committed').length, 6);
    await setTaskQuota(node, null);
    await create(5);
    await setTaskQuota(node, 1);
    assert.equal(await usage(), 5_120);
  }));
