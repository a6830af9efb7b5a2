import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  createCluster,
  currentRole,
  elect,
  expireElectionTimer,
  flushDisk,
  getNode,
  membersNamed,
  partition,
  runFor,
  runUntilIdle,
  stepNode,
  tick,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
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
import { coreOf, crashNode, memberOf, startNode, TIMINGS } from './cluster/node.ts';

/** Regression tests for bugs of other Raft implementations (numbered as in known-bugs.md): elections. */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));

describe('known bug 2: a node grants a vote before it is durable, crashes, and votes again', () => {
  test('a node sends its vote only once it is durable, so it can safely vote again if it crashes before the write completes', () => {
    const cluster = createThreeVoters();
    const voter = getNode(cluster, 'n1');
    voter.isDiskStalled = true;
    assert.deepEqual(inject(cluster, 'n1', 'n2', 1, requestVote()), []);
    crashNode(voter);
    startNode(voter);
    voter.isDiskStalled = false;
    assert.equal(ofType(inject(cluster, 'n1', 'n3', 1, requestVote()), 'vote-answer')[0]?.granted, true);
  });

  test('a granted vote survives a crash', () => {
    const cluster = createThreeVoters();
    assert.equal(ofType(inject(cluster, 'n1', 'n2', 1, requestVote()), 'vote-answer')[0]?.granted, true);
    crashNode(getNode(cluster, 'n1'));
    startNode(getNode(cluster, 'n1'));
    assert.equal(ofType(inject(cluster, 'n1', 'n3', 1, requestVote()), 'vote-answer')[0]?.granted, false);
  });

  test('a candidate requests and counts votes only after its own vote is durable', () => {
    const cluster = createThreeVoters();
    const candidate = getNode(cluster, 'n1');
    expireElectionTimer(cluster, candidate);
    candidate.isDiskStalled = true;
    takeSent(cluster, 'n1');
    assert.deepEqual(inject(cluster, 'n1', 'n2', 0, { type: 'pre-vote-answer', forTerm: 1, granted: true }), []);
    assert.equal(currentRole(cluster, 'n1'), 'candidate');
    for (const name of ['n2', 'n3']) inject(cluster, 'n1', name, 1, { type: 'vote-answer', granted: true });
    assert.equal(currentRole(cluster, 'n1'), 'candidate');
    flushDisk(cluster, candidate);
    assert.equal(currentRole(cluster, 'n1'), 'leader');
  });

  test('a vote response that is waiting for its disk write is dropped if the term advances first', () => {
    const cluster = createThreeVoters();
    const voter = getNode(cluster, 'n1');
    voter.isDiskStalled = true;
    inject(cluster, 'n1', 'n2', 1, requestVote());
    inject(cluster, 'n1', 'n3', 2, requestVote());
    flushDisk(cluster, voter);
    const sent = takeSent(cluster, 'n1').map(({ to, term }) => `${to} in term ${term}`);
    assert.deepEqual(sent, ['n3/i1 in term 2']);
  });
});

test('known bug 4: a candidate persists its new term and its vote for itself in one write', () => {
  const cluster = createThreeVoters();
  restartWithLog(cluster, 'n1', [], 1, memberOf('n2'));
  expireElectionTimer(cluster, getNode(cluster, 'n1'));
  inject(cluster, 'n1', 'n2', 1, { type: 'pre-vote-answer', forTerm: 2, granted: true });
  const written = effectsOf(cluster, 'n1', 'persist').map(({ hardState }) => hardState);
  assert.deepEqual(written, [{ term: 2, votedFor: 'n1/i1' }]);
});

describe('known bug 12: a learner that is unaware of its promotion refuses to vote', () => {
  const clusterWithLearner = () => {
    const cluster = createCluster({
      members: [...membersNamed('voter', 'n1', 'n2'), ...membersNamed('learner', 'n3')],
    });
    assert.equal(currentRole(cluster, 'n3'), 'learner');
    return cluster;
  };

  test('a learner responds to pre-vote and vote requests like a voter', () => {
    const cluster = clusterWithLearner();
    assert.equal(ofType(inject(cluster, 'n3', 'n1', 0, preVote(1)), 'pre-vote-answer')[0]?.granted, true);
    assert.equal(ofType(inject(cluster, 'n3', 'n1', 1, requestVote()), 'vote-answer')[0]?.granted, true);
    assert.equal(ofType(inject(cluster, 'n3', 'n2', 1, requestVote()), 'vote-answer')[0]?.granted, false);
  });

  test('a learner never campaigns, even after a TimeoutNow message', () => {
    const cluster = clusterWithLearner();
    const learner = getNode(cluster, 'n3');
    for (let passed = 0; passed < 10; passed += 1) tick(cluster, learner, TIMINGS.electionTimeoutMaxMs);
    inject(cluster, 'n3', 'n1', 1, append(0, 0, []));
    inject(cluster, 'n3', 'n1', 1, { type: 'timeout-now' });
    assert.equal(currentRole(cluster, 'n3'), 'learner');
    assert.deepEqual(ofType(takeSent(cluster, 'n3'), 'vote'), []);
  });
});

describe('known bug 14: a removed node with a stale configuration inflates terms', () => {
  test('a node in contact with a leader denies pre-votes and ignores higher-term vote requests', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    runFor(cluster, 80);
    assert.equal(ofType(inject(cluster, 'n2', 'n3', 1, preVote(2, 9, 1)), 'pre-vote-answer')[0]?.granted, false);
    assert.deepEqual(inject(cluster, 'n2', 'n3', 9, requestVote(9, 8)), [], 'a vote request must get no response');
    assert.equal(coreOf(getNode(cluster, 'n2')).role.context.term, 1);
    assert.equal(ofType(inject(cluster, 'n1', 'n3', 1, preVote(2, 9, 1)), 'pre-vote-answer')[0]?.granted, false);
    assert.equal(currentRole(cluster, 'n1'), 'leader');
  });

  test('a follower grants pre-votes again after the minimum election timeout without the leader', () => {
    const cluster = createThreeVoters();
    tickAll(cluster, 0);
    elect(cluster, 'n1');
    const voter = getNode(cluster, 'n2');
    tick(cluster, voter, TIMINGS.electionTimeoutMinMs - 1);
    assert.equal(ofType(inject(cluster, 'n2', 'n3', 1, preVote(2, 9, 1)), 'pre-vote-answer')[0]?.granted, false);
    tick(cluster, voter, 1);
    assert.equal(ofType(inject(cluster, 'n2', 'n3', 1, preVote(2, 9, 1)), 'pre-vote-answer')[0]?.granted, true);
  });

  test('a follower that knows the leader of a term grants no vote in that term', () => {
    const cluster = createThreeVoters();
    inject(cluster, 'n2', 'n1', 1, append(0, 0, []));
    assert.equal(ofType(inject(cluster, 'n2', 'n3', 1, requestVote()), 'vote-answer')[0]?.granted, false);
    assert.equal(coreOf(getNode(cluster, 'n2')).role.context.votedFor, null);
  });

  test('a node that was removed while partitioned does not disrupt the cluster by campaigning', () => {
    const cluster = createCluster(votersNamed('n1', 'n2', 'n3', 'n4'));
    elect(cluster, 'n1');
    partition(cluster, ['n4'], ['n1', 'n2', 'n3']);
    stepNode(cluster, getNode(cluster, 'n1'), {
      type: 'change-members',
      changeId: 1,
      change: { type: 'remove', nodeId: 'n4' as never },
    });
    runFor(cluster, 5_000);
    cluster.blockedLinks.clear();
    runFor(cluster, 5_000);
    assert.equal(coreOf(getNode(cluster, 'n1')).role.context.term, 1);
    assert.equal(currentRole(cluster, 'n1'), 'leader');
    assert.equal(coreOf(getNode(cluster, 'n4')).role.context.term, 1);
  });
});

describe('known bug 15: lower-term pre-votes are silently dropped, so no leader is elected', () => {
  test('a lower-term pre-vote is rejected with the current term', () => {
    const cluster = createThreeVoters();
    restartWithLog(cluster, 'n1', [], 5);
    const [response] = ofType(inject(cluster, 'n1', 'n2', 1, preVote(2, 9, 1)), 'pre-vote-answer');
    assert.deepEqual([response?.term, response?.granted], [5, false]);
  });

  test('two of three nodes elect a leader although their terms differ', () => {
    const cluster = createThreeVoters();
    crashNode(getNode(cluster, 'n3'));
    // n2 has the longer log. n1 has a higher term, from an election that reached no other node.
    restartWithLog(cluster, 'n1', [1], 5);
    restartWithLog(cluster, 'n2', [1, 1], 1);
    runFor(cluster, 3_000);
    assert.ok(['n1', 'n2'].some((name) => currentRole(cluster, name) === 'leader'));
  });

  test('a pre-candidate counts a granted pre-vote from a node with a lower term', () => {
    const cluster = createThreeVoters();
    crashNode(getNode(cluster, 'n3'));
    restartWithLog(cluster, 'n1', [1, 1], 5);
    restartWithLog(cluster, 'n2', [1], 1);
    elect(cluster, 'n1');
    assert.equal(currentRole(cluster, 'n2'), 'follower');
  });
});

test('known bug 17: a follower that is partitioned from only the leader does not disrupt the cluster', () => {
  const cluster = createThreeVoters();
  elect(cluster, 'n1');
  cluster.blockedLinks.add('n1>n3');
  cluster.blockedLinks.add('n3>n1');
  runFor(cluster, 8_000);
  assert.equal(currentRole(cluster, 'n1'), 'leader');
  for (const name of ['n1', 'n2', 'n3']) assert.equal(coreOf(getNode(cluster, name)).role.context.term, 1, name);
  stepNode(cluster, getNode(cluster, 'n1'), proposals('a'));
  runUntilIdle(cluster);
  assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 2);
});

describe('known bug 24: the leader’s disk write fails after it has already sent the entries', () => {
  test('a node sends no vote, acknowledgement or heartbeat response until its write is durable', () => {
    const cluster = createThreeVoters();
    const node = getNode(cluster, 'n1');
    node.isDiskStalled = true;
    assert.deepEqual(inject(cluster, 'n1', 'n2', 1, requestVote()), []);
    assert.deepEqual(inject(cluster, 'n1', 'n2', 1, append(0, 0, [1])), []);
    assert.deepEqual(inject(cluster, 'n1', 'n2', 1, heartbeat(1)), [], 'heartbeats depend on the disk');
    flushDisk(cluster, node);
    assert.deepEqual(
      takeSent(cluster, 'n1').map(({ type }) => type),
      ['vote-answer', 'appended', 'heartbeat-answer'],
    );
  });
});

describe('known bug 25: a leader with a stalled disk keeps sending heartbeats and prevents failover', () => {
  test('a leader with a stalled disk stops sending, and another node is elected', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const leader = getNode(cluster, 'n1');
    leader.isDiskStalled = true;
    stepNode(cluster, leader, proposals('a'));
    runUntilIdle(cluster);
    tick(cluster, leader, TIMINGS.electionTimeoutMinMs);
    stepNode(cluster, leader, proposals('b'));
    assert.deepEqual(takeSent(cluster, 'n1'), [], 'neither heartbeats nor appends');
    runFor(cluster, 3_000);
    assert.notEqual(currentRole(cluster, 'n1'), 'leader');
    assert.ok(['n2', 'n3'].some((name) => currentRole(cluster, name) === 'leader'));
  });

  test('a disk stall shorter than the election timeout does not cause a failover', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const leader = getNode(cluster, 'n1');
    leader.isDiskStalled = true;
    stepNode(cluster, leader, proposals('a'));
    runFor(cluster, TIMINGS.electionTimeoutMinMs - 100);
    leader.isDiskStalled = false;
    runFor(cluster, 3_000);
    assert.equal(currentRole(cluster, 'n1'), 'leader');
    assert.equal(coreOf(leader).role.context.term, 1);
  });
});
