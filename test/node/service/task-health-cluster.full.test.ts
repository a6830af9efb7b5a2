import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { SchedulerNode } from '../../../src/node/api.ts';
import type { ReadOutcome } from '../../../src/node/rpc/outcomes.ts';
import { TargetHealthTracker } from '../../../src/node/scheduler/breaker/target-health.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { EMPTY_META } from '../../../src/tasks/entities.ts';
import { by, followerOf, leaderOf } from '../../harness/cluster-actions.ts';
import { startSteppedCluster } from '../../harness/stepped-cluster.ts';
import { draft } from '../../tasks/scenario.ts';

async function setUp(t: TestContext) {
  const { cluster, pass, passUntil, waitUntilAllReady, stop } = startSteppedCluster();
  t.after(stop);
  await waitUntilAllReady();
  async function settle<T>(promise: Promise<T>): Promise<T> {
    let isSettled = false;
    const settled = promise.finally(() => {
      isSettled = true;
    });
    await passUntil(
      () => isSettled,
      () => 'the request has no response',
    );
    return settled;
  }
  async function read<T>(promise: Promise<ReadOutcome<T>>): Promise<T> {
    const outcome = await settle(promise);
    assert.ok(outcome.ok, JSON.stringify(outcome));
    return outcome.value;
  }
  async function create(url: string, changes: Partial<TaskDraft> = {}): Promise<void> {
    const task = draft({
      schedule: '* * * * * *',
      callback: { url, method: 'POST', headers: {}, body: null },
      ...changes,
    });
    const outcome = await settle(
      leaderOf(cluster).node.submit({ type: 'CreateTask', draft: task, idempotency: null }, by),
    );
    assert.equal(outcome.outcome, 'committed', JSON.stringify(outcome));
  }
  const listIncidents = async (node: SchedulerNode) =>
    (await read(node.read('healthSummary', {}, { consistency: 'stale' }))).incidents.map(
      ({ cause, state, taskCount }) => [cause.kind, cause.limit ?? cause.target, state, taskCount],
    );
  return { cluster, pass, waitUntilAllReady, settle, read, create, listIncidents };
}

for (const [age, downForMs] of [
  ['young', 5_000],
  ['recorded', 35_000],
] as const)
  test(`the start of a ${age} outage survives leader changes and a restart of all nodes`, async (t) => {
    const { cluster, pass, waitUntilAllReady, read, create } = await setUp(t);
    cluster.setTargetStatus(502);
    await create('xcron://billing/run');
    for (let count = 0; count < 3; count += 1) await create('https://api.example/sync');
    await pass(downForMs);
    const listOutages = async () =>
      (await read(followerOf(cluster).node.view('targets'))).targets
        .filter(({ state }) => state === 'down')
        .map(({ target, sinceMs }) => `${target} ${sinceMs}`)
        .sort();
    const before = await listOutages();
    assert.equal(before.length, 2);
    // The followers restart first, so that they detect the outage again before one of them leads.
    const followers = () => cluster.nodes().filter((one) => one !== cluster.leader());
    for (const select of [
      () => followers().slice(0, 1),
      () => followers().slice(0, 1),
      () => [leaderOf(cluster)],
      cluster.nodes,
    ]) {
      const stopped = select();
      for (const one of stopped) one.kill();
      await pass(2_000);
      for (const { nodeId } of stopped) cluster.restart(nodeId);
      await waitUntilAllReady();
      await pass(3_000);
      assert.deepEqual(await listOutages(), before);
    }
    assert.deepEqual(cluster.failures, []);
  });

test('a new leader that noticed an outage late reports the stored start', () => {
  const tracker = new TargetHealthTracker();
  const callback = { url: 'xcron://billing/run', method: 'POST', headers: {}, body: null } as const;
  tracker.onNoWorker({ callback, tags: [], delivery: 'at_least_once' }, 900_000);
  const outages = [{ target: 'xcron://billing', sinceMs: 1_000, reason: 'not_connected' }];
  tracker.start({ wakeGate() {}, wakeRetries() {} }, { ...EMPTY_META, outages }, 901_000);
  assert.deepEqual(
    tracker.outages.map(({ sinceMs }) => sinceMs),
    [1_000],
  );
});

test('every node reports the same blocked tasks and causes, and reports the lack of a leader', async (t) => {
  const { cluster, pass, settle, create, listIncidents } = await setUp(t);
  const { node } = leaderOf(cluster);
  for (const operation of [
    { type: 'set-limit', name: 'db', limit: { concurrency: 1 } },
    { type: 'set-target', target: 'https://narrow.example', concurrency: 6 },
  ] as const)
    assert.equal((await settle(node.operate(operation, by, null))).outcome, 'done');
  cluster.setTargetStatus(null);
  const schedule = '2027-01-01T00:00:05Z';
  for (let count = 0; count < 3; count += 1) await create('https://db.example/', { schedule, limit: 'db' });
  for (let count = 0; count < 10; count += 1) await create('https://narrow.example/', { schedule });
  await create('xcron://billing/run', { schedule });
  await create('https://slow.example/', { overlap: 'queue' });
  await pass(37_000);
  for (const one of cluster.nodes())
    assert.deepEqual(await listIncidents(one.node), [
      ['no_worker', 'xcron://billing', 'blocked', 1],
      ['target_concurrency', 'https://narrow.example', 'blocked', 4],
      ['limit', 'db', 'blocked', 2],
    ]);

  const survivor = followerOf(cluster);
  for (const one of cluster.nodes()) if (one !== survivor) one.kill();
  await pass(3_000);
  assert.deepEqual(
    (await listIncidents(survivor.node)).map(([kind]) => kind),
    ['no_leader'],
  );
});
