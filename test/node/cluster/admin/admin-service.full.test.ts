import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CommandId } from '../../../../src/tasks/decide/command.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  submitCreateTask,
  waitUntilClusterReady,
} from '../../../harness/cluster-actions.ts';
import { withSteppedCluster } from '../../../harness/stepped-cluster.ts';

const requestId = (id: string): CommandId => id as CommandId;

test('pause-scheduling through a follower stops all callbacks, and resuming sends no due time twice', () =>
  withSteppedCluster(async (cluster, time) => {
    committedTaskIdOf(await submitCreateTask(followerOf(cluster), '* * * * * *'));
    await time.until(
      () => cluster.sent.length >= 2,
      () => 'the task does not fire',
    );
    const { node } = followerOf(cluster);
    assert.deepEqual(await node.operate({ type: 'pause-scheduling' }, by, null), { outcome: 'done', changed: true });
    const sent = cluster.sent.length;
    assert.deepEqual(await node.operate({ type: 'pause-scheduling' }, by, null), { outcome: 'done', changed: false });
    for (const one of cluster.nodes()) assert.equal(one.node.status().schedulingPaused, true);
    // Wait until some due times have passed. Only the clock shows that, because scheduling is paused.
    await time.sleep(2_100);
    assert.equal(cluster.sent.length, sent);
    assert.deepEqual(await node.operate({ type: 'resume-scheduling' }, by, null), { outcome: 'done', changed: true });
    await time.until(
      () => cluster.sent.length >= sent + 3,
      () => 'the task does not fire again',
    );
    const seconds = cluster.sent.map(({ request }) => request.scheduledAtMs);
    assert.equal(new Set(seconds).size, seconds.length);
  }));

test('a repeated pause-scheduling request is acknowledged only after the pause is in effect on all nodes (I6)', () =>
  withSteppedCluster(async (cluster, time) => {
    const leader = leaderOf(cluster);
    const silent = followerOf(cluster);
    cluster.network.cut(leader.self, silent.self);
    cluster.network.cut(silent.self, leader.self);
    const settled: string[] = [];
    const pause = (name: string, id: CommandId | null): Promise<unknown> =>
      leader.node.operate({ type: 'pause-scheduling' }, by, id).then((outcome) => {
        settled.push(name);
        return outcome.outcome;
      });
    const first = pause('first', requestId('p'));
    const meanwhile = pause('first, repeated', requestId('p'));
    await time.until(
      () => leader.node.status().schedulingPaused,
      () => 'scheduling is not paused',
    );
    const second = pause('second', null);
    // A response that did not wait for the partitioned node would arrive during these writes.
    for (let count = 0; count < 3; count += 1) committedTaskIdOf(await submitCreateTask(leader, '0 0 1 1 *'));
    assert.ok(settled.length === 0 || settled.includes('first'), settled.join());
    cluster.network.heal();
    assert.deepEqual(await Promise.all([first, meanwhile, second]), ['done', 'done', 'done']);
  }));

test('when all nodes are drained concurrently, one drain is rejected so that a node can still send callbacks', () =>
  withSteppedCluster(async (cluster) => {
    const drains = cluster
      .nodes()
      .map((one) => one.node.operate({ type: 'drain-node', nodeId: one.nodeId, acceptNoSender: false }, by, null));
    const outcomes = await Promise.all(drains);
    const done = outcomes.filter(({ outcome }) => outcome === 'done').length;
    const refused = outcomes.flatMap((one) => (one.outcome === 'refused' ? [one.code] : []));
    assert.deepEqual([done, refused], [cluster.nodes().length - 1, ['would_leave_no_sender']]);
  }));

test('scheduling stays paused after a failover', () =>
  withSteppedCluster(async (cluster, time) => {
    committedTaskIdOf(await submitCreateTask(leaderOf(cluster), '* * * * * *'));
    await leaderOf(cluster).node.operate({ type: 'pause-scheduling' }, by, null);
    const sent = cluster.sent.length;
    leaderOf(cluster).kill();
    await waitUntilClusterReady(cluster, time.until);
    committedTaskIdOf(await submitCreateTask(leaderOf(cluster), '0 0 1 1 *'));
    assert.equal(leaderOf(cluster).node.status().schedulingPaused, true);
    assert.equal(cluster.sent.length, sent);
  }));

test('draining the last node that can send callbacks is rejected unless accept_no_sender is set', () =>
  withSteppedCluster(async (cluster) => {
    const { node } = leaderOf(cluster);
    const drain = (nodeId: string, acceptNoSender: boolean) =>
      node.operate({ type: 'drain-node', nodeId, acceptNoSender }, by, null);
    assert.equal((await drain('n1', false)).outcome, 'done');
    assert.equal((await drain('n2', false)).outcome, 'done');
    const refused = await drain('n3', false);
    assert.ok(refused.outcome === 'refused' && refused.code === 'would_leave_no_sender', JSON.stringify(refused));
    assert.equal((await drain('n3', true)).outcome, 'done');
    const unknown = await drain('n9', false);
    assert.ok(unknown.outcome === 'refused' && unknown.code === 'member_not_found', JSON.stringify(unknown));
  }));

test('transfer-leadership works through a follower, and repeating it changes nothing', () =>
  withSteppedCluster(async (cluster, time) => {
    const follower = followerOf(cluster);
    const request = { type: 'transfer-leadership', to: follower.nodeId } as const;
    // The new leader may take over before the response arrives.
    assert.equal((await follower.node.operate(request, by, null)).outcome, 'done');
    await time.until(
      () => cluster.leader()?.nodeId === follower.nodeId,
      () => 'the follower is not the leader',
    );
    assert.deepEqual(await follower.node.operate(request, by, null), { outcome: 'done', changed: false });
  }));

test('transfer-leadership has the outcome "done" when the node that received the request becomes the new leader', () =>
  withSteppedCluster(async (cluster, time) => {
    // The other follower is drained, so only the requesting node can become the leader.
    const follower = followerOf(cluster);
    const other = cluster.nodes().find(({ nodeId }) => ![follower.nodeId, leaderOf(cluster).nodeId].includes(nodeId));
    assert.ok(other !== undefined);
    const drained = { type: 'drain-node', nodeId: other.nodeId, acceptNoSender: false } as const;
    assert.equal((await follower.node.operate(drained, by, null)).outcome, 'done');
    const request = { type: 'transfer-leadership', to: null } as const;
    assert.equal((await follower.node.operate(request, by, null)).outcome, 'done');
    await time.until(
      () => cluster.leader()?.nodeId === follower.nodeId,
      () => 'the follower is not the leader',
    );
  }));

test('transfer-leadership without a transferee does not transfer again when retried with the same request id', () =>
  withSteppedCluster(async (cluster, time) => {
    const { nodeId, node } = leaderOf(cluster);
    const request = { type: 'transfer-leadership', to: null } as const;
    assert.equal((await node.operate(request, by, requestId('t'))).outcome, 'done');
    await time.until(
      () => cluster.leader() !== undefined && cluster.leader()?.nodeId !== nodeId,
      () => 'the leader has not changed',
    );
    const next = leaderOf(cluster);
    assert.equal((await next.node.operate(request, by, requestId('t'))).outcome, 'done');
    assert.equal(leaderOf(cluster).nodeId, next.nodeId);
  }));

test('remove-member is refused if the remaining live voters would not be a majority', () =>
  withSteppedCluster(async (cluster, time) => {
    const [killed, other] = cluster.nodes().filter(({ nodeId }) => nodeId !== leaderOf(cluster).nodeId);
    assert.ok(killed !== undefined && other !== undefined);
    killed.kill();
    const { node } = leaderOf(cluster);
    const remove = (nodeId: string) =>
      node.operate({ type: 'remove-member', nodeId, acceptLostMajority: false }, by, null);
    await time.until(
      () => node.status().members.some(({ nodeId, alive }) => nodeId === killed.nodeId && !alive),
      () => 'the killed node still counts as alive',
    );
    const refused = await remove(other.nodeId);
    assert.ok(refused.outcome === 'refused' && refused.code === 'would_lose_majority', JSON.stringify(refused));
    // The dead node can be removed, because the other two agree.
    assert.deepEqual(await remove(killed.nodeId), { outcome: 'done', changed: true });
    assert.deepEqual(await remove(killed.nodeId), { outcome: 'done', changed: false });
  }));

test('every node’s audit log records an operation with its caller, once per request id', () =>
  withSteppedCluster(async (cluster, time) => {
    const { node } = followerOf(cluster);
    const context = { by: 'token' };
    assert.equal((await node.operate({ type: 'pause-scheduling' }, context, requestId('a'))).outcome, 'done');
    assert.equal((await node.operate({ type: 'resume-scheduling' }, context, requestId('b'))).outcome, 'done');
    // The first request arrives once more, late, and must not change anything.
    assert.equal(
      (await leaderOf(cluster).node.operate({ type: 'pause-scheduling' }, context, requestId('a'))).outcome,
      'done',
    );
    assert.equal(leaderOf(cluster).node.status().schedulingPaused, false);
    for (const one of cluster.nodes()) {
      await time.until(
        () => one.node.view('operations').length === 2,
        () => JSON.stringify(one.node.view('operations')),
      );
      assert.deepEqual(
        one.node.view('operations').map((record) => [record.requestId, record.operation.type, record.by]),
        [
          ['a', 'pause-scheduling', 'token'],
          ['b', 'resume-scheduling', 'token'],
        ],
      );
    }
  }));

test('RunTask runs a task once per request id, whichever nodes receive the request', () =>
  withSteppedCluster(async (cluster, time) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), '0 0 1 1 *'));
    const run = [...cluster.nodes(), followerOf(cluster)].map(({ node }) =>
      node.submit({ type: 'RunTask', taskId, version: null }, { ...by, requestId: requestId('r') }),
    );
    for (const outcome of await Promise.all(run)) assert.equal(outcome.outcome, 'committed', JSON.stringify(outcome));
    const { node } = leaderOf(cluster);
    assert.equal((await node.submit({ type: 'RunTask', taskId, version: null }, by)).outcome, 'committed');
    const read = await node.read('task', taskId);
    assert.equal(read.ok && read.value?.runCount, 2);
    // Wait for all results. The nodes stop together, so one with an unreported result would retry until its timeout.
    const open = async (): Promise<number> => {
      const found = await node.read('task', taskId);
      return found.ok ? (found.value?.openRuns.length ?? 0) : Number.NaN;
    };
    await time.until(
      async () => (await open()) === 0,
      async () => `${await open()} runs are open`,
    );
  }));

test('an operation repeated with the same request id returns its first outcome promptly', () =>
  withSteppedCluster(async (cluster, time) => {
    const { node, nodeId } = followerOf(cluster);
    const level = { type: 'set-log-level', nodeId, level: 'info' } as const;
    const transfer = { type: 'transfer-leadership', to: nodeId } as const;
    for (const operation of [level, { type: 'pause-scheduling' } as const, transfer]) {
      const id = requestId(operation.type);
      assert.equal((await node.operate(operation, by, id)).outcome, 'done');
      await waitUntilClusterReady(cluster, time.until);
      const before = leaderOf(cluster).node.status().commitIndex;
      assert.deepEqual(await node.operate(operation, by, id), { outcome: 'done', changed: true }, operation.type);
      const written = leaderOf(cluster).node.status().commitIndex - before;
      assert.ok(written <= 5, `${written} entries were written for ${operation.type}`);
    }
  }));

test('add-member rejects a live member’s node id with a new data directory, and operations on unknown nodes are rejected', () =>
  withSteppedCluster(async (cluster) => {
    const { node } = leaderOf(cluster);
    const { nodeId } = followerOf(cluster);
    const added = await node.operate({ type: 'add-member', nodeId, instance: 'another', kind: 'learner' }, by, null);
    assert.ok(added.outcome === 'refused' && added.code === 'operation_refused', JSON.stringify(added));
    for (const type of ['remove-member', 'undrain-node'] as const) {
      const request = { type, nodeId: 'n77', acceptLostMajority: false };
      const refused = await node.operate(request, by, null);
      assert.ok(refused.outcome === 'refused' && refused.code === 'member_not_found', JSON.stringify(refused));
    }
  }));
