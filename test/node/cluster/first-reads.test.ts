import assert from 'node:assert/strict';
import { test } from 'node:test';
import { committedTaskIdOf, followerOf, leaderOf, submitCreateTask } from '../../harness/cluster-actions.ts';
import { withSteppedCluster } from '../../harness/stepped-cluster.ts';

for (const [writerRole, writerOf] of Object.entries({ leader: leaderOf, follower: followerOf }))
  test(`both nodes of a new cluster read the first task as soon as the ${writerRole} has acknowledged it`, () =>
    withSteppedCluster(
      async (cluster) => {
        const taskId = committedTaskIdOf(await submitCreateTask(writerOf(cluster), '0 0 1 1 *'));
        for (const read of await Promise.all(cluster.nodes().map(({ node }) => node.read('task', taskId))))
          assert.equal(read.value?.taskId, taskId, JSON.stringify(read));
      },
      undefined,
      { voters: ['n1', 'n2'] },
    ));

test('a follower that has missed the first task refuses the read instead of reporting the task as absent', () =>
  withSteppedCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const behind = followerOf(cluster);
    cluster.network.cut(leader.self, behind.self);
    const taskId = committedTaskIdOf(await submitCreateTask(leader, '0 0 1 1 *'));
    assert.deepEqual(await behind.node.read('task', taskId, { consistency: 'stale' }), { ok: true, value: undefined });
    assert.equal((await behind.node.read('task', taskId)).ok, false);
  }));
