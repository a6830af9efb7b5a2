import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { MemberId } from '../../src/raft/types.ts';
import {
  createCluster,
  currentRole,
  elect,
  getNode,
  runFor,
  runUntilIdle,
  stepNode,
  type TestCluster,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { effectsOf } from './cluster/effects.ts';
import { memberOf, TIMINGS } from './cluster/node.ts';

/**
 * Tests fast failover: a follower that learns that the leader's process has exited does not wait for its election
 * timeout.
 */

const { heartbeatMs } = TIMINGS;

function clusterLedByN1(): TestCluster {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  runFor(cluster, 1_000);
  cluster.events = [];
  return cluster;
}

const peersProbedBy = (cluster: TestCluster, name: string): readonly MemberId[] =>
  effectsOf(cluster, name, 'look-for').map(({ peer }) => peer);

const reportAbsent = (cluster: TestCluster, name: string, peer = memberOf('n1')): void =>
  void stepNode(cluster, getNode(cluster, name), { type: 'absent', peer });

test('followers do not probe a live leader, even an idle one', () => {
  const cluster = clusterLedByN1();
  runFor(cluster, 10_000);
  assert.deepEqual(
    ['n2', 'n3'].map((name) => peersProbedBy(cluster, name).length),
    [0, 0],
  );
});

test('a follower probes an unresponsive leader every two heartbeat intervals', () => {
  const cluster = clusterLedByN1();
  getNode(cluster, 'n1').core = null;
  runFor(cluster, heartbeatMs);
  assert.deepEqual(peersProbedBy(cluster, 'n2'), []);
  runFor(cluster, heartbeatMs);
  assert.deepEqual(peersProbedBy(cluster, 'n2'), [memberOf('n1')]);
  runFor(cluster, 2 * heartbeatMs);
  assert.deepEqual(peersProbedBy(cluster, 'n2'), [memberOf('n1'), memberOf('n1')]);
});

test('a new leader is elected within one heartbeat interval after the transport reports the leader’s process as gone', () => {
  const cluster = clusterLedByN1();
  getNode(cluster, 'n1').core = null;
  runFor(cluster, 2 * heartbeatMs);
  for (const name of ['n2', 'n3']) reportAbsent(cluster, name);
  runFor(cluster, heartbeatMs);
  assert.deepEqual(['n2', 'n3'].map((name) => currentRole(cluster, name)).sort(), ['follower', 'leader']);
});

test('a false report that the leader’s process is gone does not depose a leader that other voters can still reach', () => {
  const cluster = clusterLedByN1();
  cluster.blockedLinks.add('n1>n2');
  runFor(cluster, 2 * heartbeatMs);
  reportAbsent(cluster, 'n2');
  runFor(cluster, heartbeatMs);
  assert.equal(currentRole(cluster, 'n2'), 'preCandidate');
  cluster.blockedLinks.clear();
  runFor(cluster, 2 * heartbeatMs);
  assert.deepEqual(
    ['n1', 'n2', 'n3'].map((name) => currentRole(cluster, name)),
    ['leader', 'follower', 'follower'],
  );
});

test('after the leader exits, the only up-to-date follower soon repeats its pre-vote if the other follower noticed the exit late', () => {
  const cluster = clusterLedByN1();
  cluster.blockedLinks.add('n1>n3');
  stepNode(cluster, getNode(cluster, 'n1'), {
    type: 'propose',
    proposals: [{ proposalId: 1, kind: 'events', data: 'a' }],
  });
  runUntilIdle(cluster);
  getNode(cluster, 'n1').core = null;
  cluster.blockedLinks.clear();
  runFor(cluster, 2 * heartbeatMs);
  reportAbsent(cluster, 'n2');
  runFor(cluster, heartbeatMs);
  assert.deepEqual(
    ['n2', 'n3'].map((name) => currentRole(cluster, name)),
    ['preCandidate', 'follower'],
  );
  reportAbsent(cluster, 'n3');
  runFor(cluster, 2 * heartbeatMs);
  assert.equal(currentRole(cluster, 'n2'), 'leader');
});

test('a follower ignores a report that the leader is gone if the leader sent a message after the probe', () => {
  const cluster = clusterLedByN1();
  cluster.blockedLinks.add('n1>n2');
  runFor(cluster, 2 * heartbeatMs);
  cluster.blockedLinks.clear();
  runFor(cluster, heartbeatMs);
  reportAbsent(cluster, 'n2');
  tickAll(cluster, heartbeatMs - 1);
  assert.equal(currentRole(cluster, 'n2'), 'follower');
});

test('a follower does not campaign when the transport reports that a peer other than the leader is gone', () => {
  const cluster = clusterLedByN1();
  getNode(cluster, 'n1').core = null;
  runFor(cluster, 2 * heartbeatMs);
  reportAbsent(cluster, 'n2', memberOf('n3'));
  runFor(cluster, heartbeatMs);
  assert.equal(currentRole(cluster, 'n2'), 'follower');
});

test('a draining member does not campaign after the leader exits, but votes for another candidate', () => {
  const cluster = clusterLedByN1();
  stepNode(cluster, getNode(cluster, 'n2'), { type: 'retire' });
  getNode(cluster, 'n1').core = null;
  runFor(cluster, 2 * heartbeatMs);
  for (const name of ['n2', 'n3']) reportAbsent(cluster, name);
  runFor(cluster, heartbeatMs);
  runUntilIdle(cluster);
  assert.deepEqual(
    ['n2', 'n3'].map((name) => currentRole(cluster, name)),
    ['follower', 'leader'],
  );
});
