import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { createTaskOn } from '../../harness/running-node.ts';
import { start } from './downtime-cluster.ts';

/** Starts a cluster with a task that is due in five seconds. */
async function startWithTask(t: TestContext, voters: readonly string[]) {
  const world = await start(t, voters);
  const created = createTaskOn(world.cluster.leader().node, { schedule: 'in 5s' });
  await world.pass(100);
  const taskId = await created;
  const readWaits = async () => {
    const read = world.cluster.leader().node.read('execution', { taskId, run: 1 });
    await world.pass(100);
    return (await read).value.attempts[0].waits ?? [];
  };
  return { ...world, readWaits };
}

function assertWaitedForDowntime(waits, minMs: number): void {
  const [[reason, durationMs] = [], ...others] = waits;
  assert.deepEqual([reason, others], ['no_leader', []]);
  assert.ok(durationMs >= minMs && durationMs < minMs + 3_000, `${durationMs} ms`);
}

for (const voters of [['n1'], ['n1', 'n2', 'n3']])
  test(`a run that is late because all nodes were down records the downtime (${voters})`, async (t) => {
    const world = await startWithTask(t, voters);
    await world.killAll(25_000);
    assertWaitedForDowntime(await world.readWaits(), 20_000);
  });

test('a run that is late because the quorum was lost records the downtime', async (t) => {
  const world = await startWithTask(t, ['n1', 'n2', 'n3']);
  const { cluster } = world;
  const killed = cluster.nodes().filter((node) => node !== cluster.leader());
  for (const node of killed) node.kill();
  await world.pass(9_000);
  for (const { nodeId } of killed) cluster.restart(nodeId);
  await world.settle();
  assertWaitedForDowntime(await world.readWaits(), 4_000);
});

test('a node that does not know when it stopped blames no downtime', async (t) => {
  const world = await startWithTask(t, ['n1']);
  world.files.clear();
  await world.killAll(25_000);
  assert.deepEqual(await world.readWaits(), []);
});
