import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  nodeOf,
  submitCreateTask,
  waitUntilClusterReady,
  withCluster,
} from '../../harness/cluster-actions.ts';
import type { ClusterNode, MemoryCluster } from '../../harness/memory-cluster.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { type VirtualTime, withSteppedCluster } from '../../harness/stepped-cluster.ts';
import { until } from '../../harness/wait.ts';
import { draft } from '../../tasks/scenario.ts';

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

/** Runs tasks for several targets, and returns the holders of all their claims. */
async function findHolders({ node, state }: ClusterNode, time: VirtualTime): Promise<string[]> {
  const holders: string[] = [];
  for (let index = 0; index < 8; index += 1) {
    const callback = { ...draft().callback, url: `https://host-${index}.example/` };
    const task = draft({ schedule: new Date(time.nowMs() + 20).toISOString(), callback });
    const taskId = committedTaskIdOf(await node.submit({ type: 'CreateTask', draft: task, idempotency: null }, by));
    const read = () => state.readExecution(taskId, 1);
    await time.until(
      async () => (await read())?.state === 'succeeded',
      async () => JSON.stringify(await read()),
    );
    holders.push(...((await read())?.attempts ?? []).map(({ nodeId }) => nodeId));
  }
  return holders;
}

const findOtherLeader = (cluster: MemoryCluster, excluded: ClusterNode): ClusterNode | undefined =>
  cluster.nodes().find((one) => one !== excluded && one.node.status().role === 'leader');

test('a stopping leader transfers leadership before it waits for its callbacks, and writes continue', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const follower = followerOf(cluster);
    const { term } = leader.node.status();
    await whileStopping(cluster, leader, async () => {
      committedTaskIdOf(await submitCreateTask(follower, NEVER_DUE));
      assert.ok(findOtherLeader(cluster, leader) !== undefined);
      assert.equal(follower.node.status().term, term + 1, 'one election, by transfer');
      assert.equal(leader.node.status().role, 'follower');
    });
  }));

test('a stopping sender node or leader is assigned no new runs', () =>
  withSteppedCluster(
    async (cluster, time) => {
      const follower = followerOf(cluster);
      for (const one of [nodeOf(cluster, 'w1'), leaderOf(cluster)]) {
        assert.ok((await findHolders(follower, time)).includes(one.nodeId));
        await whileStopping(cluster, one, async () =>
          assert.ok(!(await findHolders(follower, time)).includes(one.nodeId)),
        );
      }
    },
    0,
    { senderNodes: ['w1'] },
  ));

test('a drained sender node is assigned no runs until it is undrained', () =>
  withSteppedCluster(
    async (cluster, time) => {
      const leader = leaderOf(cluster);
      await leader.node.operate({ type: 'drain-node', nodeId: 'w1', acceptNoSender: false }, by, null);
      assert.deepEqual(new Set(await findHolders(leader, time)), new Set([leader.nodeId]));
      await leader.node.operate({ type: 'undrain-node', nodeId: 'w1' }, by, null);
      assert.deepEqual(new Set(await findHolders(leader, time)), new Set([leader.nodeId, 'w1']));
    },
    0,
    { senderNodes: ['w1'] },
  ));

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
    committedTaskIdOf(await submitCreateTask(drained, NEVER_DUE));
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
        while (!stopped) await submitCreateTask(leaderOf(cluster), NEVER_DUE);
      });
      await one.node.stop();
      stopped = true;
      await Promise.all(writing);
      cluster.restart(one.nodeId);
      await waitUntilClusterReady(cluster);
    }
  }));
