import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NodeId } from '../../src/raft/types.ts';
import {
  createCluster,
  currentRole,
  elect,
  getNode,
  runFor,
  stepNode,
  type TestCluster,
  votersNamed,
} from './cluster/cluster.ts';
import { coreOf, memberOf, TIMINGS } from './cluster/node.ts';

/**
 * When a node receives nothing from its leader, either the leader was unresponsive or the node itself stalled and
 * missed the messages.
 */

const peerStatus = (cluster: TestCluster, name: string, of: string) => {
  const core = coreOf(getNode(cluster, name));
  const progress = core.leading?.peers.get(memberOf(of));
  assert.ok(progress !== undefined, `${name} leads, and ${of} is a peer`);
  return { silentMs: core.monotonicMs - progress.lastContactAtMs, hasResponded: progress.hasResponded };
};

test('a new leader measures a dead predecessor’s unresponsive time from that node’s last message, not from the election', () => {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  runFor(cluster, 1_000);
  getNode(cluster, 'n1').core = null;
  runFor(cluster, 2 * TIMINGS.electionTimeoutMaxMs);
  const next = currentRole(cluster, 'n2') === 'leader' ? 'n2' : 'n3';
  assert.equal(currentRole(cluster, next), 'leader');
  const { silentMs, hasResponded } = peerStatus(cluster, next, 'n1');
  assert.ok(silentMs >= 2 * TIMINGS.electionTimeoutMaxMs - TIMINGS.heartbeatMs, `silent for ${silentMs} ms`);
  assert.equal(hasResponded, false);
  const other = peerStatus(cluster, next, next === 'n2' ? 'n3' : 'n2');
  assert.ok(other.silentMs <= 2 * TIMINGS.heartbeatMs, `silent for ${other.silentMs} ms`);
  assert.equal(other.hasResponded, true);
});

test('after a leadership transfer, the new leader sees its predecessor as recently active', () => {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  runFor(cluster, 5_000);
  stepNode(cluster, getNode(cluster, 'n1'), { type: 'transfer', transferId: 1, to: 'n2' as NodeId });
  runFor(cluster, TIMINGS.heartbeatMs);
  assert.equal(currentRole(cluster, 'n2'), 'leader');
  assert.ok(peerStatus(cluster, 'n2', 'n1').silentMs <= 2 * TIMINGS.heartbeatMs);
});

test('a leader that steps down clears its record of the last contact with the previous leader', () => {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  stepNode(cluster, getNode(cluster, 'n1'), { type: 'transfer', transferId: 1, to: 'n2' as NodeId });
  runFor(cluster, 5_000);
  assert.equal(currentRole(cluster, 'n2'), 'leader');
  // n2 loses its quorum and steps down, and hears from no other leader.
  cluster.blockedLinks.add('n1>n2').add('n3>n2');
  runFor(cluster, 2 * TIMINGS.electionTimeoutMaxMs);
  assert.notEqual(currentRole(cluster, 'n2'), 'leader');
  assert.equal(coreOf(getNode(cluster, 'n2')).leaderContact, null);
});

test('when a Raft tick arrives late, the node records the time at which the process stall ended', () => {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  const core = coreOf(getNode(cluster, 'n1'));
  const startedAtMs = core.monotonicMs;
  runFor(cluster, 1_000);
  assert.ok(core.responsiveSinceMs <= startedAtMs, 'regular ticks must not count as a stall');
  runFor(cluster, 600, 600);
  assert.equal(core.responsiveSinceMs, core.monotonicMs);
  const since = core.monotonicMs;
  runFor(cluster, 1_000);
  assert.equal(core.responsiveSinceMs, since);
});
