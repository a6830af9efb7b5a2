import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import {
  createCluster,
  currentRole,
  elect,
  expireElectionTimer,
  getNode,
  partition,
  runFor,
  runUntilIdle,
  stepNode,
  tick,
  tickAll,
  votersNamed,
} from './cluster/cluster.ts';
import { effectsOf } from './cluster/effects.ts';
import { append, heartbeat, inject, ofType, proposals, restartWithLog, termsOf } from './cluster/messages.ts';
import { coreOf, TIMINGS } from './cluster/node.ts';

/**
 * Regression tests for bugs of other Raft implementations (numbered as in known-bugs.md): commit rules and deposed
 * leaders.
 */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));

test('known bug 1, Figure 8: an old-term entry on a majority is not committed and can be overwritten', () => {
  const cluster = createCluster(votersNamed('s1', 's2', 's3', 's4', 's5'));
  const logs = { s1: [1, 2], s2: [1, 2], s3: [1], s4: [1], s5: [1, 3] };
  for (const [name, log] of Object.entries(logs)) restartWithLog(cluster, name, log, 3);
  tickAll(cluster, 0);
  // (c): s1 leads term 4 and replicates its term 2 entry to s3. Its term 4 entry reaches no peer.
  const s1 = getNode(cluster, 's1');
  expireElectionTimer(cluster, s1);
  inject(cluster, 's1', 's2', 3, { type: 'pre-vote-answer', forTerm: 4, granted: true });
  inject(cluster, 's1', 's3', 3, { type: 'pre-vote-answer', forTerm: 4, granted: true });
  inject(cluster, 's1', 's2', 4, { type: 'vote-answer', granted: true });
  inject(cluster, 's1', 's3', 4, { type: 'vote-answer', granted: true });
  assert.equal(currentRole(cluster, 's1'), 'leader');
  inject(cluster, 's3', 's1', 4, append(1, 1, [2]));
  for (const name of ['s2', 's3']) inject(cluster, 's1', name, 4, { type: 'appended', matchIndex: 2 });
  assert.deepEqual(
    ['s1', 's2', 's3'].map((name) => termsOf(getNode(cluster, name))[1]),
    [2, 2, 2],
  );
  assert.equal(coreOf(s1).commitIndex, 0, 'the entry is on a majority but must not be committed');
  // (d): s5 can still be elected, and then replaces that entry.
  inject(cluster, 's5', 's1', 4, heartbeat(1));
  partition(cluster, ['s1'], ['s2', 's3', 's4', 's5']);
  tick(cluster, getNode(cluster, 's3'), TIMINGS.electionTimeoutMinMs);
  elect(cluster, 's5');
  assert.equal(termsOf(getNode(cluster, 's3'))[1], 3);
});

describe('known bug 21: a paused ex-leader resumes and still acts as the leader', () => {
  test('a leader that was paused for longer than an election timeout steps down and emits role-changed', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const pausedLeader = getNode(cluster, 'n1');
    runFor(cluster, 80);
    partition(cluster, ['n1'], ['n2', 'n3']);
    // Detecting the pause takes two ticks: contact from before the pause passes one quorum check.
    tick(cluster, pausedLeader, TIMINGS.electionTimeoutMaxMs);
    tick(cluster, pausedLeader, TIMINGS.electionTimeoutMinMs);
    assert.equal(currentRole(cluster, 'n1'), 'follower');
    const changes = effectsOf(cluster, 'n1', 'role-changed').map(({ role, leader }) => ({ role, leader }));
    assert.deepEqual(changes.at(-1), { role: 'follower', leader: null });
  });

  test('a partitioned leader confirms no reads and commits no writes, even before it steps down', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    partition(cluster, ['n1'], ['n2', 'n3']);
    stepNode(cluster, getNode(cluster, 'n1'), { type: 'read', readIds: [1] }, proposals('a'));
    runUntilIdle(cluster);
    assert.deepEqual(effectsOf(cluster, 'n1', 'read-ready'), []);
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 1);
  });
});

describe('known bug 22: proposals hang after a step-down', () => {
  test('the index and term returned for an accepted proposal let the caller detect that its entry was overwritten', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    partition(cluster, ['n1'], ['n2', 'n3']);
    stepNode(cluster, getNode(cluster, 'n1'), proposals('lost'));
    const [accepted] = effectsOf(cluster, 'n1', 'accepted');
    assert.deepEqual([accepted?.term, accepted?.at[0]?.index], [1, 2]);
    runFor(cluster, 2_000);
    assert.equal(
      effectsOf(cluster, 'n1', 'role-changed').at(-1)?.leader,
      null,
      'n1 must report that it has stepped down',
    );
    cluster.blockedLinks.clear();
    runFor(cluster, 2_000);
    assert.ok(coreOf(getNode(cluster, 'n1')).commitIndex >= 2);
    assert.notEqual(getNode(cluster, 'n1').disk.entries[1]?.term, accepted?.term);
  });

  test('a deposed leader rejects proposals immediately', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    partition(cluster, ['n1'], ['n2', 'n3']);
    runFor(cluster, 2_000);
    stepNode(cluster, getNode(cluster, 'n1'), proposals('late'));
    assert.equal(effectsOf(cluster, 'n1', 'refused').length, 1);
  });
});

describe('known bug 26: a stale append truncates committed entries, or commits unmatched ones', () => {
  const setUpFollower = () => {
    const cluster = createThreeVoters();
    restartWithLog(cluster, 'n1', [1, 1, 1]);
    inject(cluster, 'n1', 'n2', 2, append(3, 1, [2], 3));
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 3);
    return cluster;
  };

  test('a late append with fewer entries does not truncate the follower’s log', () => {
    const cluster = setUpFollower();
    assert.equal(ofType(inject(cluster, 'n1', 'n2', 2, append(1, 1, [1], 1)), 'appended')[0]?.matchIndex, 2);
    assert.deepEqual(termsOf(getNode(cluster, 'n1')), [1, 1, 1, 2]);
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 3);
  });

  test('a follower drops and reports an append that conflicts with a committed entry', () => {
    const cluster = setUpFollower();
    assert.deepEqual(inject(cluster, 'n1', 'n2', 2, append(1, 1, [2, 2])), []);
    assert.deepEqual(termsOf(getNode(cluster, 'n1')), [1, 1, 1, 2]);
    assert.match(effectsOf(cluster, 'n1', 'dropped')[0]?.cause ?? '', /conflicts with a committed one/);
  });

  test('an append does not commit entries beyond its own last entry', () => {
    const cluster = createThreeVoters();
    // The tail of this log is from a failed leader. The new leader has verified only the prefix.
    restartWithLog(cluster, 'n1', [1, 1, 1, 1]);
    inject(cluster, 'n1', 'n2', 2, append(1, 1, [1], 4));
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 2);
    inject(cluster, 'n1', 'n2', 2, append(2, 1, [2], 4));
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 3);
  });

  test('a heartbeat’s commit index does not exceed the index that the peer has acknowledged', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    commitWithoutN3(cluster);
    const heartbeats = cluster.inFlight.filter(({ to, type }) => to === 'n3/i1' && type === 'heartbeat');
    assert.deepEqual(
      heartbeats.map((beat) => beat.type === 'heartbeat' && beat.commitIndex),
      [1],
    );
  });

  /** Commits entries on n1 and n2 without n3, then advances the clock to the next heartbeat. */
  function commitWithoutN3(cluster: ReturnType<typeof createThreeVoters>): void {
    cluster.blockedLinks.add('n1>n3');
    stepNode(cluster, getNode(cluster, 'n1'), proposals('a', 'b'));
    runUntilIdle(cluster);
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 3);
    tick(cluster, getNode(cluster, 'n1'), TIMINGS.heartbeatMs);
  }
});
