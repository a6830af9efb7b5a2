import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseDiscoveryMessage } from '../../../src/raft/bootstrap.ts';
import type { InstanceId, MemberId, NodeId } from '../../../src/raft/types.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  submitCreateTask,
  transferLeadership,
  waitUntilClusterReady,
  withCluster,
} from '../../harness/cluster-actions.ts';
import type { ClusterNode, MemoryCluster } from '../../harness/memory-cluster.ts';
import { NEVER_DUE } from '../../harness/schedules.ts';
import { withSteppedCluster } from '../../harness/stepped-cluster.ts';
import { until } from '../../harness/wait.ts';
import { draft } from '../../tasks/scenario.ts';

test('a task created on a follower is readable on every node and is sent exactly once', () =>
  withCluster(async (cluster) => {
    const atMs = Date.now() + 300;
    const taskId = committedTaskIdOf(await submitCreateTask(followerOf(cluster), new Date(atMs).toISOString()));
    for (const { node } of cluster.nodes()) {
      const read = await node.read('task', taskId);
      assert.ok(read.ok && read.value?.taskId === taskId);
    }
    await until(
      () => cluster.sent.length > 0,
      () => 'nothing was sent',
    );
    await until(
      async () => {
        const read = await followerOf(cluster).node.read('task', taskId);
        return read.ok && read.value?.state === 'completed';
      },
      () => 'the task does not complete',
    );
    assert.equal(cluster.sent.length, 1);
  }));

test('after a leader failover, committed tasks survive, writes succeed and no due time is missed', () =>
  withCluster(async (cluster) => {
    const taskId = committedTaskIdOf(await submitCreateTask(followerOf(cluster), '* * * * * *'));
    await until(
      () => cluster.sent.length >= 2,
      () => 'it does not fire',
    );
    const killed = leaderOf(cluster);
    killed.kill();
    const later = committedTaskIdOf(await submitCreateTask(followerOf(cluster), NEVER_DUE));
    assert.ok(BigInt(later) > BigInt(taskId));
    const before = cluster.sent.length;
    await until(
      () => cluster.sent.length >= before + 3,
      () => 'it does not fire under the new leader',
    );
    const seconds = [...new Set(cluster.sent.map(({ request }) => request.scheduledAtMs))].sort((a, b) => a - b);
    for (const [at, second] of seconds.entries()) assert.equal(second, (seconds[0] ?? 0) + at * 1_000);
    cluster.restart(killed.nodeId);
    await waitUntilClusterReady(cluster);
  }));

test('a paused task sends no callback after the pause is acknowledged by a follower', () =>
  withCluster(async (cluster) => {
    const taskId = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), '* * * * * *'));
    await until(
      () => cluster.sent.length >= 1,
      () => 'it does not fire',
    );
    const paused = await followerOf(cluster).node.submit({ type: 'PauseTask', taskId, version: null }, by);
    committedTaskIdOf(paused);
    const sentOf = (id: TaskId): number => cluster.sent.filter(({ request }) => request.taskId === id).length;
    const sent = sentOf(taskId);
    const witness = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), '* * * * * *'));
    await until(
      () => sentOf(witness) >= 2,
      () => 'the other task does not fire',
    );
    assert.equal(sentOf(taskId), sent);
  }));

test('a voter whose data directory was wiped rejoins from a snapshot and replaces its old member entry (known bug 32)', () =>
  withSteppedCluster(async (cluster, { until }) => {
    const ids: TaskId[] = [];
    for (let count = 0; count < 40; count += 1)
      ids.push(committedTaskIdOf(await submitCreateTask(leaderOf(cluster), '0 0 1 1 *')));
    const second = committedTaskIdOf(await submitCreateTask(leaderOf(cluster), '* * * * * *'));
    cluster.enableCompaction();
    const wiped = followerOf(cluster);
    wiped.kill();
    const leader = leaderOf(cluster);
    await until(
      () => leader.logBaseIndex() > ids.length / 2,
      () => `the leader’s log begins at ${leader.logBaseIndex()}`,
    );
    // The wiped node sends a discovery request, and the cluster adds it again.
    const again = cluster.startEmpty(wiped.nodeId, 'i-again');
    const { nodeId } = again;
    await until(
      () => again.node.status().role === 'follower',
      () => JSON.stringify(again.node.status()),
    );
    const known = leader.node.status().members.filter((one) => one.nodeId === nodeId);
    assert.deepEqual([known.length, known[0]?.kind], [1, 'voter']);
    await until(
      () => again.node.health().ready,
      () => JSON.stringify(again.node.health()),
    );
    assert.ok(again.logBaseIndex() > ids.length / 2, 'compacted entries can only have arrived as a snapshot');
    for (const taskId of ids) {
      const read = await again.node.read('task', taskId);
      assert.ok(read.ok && read.value !== undefined, taskId);
    }
    // Creates two tasks, because a configuration takes effect before it is committed, and a joint configuration still
    // needs the old majority. Once the second task is committed, the joint configuration has ended.
    for (let count = 0; count < 2; count += 1) committedTaskIdOf(await submitCreateTask(again, '0 0 1 1 *'));
    // The new member votes, and sends callbacks once it leads.
    const other = cluster.nodes().find((one) => one.nodeId !== nodeId && one.nodeId !== leader.nodeId);
    other?.kill();
    committedTaskIdOf(await submitCreateTask(again, '0 0 1 1 *'));
    await transferLeadership(cluster, again);
    await until(
      () => cluster.sent.some((one) => one.nodeId === nodeId && one.request.taskId === second),
      () => 'it is given nothing to send',
    );
  }));

test('a member that lost the last entries of its log does not vote until it has caught up (known bug 30)', () =>
  withCluster(async (cluster) => {
    const ids: TaskId[] = [];
    for (let count = 0; count < 20; count += 1)
      ids.push(committedTaskIdOf(await submitCreateTask(leaderOf(cluster), NEVER_DUE)));
    const { nodeId, kill } = followerOf(cluster);
    kill();
    cluster.loseTail(nodeId, 7);
    const other = cluster.nodes().find((one) => one.nodeId !== leaderOf(cluster).nodeId);
    other?.kill();
    const recovering = cluster.restart(nodeId);
    await until(
      () =>
        leaderOf(cluster).nodeId !== nodeId &&
        !recovering.isLogComplete() &&
        recovering.node.status().role === 'recovering',
      () => JSON.stringify(recovering.node.status()),
    );
    await until(
      () => recovering.isLogComplete() && recovering.node.status().role === 'follower',
      () => JSON.stringify(recovering.node.status()),
    );
    const read = await recovering.node.read('task', ids.at(-1) as TaskId);
    assert.ok(read.ok && read.value !== undefined);
  }));

test('a restarted node does not send runs that it claimed before the restart, and the leader reclaims them (known bug 33)', () =>
  withSteppedCluster(async (cluster, { nowMs, sleep, until }) => {
    cluster.setTargetStatus(null);
    const atMs = nowMs() + 300;
    const submit = async (delivery: 'at_most_once' | 'at_least_once'): Promise<TaskId> => {
      const changes = { schedule: new Date(atMs).toISOString(), delivery };
      const command = { type: 'CreateTask', draft: draft(changes), idempotency: null } as const;
      return committedTaskIdOf(await leaderOf(cluster).node.submit(command, by));
    };
    const once: TaskId[] = [];
    const least: TaskId[] = [];
    for (let count = 0; count < 6; count += 1) {
      once.push(await submit('at_most_once'));
      least.push(await submit('at_least_once'));
    }
    await until(
      () => cluster.sent.length === 12,
      () => `${cluster.sent.length} of 12 were sent`,
    );
    // The holder restarts in the middle of another node's term, and so quickly that it never looks silent.
    const { nodeId, kill } = leaderOf(cluster);
    await transferLeadership(cluster);
    await sleep(1_000);
    assert.deepEqual(
      cluster.sent.map((one) => one.nodeId),
      Array(12).fill(nodeId),
    );
    kill();
    cluster.setTargetStatus(200);
    cluster.restart(nodeId);
    for (const taskId of once) {
      await until(
        async () => {
          const read = await leaderOf(cluster).node.read('execution', { taskId, run: 1 });
          return read.ok && read.value?.state === 'unknown';
        },
        () => `${taskId} does not end as unknown`,
      );
      assert.equal(cluster.sent.filter(({ request }) => request.taskId === taskId).length, 1, 'it was sent again');
    }
    for (const taskId of least) {
      const requests = () => cluster.sent.filter(({ request }) => request.taskId === taskId).map((one) => one.request);
      await until(
        () => requests().length === 2,
        () => `${taskId} was sent ${requests().length} times`,
      );
      const [first, second] = requests();
      assert.equal(first?.executionId, second?.executionId);
      assert.deepEqual([first?.attempt, second?.attempt], [1, 2]);
    }
  }));

test('without a quorum, a write fails promptly as unavailable, and succeeds once a voter returns', () =>
  withSteppedCluster(async (cluster, time) => {
    const [first, second] = cluster.nodes().filter(({ nodeId }) => nodeId !== 'n1');
    first?.kill();
    second?.kill();
    const survivor = cluster.nodes()[0];
    assert.ok(survivor !== undefined && first !== undefined);
    await time.until(
      () => !survivor.node.health().ready,
      () => 'the node still assumes that there is a leader',
    );
    const startedAtMs = time.nowMs();
    const outcome = await submitCreateTask(survivor, '0 0 1 1 *');
    assert.ok(time.nowMs() - startedAtMs < 5_000);
    assert.equal(outcome.outcome, 'unavailable');
    cluster.restart(first.nodeId);
    await time.until(
      () => cluster.leader() !== undefined && cluster.nodes().every(({ node }) => node.health().ready),
      () => 'no leader is elected',
    );
    committedTaskIdOf(await submitCreateTask(survivor, '0 0 1 1 *'));
  }));

/** Connects a non-member that has sent one discovery request and received a reply from every member. */
async function connectNonMember(cluster: MemoryCluster) {
  const transport = cluster.network.join('stranger/i' as MemberId);
  const replies: Record<string, string> = {};
  transport.listen({
    received() {},
    unreachable() {},
    absent() {},
    onDiscovery(message) {
      const discovery = parseDiscoveryMessage(message);
      if (discovery?.state === 'member' && discovery.greeting !== undefined)
        replies[discovery.nodeId] = discovery.greeting;
    },
  });
  const discoveryRequest = { state: 'empty', instance: 'i' as InstanceId, sees: {}, wants: 'learner' } as const;
  transport.broadcast({ ...discoveryRequest, nodeId: 'n5' as NodeId, answers: replies });
  await until(
    () => Object.keys(replies).length === 3,
    () => Object.keys(replies).join(),
  );
  return { transport, broadcast: { ...discoveryRequest, answers: replies } };
}

test('a join request with an invalid node id is ignored and crashes no node', () =>
  withCluster(async (cluster) => {
    const { transport: nonMember, broadcast } = await connectNonMember(cluster);
    for (const nodeId of ['n4 .>', 'all', 'n'.repeat(400_000)])
      nonMember.broadcast({ ...broadcast, nodeId: nodeId as NodeId });
    nonMember.broadcast({ ...broadcast, nodeId: 'n5' as NodeId });
    const members = (): readonly string[] =>
      leaderOf(cluster)
        .node.status()
        .members.map(({ nodeId }) => nodeId);
    await until(
      () => cluster.failures.length > 0 || members().length > 3,
      () => members().join(),
    );
    for (let count = 0; count < 5; count += 1) committedTaskIdOf(await submitCreateTask(leaderOf(cluster), NEVER_DUE));
    assert.deepEqual(members(), ['n1', 'n2', 'n3', 'n5']);
    await nonMember.close();
  }));

test('a stale join request with the node id of a live member does not change the membership', () =>
  withCluster(async (cluster) => {
    const { transport: nonMember, broadcast } = await connectNonMember(cluster);
    const { nodeId } = followerOf(cluster);
    const members = () => leaderOf(cluster).node.status().members;
    const before = members().map(({ instance }) => instance);
    for (let count = 0; count < 5; count += 1) {
      nonMember.broadcast({ ...broadcast, nodeId, instance: 'i-of-before' as InstanceId });
      committedTaskIdOf(await submitCreateTask(leaderOf(cluster), NEVER_DUE));
    }
    assert.deepEqual(
      members().map(({ instance }) => instance),
      before,
    );
    await nonMember.close();
  }));

test('every node records the leadership history with causes, and keeps it across a restart', () =>
  withCluster(async (cluster) => {
    const first = leaderOf(cluster);
    first.kill();
    committedTaskIdOf(await submitCreateTask(followerOf(cluster), NEVER_DUE));
    cluster.restart(first.nodeId);
    await waitUntilClusterReady(cluster);
    const second = leaderOf(cluster);
    const other = cluster.nodes().find(({ nodeId }) => nodeId !== second.nodeId);
    await second.node.operate({ type: 'transfer-leadership', to: other?.nodeId ?? '' }, by, null);
    const leaders = ({ node }: typeof first) =>
      node
        .view('history')
        .flatMap((one) => (one.type === 'leader' ? [`${one.before} ${one.cause} ${one.nodeId}`] : []));
    await until(
      () => cluster.nodes().every((one) => leaders(one).length >= 3),
      () => leaders(second).join(', '),
    );
    const changes = leaders(second);
    assert.match(changes[0] ?? '', /^null none_known /);
    assert.ok(
      changes.some(
        (one) => one.startsWith(`${first.nodeId} silent`) || one.startsWith(`${first.nodeId} process_ended`),
      ),
      changes.join(', '),
    );
    assert.ok(changes.includes(`${second.nodeId} handed_over ${other?.nodeId}`), changes.join(', '));
    const follower = followerOf(cluster);
    follower.kill();
    const restarted = cluster.restart(follower.nodeId);
    await waitUntilClusterReady(cluster);
    assert.deepEqual(leaders(restarted).slice(0, changes.length), changes);
  }));

test('every node records membership changes and who requested them', () =>
  withCluster(async (cluster) => {
    const { node } = leaderOf(cluster);
    const changesOf = (nodeId: string) => (one: ClusterNode) =>
      one.node
        .view('history')
        .flatMap((record) =>
          record.type === 'member' && record.nodeId === nodeId ? [`${record.change} ${record.kind} ${record.by}`] : [],
        );
    const waitForChangeCount = (count: number): Promise<void> => {
      const members = cluster.nodes().filter(({ nodeId }) => nodeId !== 'n4');
      return until(
        () => members.every((one) => changesOf('n4')(one).length === count),
        () => JSON.stringify(members.map(changesOf('n4'))),
      );
    };
    const added = node.operate({ type: 'add-member', nodeId: 'n4', instance: 'i4', kind: 'learner' }, by, null);
    await waitForChangeCount(1);
    cluster.startEmpty('n4', 'i4');
    assert.equal((await added).outcome, 'done');
    await waitForChangeCount(2);
    const remove = { type: 'remove-member', nodeId: 'n4', acceptLostMajority: false } as const;
    assert.equal((await node.operate(remove, by, null)).outcome, 'done');
    await waitForChangeCount(3);
    assert.deepEqual(changesOf('n4')(leaderOf(cluster)), [
      'joined learner test',
      'promoted voter null',
      'removed voter test',
    ]);
    assert.deepEqual(changesOf('n1')(leaderOf(cluster)), ['known voter null']);
    // All members reply to a discovery request, and the removed member also receives those replies.
    const restarted = followerOf(cluster);
    restarted.kill();
    cluster.restart(restarted.nodeId);
    cluster.startEmpty('n5', 'i5');
    await until(
      () => changesOf('n5')(leaderOf(cluster)).length === 2,
      () => 'n5 does not join',
    );
    await waitForChangeCount(3);
  }));
