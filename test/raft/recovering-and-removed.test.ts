import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  createCluster,
  currentRole,
  deliver,
  elect,
  expireElectionTimer,
  flushDisk,
  getNode,
  partition,
  runFor,
  runUntilIdle,
  stepNode,
  type TestCluster,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { entryAt, lastIndexOf, loseLogAfter } from './cluster/disk.ts';
import { addMember, changeMembership, removeMember } from './cluster/membership-changes.ts';
import { injectWithoutFlush, proposals } from './cluster/messages.ts';
import { coreOf, crashNode, startNode } from './cluster/node.ts';

/**
 * Sets up known bug 30 for a member that was removed and re-added. n1, n2 and n5 have committed an entry that n3 and n4
 * never received. Then n5 loses its log back to the entry that removed it. n5 must not vote, whichever role it believes
 * it has.
 */
function clusterWithLogLostToRemoval(isDetectedByGuard: boolean): TestCluster {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3', 'n4', 'n5'));
  elect(cluster, 'n1');
  const leader = getNode(cluster, 'n1');
  const damaged = getNode(cluster, 'n5');
  stepNode(cluster, leader, proposals('a'));
  runFor(cluster, 100);
  assert.equal(changeMembership(cluster, 'n1', removeMember('n5'), 400)?.kind, 'done');
  const removedAt = coreOf(damaged).log.lastIndex;
  assert.equal(changeMembership(cluster, 'n1', addMember('learner', 'n5'), 1_000)?.kind, 'done');
  runFor(cluster, 1_000);
  partition(cluster, ['n3', 'n4'], ['n1', 'n2', 'n5']);
  stepNode(cluster, leader, proposals('precious'));
  for (let round = 0; round < 6; round += 1) {
    for (const node of cluster.nodes.values()) flushDisk(cluster, node);
    deliver(cluster);
  }
  assert.equal(coreOf(leader).commitIndex, coreOf(leader).log.lastIndex);
  crashNode(damaged);
  loseLogAfter(damaged.disk, removedAt);
  // The state on its disk is some entries older.
  damaged.disk.appliedIndex = removedAt - 2;
  cluster.inFlight = [];
  startNode(damaged, isDetectedByGuard);
  return cluster;
}

/** Delivers a very late duplicate of the append that informed n5 of its removal. */
function redeliverRemoval(cluster: TestCluster): void {
  const { disk, id } = getNode(cluster, 'n1');
  const damaged = getNode(cluster, 'n5');
  const removedAt = lastIndexOf(damaged.disk);
  const before = entryAt(disk, removedAt - 1);
  const removal = entryAt(disk, removedAt);
  assert.ok(before !== undefined && removal?.kind === 'configuration');
  injectWithoutFlush(cluster, damaged, id, disk.hardState.term, {
    type: 'append',
    prevIndex: before.index,
    prevTerm: before.term,
    entries: [removal],
    commitIndex: removedAt,
  });
  flushDisk(cluster, damaged);
}

/** Crashes the members that still have the entry, and makes n3 campaign. */
function campaignWithoutEntry(cluster: TestCluster): void {
  cluster.inFlight = [];
  cluster.blockedLinks.clear();
  for (const name of ['n1', 'n2']) crashNode(getNode(cluster, name));
  for (let passed = 0; passed < 800; passed += 20) tickAll(cluster, 20);
  cluster.inFlight = [];
  expireElectionTimer(cluster, getNode(cluster, 'n3'));
  runUntilIdle(cluster);
}

describe('known bug 30, for a member that was removed and re-added', () => {
  test('a member recovering from log loss ignores an old log entry that removed it, and still does not vote', () => {
    const cluster = clusterWithLogLostToRemoval(true);
    assert.equal(currentRole(cluster, 'n5'), 'recovering');
    tickAll(cluster, 80);
    deliver(cluster, ({ type, to }) => type === 'heartbeat' && to.startsWith('n5'));
    redeliverRemoval(cluster);
    campaignWithoutEntry(cluster);
    assert.equal(currentRole(cluster, 'n5'), 'recovering');
    assert.notEqual(currentRole(cluster, 'n3'), 'leader');
  });

  test('a member that believes it is removed starts recovering when the leader reports log loss', () => {
    const cluster = clusterWithLogLostToRemoval(false);
    redeliverRemoval(cluster);
    assert.equal(currentRole(cluster, 'n5'), 'removed');
    let logLostHeartbeats = 0;
    for (let round = 0; round < 6; round += 1) {
      tickAll(cluster, 40);
      deliver(cluster, (message) => {
        if (message.type === 'heartbeat' && message.to.startsWith('n5') && message.logLost) logLostHeartbeats += 1;
        return message.type === 'heartbeat' || message.type === 'heartbeat-answer';
      });
      // Drop the appends that would repair n5's log.
      cluster.inFlight = cluster.inFlight.filter(({ type }) => type.startsWith('heartbeat'));
    }
    assert.ok(logLostHeartbeats > 0);
    campaignWithoutEntry(cluster);
    assert.equal(currentRole(cluster, 'n5'), 'recovering');
    assert.notEqual(currentRole(cluster, 'n3'), 'leader');
  });

  test('after recovery, a re-added member takes its role from the newest configuration', () => {
    const cluster = clusterWithLogLostToRemoval(true);
    cluster.blockedLinks.clear();
    runFor(cluster, 2_000);
    assert.equal(currentRole(cluster, 'n5'), 'follower');
    assert.equal(coreOf(getNode(cluster, 'n5')).commitIndex, coreOf(getNode(cluster, 'n1')).commitIndex);
  });
});
