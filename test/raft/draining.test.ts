import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { NodeId } from '../../src/raft/types.ts';
import { createCluster, currentRole, elect, getNode, runFor, stepNode, votersNamed } from './cluster/cluster.ts';

/** A draining member, which is about to shut down, avoids leadership as long as another member can lead. */

test('a draining member lets another voter win the election', () => {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  // If n2 were not draining, it would campaign first.
  const draining = getNode(cluster, 'n2');
  draining.random = 0;
  getNode(cluster, 'n3').random = 0.99;
  stepNode(cluster, draining, { type: 'retire' });
  getNode(cluster, 'n1').core = null;
  runFor(cluster, 3_000);
  assert.equal(currentRole(cluster, 'n3'), 'leader');
  assert.equal(currentRole(cluster, 'n2'), 'follower');
});

test('a draining member campaigns eventually if no other node does', () => {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  stepNode(cluster, getNode(cluster, 'n2'), { type: 'retire' });
  stepNode(cluster, getNode(cluster, 'n3'), { type: 'retire' });
  getNode(cluster, 'n1').core = null;
  runFor(cluster, 1_000);
  assert.deepEqual([currentRole(cluster, 'n2'), currentRole(cluster, 'n3')], ['follower', 'follower']);
  runFor(cluster, 4_000);
  assert.ok(currentRole(cluster, 'n2') === 'leader' || currentRole(cluster, 'n3') === 'leader');
});

test('a draining member ignores a leadership transfer, which times out', () => {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  stepNode(cluster, getNode(cluster, 'n2'), { type: 'retire' });
  stepNode(cluster, getNode(cluster, 'n1'), { type: 'transfer', transferId: 1, to: 'n2' as NodeId });
  runFor(cluster, 2_000);
  assert.equal(currentRole(cluster, 'n1'), 'leader');
  const outcomes = cluster.events.flatMap((one) =>
    one.kind === 'effect' && one.effect.type === 'transfer-settled' ? [one.effect.outcome.kind] : [],
  );
  assert.deepEqual(outcomes, ['timed-out']);
});
