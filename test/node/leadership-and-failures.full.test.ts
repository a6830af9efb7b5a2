import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskId } from '../../src/tasks/task.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  submitCreateTask,
  waitUntilClusterReady,
  withCluster,
} from '../harness/cluster-actions.ts';
import { startMemoryCluster } from '../harness/memory-cluster.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { until } from '../harness/wait.ts';

test('no due time is missed during a leadership transfer that times out (I7)', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const target = followerOf(cluster);
    const taskId = committedTaskIdOf(await submitCreateTask(leader, '* * * * * *'));
    const seconds = (id: TaskId): readonly number[] =>
      cluster.sent.filter(({ request }) => request.taskId === id).map(({ request }) => request.scheduledAtMs);
    await until(
      () => seconds(taskId).length >= 1,
      () => 'it does not fire',
    );
    // On a busy machine, the leader may have had no recent contact with the transferee. It then rejects the transfer,
    // which must be retried.
    await until(
      async () => {
        // Starts late in a second, so that a due time falls within the transfer.
        if (Date.now() % 1_000 <= 700) return false;
        cluster.network.cut(leader.self, target.self);
        const { kind } = await leader.node.transferTo(target.nodeId);
        cluster.network.heal();
        return kind === 'timed-out';
      },
      () => 'it was refused each time',
    );
    assert.equal(leader.node.status().role, 'leader');
    const before = seconds(taskId).length;
    await until(
      () => seconds(taskId).length >= before + 3,
      () => `it fired ${seconds(taskId).length - before} times since`,
    );
    // Two partitioned nodes may both send a preclaimed callback. Both requests then have the same id.
    const fired = [...new Set(seconds(taskId))].sort();
    const [first = 0] = fired;
    for (const [at, second] of fired.entries()) assert.equal(second, first + at * 1_000);
  }));

test('a follower whose disk has failed rejects reads instead of serving stale state', async () => {
  const cluster = startMemoryCluster(['n1', 'n2', 'n3']);
  try {
    await waitUntilClusterReady(cluster);
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), NEVER_DUE));
    const failing = followerOf(cluster);
    failing.node.fail(new Error('no space left on device'));
    committedTaskIdOf(await leaderOf(cluster).node.submit({ type: 'PauseTask', taskId, version: null }, by));
    const read = await failing.node.read('task', taskId);
    assert.deepEqual(read.ok ? read.value?.state : read.reason, 'storage_failed');
    assert.equal(cluster.failures.length, 1);
  } finally {
    await cluster.stop();
  }
});

test('a node that stops because of an internal error reports the state halted, not a storage failure', async () => {
  const cluster = startMemoryCluster(['n1']);
  try {
    await waitUntilClusterReady(cluster);
    const { node } = leaderOf(cluster);
    node.fail(new TypeError('undefined is not a function'));
    assert.equal(node.health().state, 'halted');
  } finally {
    await cluster.stop();
  }
});

test('a single node whose disk fails before it becomes leader again rejects reads', async () => {
  const cluster = startMemoryCluster(['n1']);
  try {
    await waitUntilClusterReady(cluster);
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), NEVER_DUE));
    leaderOf(cluster).kill();
    cluster.hangDisks();
    const { node } = cluster.restart('n1');
    node.fail(new Error('no space left on device'));
    const read = await node.read('task', taskId);
    assert.deepEqual(read.ok ? read.value?.state : read.reason, 'storage_failed');
  } finally {
    await cluster.stop();
  }
});

test('a single node whose disk fails while it is leader still serves acknowledged state', async () => {
  const cluster = startMemoryCluster(['n1']);
  try {
    await waitUntilClusterReady(cluster);
    const { node } = leaderOf(cluster);
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), NEVER_DUE));
    node.fail(new Error('no space left on device'));
    const read = await node.read('task', taskId);
    assert.deepEqual(read.ok ? read.value?.state : read.reason, 'scheduled');
  } finally {
    await cluster.stop();
  }
});

test('stopping a node resolves a pending membership change as unknown and rejects new ones', async () => {
  const cluster = startMemoryCluster(['n1', 'n2', 'n3']);
  try {
    await waitUntilClusterReady(cluster);
    const { node, self } = leaderOf(cluster);
    const { nodeId } = followerOf(cluster);
    for (const other of cluster.nodes()) cluster.network.cut(self, other.self);
    const change = node.changeMembers({ type: 'remove', nodeId });
    await node.stop();
    assert.deepEqual(await change, { kind: 'unknown' });
    assert.equal((await node.changeMembers({ type: 'remove', nodeId })).kind, 'refused');
  } finally {
    await cluster.stop();
  }
});

test('a node that has been removed from the cluster is not ready', () =>
  withCluster(async (cluster) => {
    const removed = followerOf(cluster);
    assert.deepEqual(await leaderOf(cluster).node.changeMembers({ type: 'remove', nodeId: removed.nodeId }), {
      kind: 'done',
    });
    await until(
      () => removed.node.status().role === 'removed',
      () => removed.node.status().role,
    );
    assert.equal(removed.node.health().ready, false);
    const leader = leaderOf(cluster);
    assert.deepEqual(await leader.node.changeMembers({ type: 'remove', nodeId: leader.nodeId }), { kind: 'done' });
    await until(
      () => leader.node.status().role === 'removed',
      () => leader.node.status().role,
    );
    assert.equal(leader.node.health().ready, false);
  }));
