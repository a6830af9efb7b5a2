import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { until } from '../e2e/node-process.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  submitCreateTask,
  waitUntilClusterReady,
  withCluster,
} from '../support/cluster-actions.ts';
import type { ClusterNode, MemoryCluster } from '../support/memory-cluster.ts';
import { startSteppedCluster } from '../support/stepped-cluster.ts';

/** Runs `work` while this node is stopping and waits for its callbacks. */
async function whileStopping(cluster: MemoryCluster, one: ClusterNode, work: () => Promise<void>): Promise<void> {
  const finishCallbacks = cluster.holdCallbacksOpen();
  let stopped = false;
  const stopping = one.node.stop().then(() => {
    stopped = true;
  });
  try {
    await work();
    assert.ok(!stopped, 'the node stopped before its callbacks ended');
  } finally {
    finishCallbacks();
    await stopping;
  }
}

async function untilSent(cluster: MemoryCluster, count: number): Promise<void> {
  while (cluster.sent.length < count && cluster.nodes().length > 0) await setImmediate();
}

const findOtherLeader = (cluster: MemoryCluster, excluded: ClusterNode): ClusterNode | undefined =>
  cluster.nodes().find((one) => one !== excluded && one.node.status().role === 'leader');

test('a stopping leader transfers leadership before it waits for its callbacks, and writes continue', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const follower = followerOf(cluster);
    const { term } = leader.node.status();
    await whileStopping(cluster, leader, async () => {
      committedTaskIdOf(await submitCreateTask(follower, '0 0 1 1 *'));
      assert.ok(findOtherLeader(cluster, leader) !== undefined);
      assert.equal(follower.node.status().term, term + 1, 'one election, by transfer');
      assert.equal(leader.node.status().role, 'follower');
    });
  }));

test('a stopping node is assigned no new runs, so no callback needs a second attempt', async (t) => {
  // Look-ahead is off: a stopping node releases its preclaims, which are then sent on time as second attempts
  // (look-ahead.test.ts). The clock is stepped, because a stalled process would lose its claims too.
  const { cluster, passUntil, waitUntilAllReady, stop } = startSteppedCluster(['n1', 'n2', 'n3'], 0);
  t.after(stop);
  async function advanceThrough(pending) {
    let isSettled = false;
    const settled = pending.finally(() => {
      isSettled = true;
    });
    await passUntil(
      () => isSettled,
      () => 'the operation did not finish',
    );
    return settled;
  }
  await waitUntilAllReady();
  for (const one of [followerOf(cluster), leaderOf(cluster)]) {
    const taskId = committedTaskIdOf(await advanceThrough(submitCreateTask(leaderOf(cluster), '* * * * * *')));
    const before = cluster.sent.length;
    await advanceThrough(whileStopping(cluster, one, () => untilSent(cluster, before + 4)));
    assert.deepEqual(
      cluster.sent.filter(({ request }) => request.taskId === taskId && request.attempt > 1),
      [],
    );
    cluster.restart(one.nodeId);
    await waitUntilAllReady();
  }
  assert.deepEqual(cluster.failures, []);
});

test('a leader whose followers are down stops without waiting for them', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    for (const one of cluster.nodes()) if (one !== leader) one.kill();
    await leader.node.stop();
  }));

test('a drained leader transfers leadership, stays a member, and can lead again once undrained', () =>
  withCluster(async (cluster) => {
    const drained = leaderOf(cluster);
    const { nodeId } = drained;
    const done = { outcome: 'done', changed: true };
    assert.deepEqual(await drained.node.operate({ type: 'drain-node', nodeId, acceptNoSender: false }, by, null), done);
    await until(
      () => findOtherLeader(cluster, drained) !== undefined && drained.node.health().ready,
      () => 'no new leader',
    );
    committedTaskIdOf(await submitCreateTask(drained, '0 0 1 1 *'));
    const undrain = { type: 'undrain-node', nodeId } as const;
    assert.deepEqual(await drained.node.operate(undrain, by, null), done);
    const { node } = leaderOf(cluster);
    assert.deepEqual(await node.operate({ type: 'transfer-leadership', to: nodeId }, by, null), done);
    await until(
      () => drained.node.status().role === 'leader' && drained.node.health().ready,
      () => 'the undrained node is not the leader',
    );
  }));

test('a follower that stops under write load writes nothing while it closes its log', () =>
  withCluster(async (cluster) => {
    for (let round = 0; round < 6; round += 1) {
      const one = followerOf(cluster);
      let stopped = false;
      // Enough writes to keep the node busy until its last moment.
      const writing = Array.from({ length: 8 }, async () => {
        while (!stopped) await submitCreateTask(leaderOf(cluster), '0 0 1 1 *');
      });
      await one.node.stop();
      stopped = true;
      await Promise.all(writing);
      cluster.restart(one.nodeId);
      await waitUntilClusterReady(cluster);
    }
  }));
