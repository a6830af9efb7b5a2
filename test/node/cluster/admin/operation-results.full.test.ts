import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SENDER_NODE } from '../../../../src/raft/types.ts';
import type { AdminOperationOutcome } from '../../../../src/tasks/cluster/operation.ts';
import type { CommandId } from '../../../../src/tasks/decide/command.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  submitCreateTask,
  waitUntilClusterReady,
  withCluster,
} from '../../../harness/cluster-actions.ts';
import type { ClusterNode, MemoryCluster } from '../../../harness/memory-cluster.ts';
import { NEVER_DUE } from '../../../harness/schedules.ts';
import { until } from '../../../harness/wait.ts';

const requestId = (id: string): CommandId => id as CommandId;

/** Lists each operation with its result, oldest first. The result is `open` if it is not known yet. */
const readAudit = ({ node }: ClusterNode): readonly string[] =>
  node.view('operations').map(({ operation, ended }) => `${operation.type} ${ended?.end.kind ?? 'open'}`);
const endOf = ({ node }: ClusterNode, type: string): AdminOperationOutcome | undefined =>
  node.view('operations').findLast(({ operation }) => operation.type === type)?.ended?.end;

const waitForAudit = (cluster: MemoryCluster, expected: readonly string[]): Promise<void> =>
  until(
    () => cluster.nodes().every((one) => readAudit(one).join() === expected.join()),
    () =>
      cluster
        .nodes()
        .map((one) => readAudit(one).join())
        .join(' | '),
  );

test('every node’s audit log records the result of each operation, including a leadership transfer', () =>
  withCluster(async (cluster) => {
    const { node, nodeId } = leaderOf(cluster);
    const follower = followerOf(cluster);
    await node.operate({ type: 'pause-scheduling' }, by, null);
    assert.deepEqual(readAudit(leaderOf(cluster)), ['pause-scheduling done']);
    await follower.node.operate({ type: 'resume-scheduling' }, by, null);
    await node.operate({ type: 'drain-node', nodeId: follower.nodeId, acceptNoSender: false }, by, null);
    await node.operate({ type: 'undrain-node', nodeId: follower.nodeId }, by, null);
    assert.equal((await node.operate({ type: 'transfer-leadership', to: follower.nodeId }, by, null)).outcome, 'done');
    await waitForAudit(cluster, [
      'pause-scheduling done',
      'resume-scheduling done',
      'drain-node done',
      'undrain-node done',
      'transfer-leadership done',
    ]);
    assert.notEqual(leaderOf(cluster).nodeId, nodeId);
  }));

test('add-member warns if the new member is not running, and a retry of a rejected promotion returns the same reason', () =>
  withCluster(async (cluster) => {
    const { node } = followerOf(cluster);
    const add = { type: 'add-member', nodeId: 'n9', instance: 'i9', kind: 'learner' } as const;
    const added = await node.operate(add, by, null);
    assert.ok(added.outcome === 'done' && added.changed, JSON.stringify(added));
    assert.match(added.warning ?? '', /^n9 .*did not respond within 2 s.*--join.*"remove"/);
    const promote = { type: 'promote-member', nodeId: 'n9' } as const;
    const refused = await node.operate(promote, by, requestId('p'));
    assert.ok(refused.outcome === 'refused' && /caught up/.test(refused.message), JSON.stringify(refused));
    assert.deepEqual(endOf(leaderOf(cluster), 'promote-member'), { kind: 'refused', reason: refused.message });
    assert.deepEqual(await leaderOf(cluster).node.operate(promote, by, requestId('p')), refused);
    await node.operate({ type: 'remove-member', nodeId: 'n9', acceptLostMajority: false }, by, null);
    await waitForAudit(cluster, ['add-member done', 'promote-member refused', 'remove-member done']);
  }));

test('add-member returns no warning if the new member starts while the operation waits for it', () =>
  withCluster(async (cluster) => {
    const add = { type: 'add-member', nodeId: 'n4', instance: 'i4', kind: SENDER_NODE } as const;
    const { node } = leaderOf(cluster);
    const adding = node.operate(add, by, null);
    await until(
      () => node.status().members.some(({ nodeId }) => nodeId === 'n4'),
      () => 'the member is not added',
    );
    cluster.startEmpty('n4', 'i4');
    assert.deepEqual(await adding, { outcome: 'done', changed: true });
  }));

test('when a leader removes itself, the next leader records the operation’s result in the audit log', () =>
  withCluster(async (cluster) => {
    const removed = leaderOf(cluster);
    const remove = { type: 'remove-member', nodeId: removed.nodeId, acceptLostMajority: false } as const;
    assert.equal((await removed.node.operate(remove, by, null)).outcome, 'done');
    const others = cluster.nodes().filter(({ nodeId }) => nodeId !== removed.nodeId);
    await until(
      () => others.every((one) => endOf(one, 'remove-member')?.kind === 'done'),
      () => others.map((one) => readAudit(one).join()).join(' | '),
    );
  }));

test('an operation has no outcome in the audit log if the leader dies before recording the result', () =>
  withCluster(async (cluster) => {
    const leader = leaderOf(cluster);
    const silent = followerOf(cluster);
    cluster.network.cut(leader.self, silent.self);
    cluster.network.cut(silent.self, leader.self);
    // The pause is committed and in effect, but is not acknowledged while the partitioned node can still send.
    void leader.node.operate({ type: 'pause-scheduling' }, by, null);
    await until(
      () => leader.node.status().schedulingPaused,
      () => 'scheduling is not paused',
    );
    leader.kill();
    cluster.network.heal();
    await waitUntilClusterReady(cluster);
    committedTaskIdOf(await submitCreateTask(leaderOf(cluster), NEVER_DUE));
    await waitForAudit(cluster, ['pause-scheduling open']);
  }));

test('only the node named in the audit log records the result of a node-local operation', () =>
  withCluster(async (cluster) => {
    const [first, second] = cluster.nodes();
    assert.ok(first !== undefined && second !== undefined);
    const backUp = { type: 'back-up', nodeId: first.nodeId } as const;
    const refused = { kind: 'refused', reason: 'no room' } as const;
    // The same request was sent to all nodes, and the audit shows the first one.
    await first.node.operate(backUp, by, requestId('b'));
    const other = await second.node.operateLocally(
      { ...backUp, nodeId: second.nodeId },
      by,
      requestId('b'),
      async () => ({
        result: 'made',
        end: { kind: 'done' },
      }),
    );
    assert.deepEqual(other, { audited: true, result: 'made' });
    committedTaskIdOf(await submitCreateTask(second, NEVER_DUE));
    assert.deepEqual(readAudit(leaderOf(cluster)), ['back-up open']);
    await first.node.operateLocally(backUp, by, requestId('b'), async () => ({ result: null, end: refused }));
    await until(
      () => cluster.nodes().every((one) => endOf(one, 'back-up')?.kind === 'refused'),
      () => readAudit(first).join(),
    );
    assert.deepEqual(endOf(second, 'back-up'), refused);
  }));
