import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../src/lib/base/time-units.ts';
import { start } from './downtime-cluster.ts';

test('a node that fails after each start sends three alerts a day, and a later downtime has its own', async (t) => {
  const world = await start(t, ['n1']);
  const untilMidnightMs = () => DAY_MS - (world.clock.nowMs() % DAY_MS);
  await world.killAll(untilMidnightMs() + DAY_MS - 2 * HOUR_MS);
  while (untilMidnightMs() > 5 * MINUTE_MS) await world.killAll(MINUTE_MS);
  assert.equal(world.listAlerts().length, 3);
  for (let count = 0; count < 15; count += 1) await world.killAll(MINUTE_MS);
  assert.equal(world.listAlerts().length, 6);
  await world.killAll(HOUR_MS);
  assert.equal(world.listAlerts().length, 7);
});

test('short downtimes do not suppress the alert about a long one', async (t) => {
  const world = await start(t, ['n1']);
  for (const ms of [20_000, 20_000, 20_000, 70_000]) await world.killAll(ms);
  assert.equal(world.listAlerts().length, 1);
});

test('the peers of a member that fails after each start report it once', async (t) => {
  const world = await start(t, ['n1', 'n2', 'n3']);
  const { cluster } = world;
  const { nodeId } = cluster.leader();
  for (const minutes of [6, 1, 1]) {
    for (const node of cluster.nodes()) if (node.nodeId === nodeId) node.kill();
    await world.pass(minutes * MINUTE_MS);
    cluster.restart(nodeId);
    await world.pass(9_000);
  }
  assert.deepEqual(
    world.listAlerts().map(({ text }) => text),
    [`xcron problem: Node ${nodeId} is unreachable`],
  );
});
