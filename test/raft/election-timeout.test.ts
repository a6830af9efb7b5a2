import assert from 'node:assert/strict';
import { test } from 'node:test';
import { computeRaftTimings } from '../../src/node/replication/raft-start.ts';
import type { NodeId } from '../../src/raft/types.ts';
import {
  createCluster,
  currentRole,
  elect,
  getNode,
  partition,
  runFor,
  runUntilIdle,
  stepNode,
  type TestCluster,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { coreOf, crashNode, memberOf, startNode } from './cluster/node.ts';

/** What a configured election timeout changes, and what it must not change. */

const NAMES = ['n1', 'n2', 'n3'];

/** Starts three voters with these timeouts, and elects n1. */
function startCluster(...timeoutsMs: readonly [number, number, number]): TestCluster {
  const cluster = createCluster(votersNamed(...NAMES));
  for (const [index, name] of NAMES.entries())
    startNode(getNode(cluster, name), false, computeRaftTimings(timeoutsMs[index]));
  elect(cluster, 'n1');
  runFor(cluster, 200);
  return cluster;
}

const leaders = (cluster: TestCluster): string[] =>
  NAMES.filter((name) => getNode(cluster, name).core !== null && currentRole(cluster, name) === 'leader');
const termOf = (cluster: TestCluster, name: string): number => coreOf(getNode(cluster, name)).role.context.term;
const transferToN2 = (cluster: TestCluster) =>
  stepNode(cluster, getNode(cluster, 'n1'), { type: 'transfer', transferId: 1, to: 'n2' as NodeId });

for (const [timeoutsMs, keepsLeader] of [
  [[400, 400, 400], false],
  [[3_000, 400, 400], false],
  [[3_000, 3_000, 400], true],
  [[3_000, 3_000, 3_000], true],
] as const)
  test(`with timeouts of ${timeoutsMs.join(', ')} ms, silences of 2 s ${keepsLeader ? 'keep' : 'depose'} the leader`, () => {
    const cluster = startCluster(...timeoutsMs);
    const term = termOf(cluster, 'n1');
    for (let round = 0; round < 10; round += 1) {
      partition(cluster, ['n1'], ['n2', 'n3']);
      runFor(cluster, 2_000);
      cluster.blockedLinks.clear();
      runFor(cluster, 300);
      tickAll(cluster, 2_000);
      runFor(cluster, 1_000);
    }
    assert.equal(leaders(cluster).length, 1);
    assert.equal(termOf(cluster, 'n1') === term, keepsLeader);
  });

test('a voter with a long timeout delays a failover only until that timeout', () => {
  const cluster = startCluster(400, 400, 5_000);
  partition(cluster, ['n1'], ['n2', 'n3']);
  runFor(cluster, 4_800);
  assert.deepEqual(leaders(cluster), []);
  runFor(cluster, 1_100);
  assert.equal(leaders(cluster).length, 1);
});

test('a long timeout does not delay the failover from a leader that has exited', () => {
  const cluster = startCluster(5_000, 5_000, 5_000);
  crashNode(getNode(cluster, 'n1'));
  runFor(cluster, 200);
  for (const name of ['n2', 'n3']) stepNode(cluster, getNode(cluster, name), { type: 'absent', peer: memberOf('n1') });
  runFor(cluster, 200);
  assert.equal(leaders(cluster).length, 1);
});

test('a long timeout does not delay a leadership transfer', () => {
  const cluster = startCluster(5_000, 5_000, 5_000);
  transferToN2(cluster);
  runUntilIdle(cluster);
  assert.deepEqual(leaders(cluster), ['n2']);
});

test('with a long timeout, a transfer to a dead node blocks writes for 800 ms, and the next one is refused', () => {
  const cluster = startCluster(5_000, 5_000, 5_000);
  const core = coreOf(getNode(cluster, 'n1'));
  crashNode(getNode(cluster, 'n2'));
  transferToN2(cluster);
  assert.notEqual(core.transfer, null);
  runFor(cluster, 800);
  assert.equal(core.transfer, null);
  assert.match(JSON.stringify(transferToN2(cluster)), /n2 is unreachable/);
});

test('with a long timeout, a lost read still fails after 800 ms, in time to renew the send lease', () => {
  const cluster = startCluster(5_000, 5_000, 5_000);
  const follower = getNode(cluster, 'n2');
  partition(cluster, ['n2'], ['n1', 'n3']);
  stepNode(cluster, follower, { type: 'read', readIds: [1] });
  runFor(cluster, 780);
  assert.equal(coreOf(follower).forwardedReads.size, 1);
  runFor(cluster, 20);
  assert.equal(coreOf(follower).forwardedReads.size, 0);
});
