import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  createCluster,
  currentRole,
  deliver,
  elect,
  expireElectionTimer,
  flushDisk,
  getNode,
  membersNamed,
  partition,
  runUntilIdle,
  stepNode,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { compactThrough } from './cluster/disk.ts';
import { append, heartbeat, inject, ofType, proposals, requestVote, takeSent } from './cluster/messages.ts';
import { coreOf, crashNode, startNode } from './cluster/node.ts';

/** Regression tests for bugs that random simulation rarely finds, because each needs a specific sequence of steps. */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));

test('a candidate that steps down within its term keeps its vote for itself (paper §5.2)', () => {
  const cluster = createThreeVoters();
  expireElectionTimer(cluster, getNode(cluster, 'n1'));
  inject(cluster, 'n1', 'n2', 0, { type: 'pre-vote-answer', forTerm: 1, granted: true });
  assert.equal(currentRole(cluster, 'n1'), 'candidate');
  inject(cluster, 'n1', 'n2', 1, heartbeat(1));
  assert.equal(currentRole(cluster, 'n1'), 'follower');
  // n1 loses contact with that leader, and then a late vote request for the same term arrives.
  expireElectionTimer(cluster, getNode(cluster, 'n1'));
  takeSent(cluster, 'n1');
  assert.equal(coreOf(getNode(cluster, 'n1')).role.context.term, 1);
  assert.equal(ofType(inject(cluster, 'n1', 'n3', 1, requestVote(9, 1)), 'vote-answer')[0]?.granted, false);
});

test('a snapshot carries the configuration at its last entry, not a later one (paper §7)', () => {
  const cluster = createThreeVoters();
  const leader = getNode(cluster, 'n1');
  const lagging = getNode(cluster, 'n3');
  crashNode(lagging);
  elect(cluster, 'n1');
  stepNode(cluster, leader, proposals('a', 'b'));
  runUntilIdle(cluster);
  stepNode(cluster, leader, { type: 'compacted', index: 3, term: compactThrough(leader.disk, 3) });
  // The next configuration entry reaches no peer.
  partition(cluster, ['n2'], ['n1', 'n3']);
  const [member] = membersNamed('learner', 'n4');
  assert.ok(member?.kind === 'learner');
  stepNode(cluster, leader, {
    type: 'change-members',
    changeId: 1,
    change: { type: 'add', member: { ...member, kind: 'learner' } },
  });
  assert.equal(coreOf(leader).configuration.members.length, 4);
  startNode(lagging);
  for (let beat = 0; beat < 4; beat += 1) {
    tickAll(cluster, 80);
    for (let round = 0; round < 4; round += 1) {
      deliver(cluster, ({ type }) => type !== 'append');
      for (const node of cluster.nodes.values()) flushDisk(cluster, node);
    }
  }
  assert.equal(coreOf(lagging).log.base.index, 3, 'it has the snapshot');
  assert.deepEqual(coreOf(lagging).configuration, votersNamed('n1', 'n2', 'n3'));
});

test('an append acknowledgement that was waiting for a disk write is not sent once the term has advanced', () => {
  const cluster = createThreeVoters();
  const node = getNode(cluster, 'n1');
  node.isDiskStalled = true;
  inject(cluster, 'n1', 'n2', 1, append(0, 0, [1, 1]));
  // The next leader overwrites the acknowledged entries before any write completes.
  inject(cluster, 'n1', 'n3', 2, append(0, 0, [2]));
  flushDisk(cluster, node);
  const sent = ofType(takeSent(cluster, 'n1'), 'appended').map(({ to, term, matchIndex }) => ({
    to,
    term,
    matchIndex,
  }));
  assert.deepEqual(sent, [{ to: 'n3/i1', term: 2, matchIndex: 1 }]);
});
