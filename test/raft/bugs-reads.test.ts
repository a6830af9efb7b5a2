import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  createCluster,
  currentRole,
  elect,
  expireElectionTimer,
  getNode,
  runFor,
  runUntilIdle,
  stepNode,
  tick,
  votersNamed,
} from './cluster/cluster.ts';
import { effectsOf } from './cluster/effects.ts';
import { inject, ofType, proposals, restartWithLog, takeSent } from './cluster/messages.ts';
import { coreOf, TIMINGS } from './cluster/node.ts';

/**
 * Regression tests for bugs of other Raft implementations (numbered as in known-bugs.md): linearizable reads (thesis
 * §6.4).
 */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));
const read = (readId: number) => ({ type: 'read', readIds: [readId] }) as const;
const heartbeatResponse = (round: number) =>
  ({
    type: 'heartbeat-answer',
    round,
    durableIndex: 9,
    appliedIndex: 1,
    recovering: false,
    featureLevel: 1,
  }) as const;

test('known bug 18: a new leader confirms no read before its first commit', () => {
  const cluster = createThreeVoters();
  const leader = restartWithLog(cluster, 'n1', [1, 1], 1);
  expireElectionTimer(cluster, leader);
  inject(cluster, 'n1', 'n2', 1, { type: 'pre-vote-answer', forTerm: 2, granted: true });
  inject(cluster, 'n1', 'n2', 2, { type: 'vote-answer', granted: true });
  assert.equal(currentRole(cluster, 'n1'), 'leader');
  stepNode(cluster, leader, read(1));
  tick(cluster, leader, TIMINGS.heartbeatMs);
  inject(cluster, 'n1', 'n2', 2, heartbeatResponse(coreOf(leader).round));
  assert.deepEqual(effectsOf(cluster, 'n1', 'read-ready'), [], 'the commit index is not known yet');
  inject(cluster, 'n1', 'n2', 2, { type: 'appended', matchIndex: 3 });
  inject(cluster, 'n1', 'n2', 2, heartbeatResponse(coreOf(leader).round));
  assert.deepEqual(effectsOf(cluster, 'n1', 'read-ready'), [{ type: 'read-ready', readIds: [1], index: 3 }]);
});

describe('known bug 19: a late heartbeat response confirms a newer read', () => {
  test('a read is confirmed only by responses to a heartbeat round that started after it', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const leader = getNode(cluster, 'n1');
    tick(cluster, leader, TIMINGS.heartbeatMs);
    const [before] = ofType(takeSent(cluster, 'n1'), 'heartbeat');
    stepNode(cluster, leader, read(1));
    const [beat] = ofType(takeSent(cluster, 'n1'), 'heartbeat');
    assert.ok(before !== undefined && beat !== undefined && beat.round > before.round);
    for (const name of ['n2', 'n3']) inject(cluster, 'n1', name, 1, heartbeatResponse(before.round));
    assert.deepEqual(effectsOf(cluster, 'n1', 'read-ready'), []);
    inject(cluster, 'n1', 'n2', 1, heartbeatResponse(beat.round));
    assert.deepEqual(effectsOf(cluster, 'n1', 'read-ready'), [{ type: 'read-ready', readIds: [1], index: 1 }]);
  });

  test('reordered heartbeat responses confirm only the reads of their own round', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const leader = getNode(cluster, 'n1');
    stepNode(cluster, leader, read(1));
    const first = coreOf(leader).round;
    // This read arrives during a confirmation round, so it must wait for the next one.
    stepNode(cluster, leader, read(2));
    inject(cluster, 'n1', 'n2', 1, heartbeatResponse(first));
    inject(cluster, 'n1', 'n3', 1, heartbeatResponse(first));
    const ready = () => effectsOf(cluster, 'n1', 'read-ready').flatMap(({ readIds }) => readIds);
    assert.deepEqual(ready(), [1]);
    inject(cluster, 'n1', 'n3', 1, heartbeatResponse(first + 1));
    inject(cluster, 'n1', 'n3', 1, heartbeatResponse(first));
    assert.deepEqual(ready(), [1, 2]);
  });

  test('a stale heartbeat response does not lower a voter’s acknowledged round', () => {
    const cluster = createCluster(votersNamed('n1', 'n2', 'n3', 'n4', 'n5'));
    elect(cluster, 'n1');
    const leader = getNode(cluster, 'n1');
    tick(cluster, leader, TIMINGS.heartbeatMs);
    stepNode(cluster, leader, read(1));
    const { round } = coreOf(leader);
    inject(cluster, 'n1', 'n2', 1, heartbeatResponse(round));
    inject(cluster, 'n1', 'n2', 1, heartbeatResponse(round - 1));
    inject(cluster, 'n1', 'n3', 1, heartbeatResponse(round));
    assert.equal(effectsOf(cluster, 'n1', 'read-ready').length, 1);
  });

  test('a leader with a stalled disk does not confirm a read with earlier heartbeat responses', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    runFor(cluster, 160);
    const leader = getNode(cluster, 'n1');
    leader.isDiskStalled = true;
    stepNode(cluster, leader, proposals('a'));
    runUntilIdle(cluster);
    tick(cluster, leader, TIMINGS.electionTimeoutMinMs);
    assert.equal(currentRole(cluster, 'n1'), 'leader');
    stepNode(cluster, leader, read(1));
    stepNode(cluster, leader);
    assert.deepEqual(effectsOf(cluster, 'n1', 'read-ready'), []);
    // The leader has lost contact with its followers and steps down. The read waits for the next leader, and must not
    // hang.
    tick(cluster, leader, TIMINGS.electionTimeoutMinMs);
    tick(cluster, leader, TIMINGS.electionTimeoutMaxMs);
    assert.deepEqual(effectsOf(cluster, 'n1', 'read-refused'), [{ type: 'read-refused', readIds: [1], leader: null }]);
  });

  test('a follower ignores a ReadIndex response for a read that has timed out', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const follower = getNode(cluster, 'n2');
    stepNode(cluster, follower, read(1));
    takeSent(cluster, 'n2');
    tick(cluster, follower, TIMINGS.electionTimeoutMaxMs);
    assert.deepEqual(effectsOf(cluster, 'n2', 'read-refused')[0]?.readIds, [1]);
    inject(cluster, 'n2', 'n1', 1, { type: 'read-index-answer', readIds: [1], index: 1 });
    assert.deepEqual(effectsOf(cluster, 'n2', 'read-ready'), []);
  });
});

test('a follower’s ReadIndex response includes entries committed during the confirmation round (I6)', () => {
  const cluster = createThreeVoters();
  elect(cluster, 'n1');
  const leader = getNode(cluster, 'n1');
  inject(cluster, 'n1', 'n2', 1, { type: 'read-index', readIds: [8] });
  const { round } = coreOf(leader);
  stepNode(cluster, leader, proposals('cancelled'));
  inject(cluster, 'n1', 'n3', 1, { type: 'appended', matchIndex: 2 });
  assert.equal(coreOf(leader).commitIndex, 2);
  const responses = ofType(inject(cluster, 'n1', 'n3', 1, heartbeatResponse(round)), 'read-index-answer');
  assert.deepEqual(
    responses.map(({ readIds, index }) => ({ readIds, index })),
    [{ readIds: [8], index: 2 }],
  );
});
