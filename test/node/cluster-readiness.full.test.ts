import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LEADER_CONTACT_TIMEOUT_MS } from '../../src/node/replication/limits.ts';
import type { SubmitOutcome } from '../../src/node/rpc/outcomes.ts';
import { type InstanceId, type NodeId, SENDER_NODE } from '../../src/raft/types.ts';
import { by, followerOf, leaderOf, submitCreateTask } from '../harness/cluster-actions.ts';
import type { ClusterNode } from '../harness/memory-cluster.ts';
import { startSteppedCluster } from '../harness/stepped-cluster.ts';
import { draft } from '../tasks/scenario.ts';

/**
 * A ready node must be usable: a leader responds to it, and it has applied everything that was acknowledged before it
 * restarted.
 */

async function withSteppedCluster(
  work: (fixture: ReturnType<typeof startSteppedCluster>) => Promise<void>,
): Promise<void> {
  const fixture = startSteppedCluster();
  try {
    await fixture.waitUntilAllReady();
    await work(fixture);
    assert.deepEqual(fixture.cluster.failures, []);
  } finally {
    await fixture.stop();
  }
}

const reasonOf = ({ node }: ClusterNode): string => String(node.health().reason);

test('a lagging node becomes ready once it has applied everything committed before its restart', () =>
  withSteppedCluster(async ({ cluster, passUntil }) => {
    const { nodeId, kill } = followerOf(cluster);
    kill();
    const leader = leaderOf(cluster);
    let created = 0;
    const callback = { ...draft().callback, body: JSON.stringify('x'.repeat(100_000)) };
    for (let nth = 0; nth < 100; nth += 1) {
      const command = { type: 'CreateTask', draft: draft({ schedule: '0 0 1 1 *', callback }), idempotency: null };
      void leader.node.submit(command as Parameters<typeof leader.node.submit>[0], by).then(({ outcome }) => {
        if (outcome === 'committed') created += 1;
      });
    }
    await passUntil(
      () => created === 100,
      () => `${created} tasks were created`,
    );
    const { commitIndex } = leader.node.status();
    const restarted = cluster.restart(nodeId);
    const reasons = new Set<string>();
    await passUntil(
      () => {
        reasons.add(reasonOf(restarted));
        return restarted.node.health().ready;
      },
      () => reasonOf(restarted),
    );
    assert.ok(restarted.state.appliedIndex >= commitIndex, `${restarted.state.appliedIndex} of ${commitIndex}`);
    const pattern = new RegExp(
      `^catching up with the leader ${leader.nodeId}: \\d+ of ${commitIndex} entries applied$`,
    );
    assert.ok(
      [...reasons].some((reason) => pattern.test(reason)),
      [...reasons].join('\n'),
    );
  }));

test('a node that cannot reach the leader becomes not ready, reports why, and rejects writes at once', () =>
  withSteppedCluster(async ({ cluster, pass, passUntil }) => {
    const isolated = followerOf(cluster);
    const leader = leaderOf(cluster);
    for (const other of cluster.nodes()) cluster.network.cut(isolated.self, other.self);
    await pass(LEADER_CONTACT_TIMEOUT_MS / 2);
    assert.ok(isolated.node.health().ready, 'a few seconds are tolerated');
    await pass(LEADER_CONTACT_TIMEOUT_MS);
    assert.match(
      reasonOf(isolated),
      new RegExp(
        `^no leader has responded to this node for \\d s, although it receives messages from ${leader.nodeId}: check .* publish to NATS`,
      ),
    );
    let outcome: SubmitOutcome | null = null;
    void submitCreateTask(isolated, '0 0 1 1 *').then((response) => {
      outcome = response;
    });
    await pass(1);
    assert.deepEqual(outcome, { outcome: 'unavailable', reason: 'no_leader', retryAfterMs: 1_000 });
    cluster.network.heal();
    await passUntil(
      () => isolated.node.health().ready,
      () => reasonOf(isolated),
    );
  }));

test('nodes stay ready during a leader election, but not without a quorum', () =>
  withSteppedCluster(async ({ cluster, pass, passUntil }) => {
    const before = leaderOf(cluster);
    before.kill();
    const areReady = (): boolean => cluster.nodes().every(({ node }) => node.health().ready);
    await passUntil(
      () => {
        assert.ok(areReady(), cluster.nodes().map(reasonOf).join('\n'));
        return cluster.leader() !== undefined;
      },
      () => 'there is no leader',
    );
    await pass(LEADER_CONTACT_TIMEOUT_MS);
    assert.ok(areReady());
    followerOf(cluster).kill();
    const [survivor = assert.fail()] = cluster.nodes();
    await pass(LEADER_CONTACT_TIMEOUT_MS + 1_000);
    assert.match(reasonOf(survivor), /^waiting for a leader: 2 of the voters n1, n2, n3 are needed/);
  }));

test('a sender node is ready while the leader responds, and becomes not ready soon after it loses contact', () =>
  withSteppedCluster(async ({ cluster, pass, passUntil }) => {
    const member = { nodeId: 'n4' as NodeId, instance: 'i4' as InstanceId, kind: SENDER_NODE } as const;
    void leaderOf(cluster).node.changeMembers({ type: 'add', member });
    const senderNode = cluster.startEmpty('n4', 'i4');
    await passUntil(
      () => senderNode.node.health().ready,
      () => reasonOf(senderNode),
    );
    for (const other of cluster.nodes()) {
      cluster.network.cut(senderNode.self, other.self);
      cluster.network.cut(other.self, senderNode.self);
    }
    await pass(LEADER_CONTACT_TIMEOUT_MS + 1_000);
    assert.match(
      reasonOf(senderNode),
      /^waiting for a leader: 2 of the voters n1, n2, n3 are needed, and no other voter/,
    );
    cluster.network.heal();
    await passUntil(
      () => senderNode.node.health().ready,
      () => reasonOf(senderNode),
    );
  }));
