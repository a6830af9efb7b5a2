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
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { loseLogAfter } from './cluster/disk.ts';
import { effectsOf } from './cluster/effects.ts';
import {
  append,
  heartbeat,
  inject,
  ofType,
  preVote,
  proposals,
  requestVote,
  restartWithLog,
  takeSent,
} from './cluster/messages.ts';
import { coreOf, crashNode, memberOf, startNode } from './cluster/node.ts';

/** Regression tests for bugs of other Raft implementations (numbered as in known-bugs.md): loss of the log's tail. */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));

/**
 * Returns a cluster in which n1 leads and four entries are committed on all nodes, and n3 has restarted after losing
 * all but the first two.
 */
function clusterAfterLogLoss(isDetectedByGuard: boolean) {
  const cluster = createThreeVoters();
  elect(cluster, 'n1');
  stepNode(cluster, getNode(cluster, 'n1'), proposals('a', 'b', 'c'));
  runUntilIdle(cluster);
  const damaged = getNode(cluster, 'n3');
  crashNode(damaged);
  loseLogAfter(damaged.disk, 2);
  startNode(damaged, isDetectedByGuard);
  return { cluster, leader: getNode(cluster, 'n1'), damaged };
}

describe('known bug 30: a node with a lost or corrupt log tail votes as if its log were intact', () => {
  test('a node that detects at startup that it has lost log entries neither votes nor campaigns', () => {
    const { cluster, damaged } = clusterAfterLogLoss(true);
    assert.equal(ofType(inject(cluster, 'n3', 'n2', 1, preVote(2, 9, 1)), 'pre-vote-answer')[0]?.granted, false);
    assert.equal(ofType(inject(cluster, 'n3', 'n2', 2, requestVote(9, 1)), 'vote-answer')[0]?.granted, false);
    assert.equal(damaged.disk.hardState.votedFor, null);
    expireElectionTimer(cluster, damaged);
    inject(cluster, 'n3', 'n1', 2, { type: 'timeout-now' });
    assert.equal(currentRole(cluster, 'n3'), 'recovering');
    assert.deepEqual(takeSent(cluster, 'n3'), []);
  });

  test('recovery from log loss ends once the node has durably stored all entries that the leader had at its first heartbeat', () => {
    const cluster = createThreeVoters();
    const node = restartWithLog(cluster, 'n3', [1, 1]);
    startNode(node, true);
    inject(cluster, 'n3', 'n1', 1, heartbeat(1, 0, 4));
    inject(cluster, 'n3', 'n1', 1, append(2, 1, [1]));
    assert.equal(currentRole(cluster, 'n3'), 'recovering');
    node.isDiskStalled = true;
    inject(cluster, 'n3', 'n1', 1, append(3, 1, [1]));
    inject(cluster, 'n3', 'n1', 1, heartbeat(2, 0, 4));
    assert.equal(currentRole(cluster, 'n3'), 'recovering', 'entries that are not durable could be lost again');
    flushDisk(cluster, node);
    assert.equal(currentRole(cluster, 'n3'), 'follower');
  });

  test('recovery from log loss does not end on log length alone, but only once the log is known to match the leader’s', () => {
    const cluster = createThreeVoters();
    const node = restartWithLog(cluster, 'n3', [1, 1, 1, 1]);
    startNode(node, true);
    inject(cluster, 'n3', 'n1', 2, heartbeat(1, 0, 3));
    inject(cluster, 'n3', 'n1', 2, append(1, 1, [1]));
    inject(cluster, 'n3', 'n1', 2, heartbeat(2, 0, 3));
    assert.equal(currentRole(cluster, 'n3'), 'recovering');
    inject(cluster, 'n3', 'n1', 2, append(2, 1, [2]));
    assert.equal(currentRole(cluster, 'n3'), 'follower');
  });

  test('a leader stops counting a peer toward the quorum if its heartbeat response says that it is recovering', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const leader = getNode(cluster, 'n1');
    tickAll(cluster, 80);
    takeSent(cluster, 'n1');
    inject(cluster, 'n1', 'n3', 1, {
      ...{ type: 'heartbeat-answer', round: coreOf(leader).round, durableIndex: 1, appliedIndex: 1 },
      ...{ recovering: true, featureLevel: 1 },
    });
    stepNode(cluster, leader, proposals('a'));
    takeSent(cluster, 'n1');
    flushDisk(cluster, leader);
    inject(cluster, 'n1', 'n3', 1, { type: 'appended', matchIndex: 2 });
    assert.equal(coreOf(leader).commitIndex, 1);
    inject(cluster, 'n1', 'n2', 1, { type: 'appended', matchIndex: 2 });
    assert.equal(coreOf(leader).commitIndex, 2);
  });

  test('a node recovering from log loss replaces its catch-up target index when it hears from the leader of a later term', () => {
    const cluster = createThreeVoters();
    const node = restartWithLog(cluster, 'n3', [1, 1]);
    startNode(node, true);
    inject(cluster, 'n3', 'n1', 1, heartbeat(1, 0, 3));
    inject(cluster, 'n3', 'n2', 2, heartbeat(1, 0, 5));
    inject(cluster, 'n3', 'n2', 2, append(2, 1, [1]));
    assert.equal(currentRole(cluster, 'n3'), 'recovering');
    inject(cluster, 'n3', 'n2', 2, append(3, 1, [1, 2]));
    assert.equal(currentRole(cluster, 'n3'), 'follower');
  });

  test('a recovering node’s acknowledgements do not count toward a commit', () => {
    const { cluster, leader } = clusterAfterLogLoss(true);
    partition(cluster, ['n2'], ['n1', 'n3']);
    // The heartbeat response arrives before any acknowledgement of new entries.
    tickAll(cluster, 80);
    deliver(cluster);
    deliver(cluster);
    const { commitIndex } = coreOf(leader);
    stepNode(cluster, leader, proposals('d'));
    flushDisk(cluster, leader);
    takeSent(cluster, 'n1');
    inject(cluster, 'n1', 'n3', 1, { type: 'appended', matchIndex: coreOf(leader).log.lastIndex });
    assert.equal(coreOf(leader).commitIndex, commitIndex);
  });

  test('the leader detects that a follower lost log entries, notifies it, and excludes it from the quorum until it has caught up', () => {
    const { cluster, leader } = clusterAfterLogLoss(false);
    assert.equal(currentRole(cluster, 'n3'), 'follower');
    partition(cluster, ['n2'], ['n1', 'n3']);
    tickAll(cluster, 80);
    deliver(cluster);
    deliver(cluster);
    assert.notEqual(coreOf(leader).leading?.peers.get(memberOf('n3'))?.recoveryIndex, null);
    assert.equal(coreOf(leader).leading?.peers.get(memberOf('n3'))?.matchIndex, 0);
    runFor(cluster, 300);
    const roles = effectsOf(cluster, 'n3', 'role-changed').map(({ role }) => role);
    assert.deepEqual(roles.slice(-2), ['recovering', 'follower']);
    assert.equal(coreOf(leader).leading?.peers.get(memberOf('n3'))?.recoveryIndex, null);
  });

  test('no leader is elected while two of three voters are recovering from log loss', () => {
    const cluster = createThreeVoters();
    for (const name of ['n1', 'n2', 'n3']) restartWithLog(cluster, name, [1, 1]);
    for (const name of ['n2', 'n3']) startNode(getNode(cluster, name), true);
    runFor(cluster, 5_000);
    assert.ok(['n1', 'n2', 'n3'].every((name) => currentRole(cluster, name) !== 'leader'));
  });

  test('a node recovers from log loss under continuous writes, and then counts toward the quorum again', () => {
    const { cluster, leader } = clusterAfterLogLoss(false);
    for (let turn = 0; turn < 60; turn += 1) {
      // Entries and heartbeats are always in flight, and the disks never catch up.
      stepNode(cluster, leader, proposals('x'));
      tickAll(cluster, 20);
      deliver(cluster);
      for (const node of cluster.nodes.values()) flushDisk(cluster, node);
    }
    const recovering = effectsOf(cluster, 'n3', 'role-changed').filter(({ role }) => role === 'recovering');
    assert.equal(recovering.length, 1, 'n3 must enter recovery exactly once');
    assert.equal(currentRole(cluster, 'n3'), 'follower');
    assert.equal(coreOf(leader).leading?.peers.get(memberOf('n3'))?.recoveryIndex, null);
  });
});
