import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { type Configuration, type Entry, type NodeId, SENDER_NODE } from '../../src/raft/types.ts';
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
  runFor,
  runUntilIdle,
  stepNode,
  type TestCluster,
  tick,
  votersNamed,
} from './cluster/cluster.ts';
import { effectsOf } from './cluster/effects.ts';
import { formatConfiguration } from './cluster/format.ts';
import { addMember, changeMembership, promoteMember, removeMember } from './cluster/membership-changes.ts';
import { inject, ofType, proposals, requestVote, restartWithLog, takeSent } from './cluster/messages.ts';
import { coreOf, crashNode, createNode, memberOf, startNode, TIMINGS, wipeNode } from './cluster/node.ts';

/**
 * Regression tests for bugs of other Raft implementations (numbered as in known-bugs.md): membership changes (paper
 * §6).
 */

const createThreeVoters = () => createCluster(votersNamed('n1', 'n2', 'n3'));
const currentConfiguration = (cluster: TestCluster, name: string): string =>
  formatConfiguration(coreOf(getNode(cluster, name)).configuration);
const configurationEntry = (index: number, term: number, configuration: Configuration): Entry => ({
  ...{ index, term, kind: 'configuration' },
  data: JSON.stringify(configuration),
});

describe('known bug 5: a new leader changes membership before its first entry is committed', () => {
  test('a new leader rejects membership changes until its first entry commits', () => {
    const cluster = createThreeVoters();
    const leader = restartWithLog(cluster, 'n1', [1], 1);
    expireElectionTimer(cluster, leader);
    inject(cluster, 'n1', 'n2', 1, { type: 'pre-vote-answer', forTerm: 2, granted: true });
    inject(cluster, 'n1', 'n2', 2, { type: 'vote-answer', granted: true });
    assert.equal(currentRole(cluster, 'n1'), 'leader');
    const outcome = changeMembership(cluster, 'n1', removeMember('n3'));
    assert.ok(outcome?.kind === 'refused');
    assert.match(outcome.reason, /has just been elected/);
    inject(cluster, 'n1', 'n2', 2, { type: 'appended', matchIndex: 2 });
    assert.equal(changeMembership(cluster, 'n1', removeMember('n3')), undefined);
    assert.equal(currentConfiguration(cluster, 'n1'), '{n1 n2} leaving {n1 n2 n3}');
  });

  test('a membership change is rejected while another is in progress', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    takeSent(cluster, 'n1');
    changeMembership(cluster, 'n1', addMember('learner', 'n4'));
    const outcome = changeMembership(cluster, 'n1', addMember('learner', 'n5'));
    assert.ok(outcome?.kind === 'refused');
    assert.match(outcome.reason, /in progress/);
  });
});

describe('known bug 6: the peer set grows before the quorum size does', () => {
  test('the quorum grows with the configuration: two of four voters cannot commit', () => {
    const cluster = createCluster({
      members: [...membersNamed('voter', 'n1', 'n2', 'n3'), ...membersNamed('learner', 'n4')],
    });
    elect(cluster, 'n1');
    runFor(cluster, 100);
    const leader = getNode(cluster, 'n1');
    stepNode(cluster, leader, { type: 'change-members', changeId: 1, change: promoteMember('n4') });
    runFor(cluster, 400);
    assert.equal(currentConfiguration(cluster, 'n1'), '{n1 n2 n3 n4}');
    const { commitIndex } = coreOf(leader);
    stepNode(cluster, leader, proposals('a'));
    takeSent(cluster, 'n1');
    flushDisk(cluster, leader);
    inject(cluster, 'n1', 'n4', 1, { type: 'appended', matchIndex: commitIndex + 1 });
    assert.equal(coreOf(leader).commitIndex, commitIndex);
    inject(cluster, 'n1', 'n2', 1, { type: 'appended', matchIndex: commitIndex + 1 });
    assert.equal(coreOf(leader).commitIndex, commitIndex + 1);
  });

  test('a joint configuration does not commit with a majority of only the old or only the new voters', () => {
    for (const side of [
      ['n2', 'n3'],
      ['n4', 'n5'],
    ]) {
      const cluster = createCluster({
        members: membersNamed('voter', 'n1', 'n4', 'n5'),
        outgoing: membersNamed('voter', 'n1', 'n2', 'n3'),
      });
      for (const name of ['n2', 'n3']) cluster.nodes.set(name, createNode(name, { members: [] }));
      const leader = getNode(cluster, 'n1');
      expireElectionTimer(cluster, leader);
      for (const name of ['n2', 'n4'])
        inject(cluster, 'n1', name, 0, { type: 'pre-vote-answer', forTerm: 1, granted: true });
      for (const name of ['n2', 'n4']) inject(cluster, 'n1', name, 1, { type: 'vote-answer', granted: true });
      assert.equal(currentRole(cluster, 'n1'), 'leader');
      for (const name of side) inject(cluster, 'n1', name, 1, { type: 'appended', matchIndex: 1 });
      assert.equal(coreOf(leader).commitIndex, 0, `acknowledged by ${side}`);
      for (const name of ['n2', 'n4']) inject(cluster, 'n1', name, 1, { type: 'appended', matchIndex: 1 });
      assert.equal(coreOf(leader).commitIndex, 1);
    }
  });

  test('a joint configuration does not elect with a majority of only the old or only the new voters', () => {
    for (const side of [
      ['n2', 'n3'],
      ['n4', 'n5'],
    ]) {
      const cluster = createCluster({
        members: membersNamed('voter', 'n1', 'n4', 'n5'),
        outgoing: membersNamed('voter', 'n1', 'n2', 'n3'),
      });
      expireElectionTimer(cluster, getNode(cluster, 'n1'));
      for (const name of side) inject(cluster, 'n1', name, 0, { type: 'pre-vote-answer', forTerm: 1, granted: true });
      assert.equal(currentRole(cluster, 'n1'), 'preCandidate', `granted by ${side}`);
    }
  });
});

describe('known bug 7: a truncated configuration stays in effect', () => {
  test('truncating a configuration entry restores the previous voters and role', () => {
    const cluster = createThreeVoters();
    const node = getNode(cluster, 'n1');
    const soleVoter: Configuration = { members: [...membersNamed('voter', 'n2'), ...membersNamed('learner', 'n1')] };
    inject(cluster, 'n1', 'n2', 1, {
      ...{ type: 'append', prevIndex: 0, prevTerm: 0, commitIndex: 0 },
      entries: [configurationEntry(1, 1, soleVoter)],
    });
    assert.equal(currentConfiguration(cluster, 'n1'), '{n2 learner n1}');
    assert.equal(currentRole(cluster, 'n1'), 'learner');
    inject(cluster, 'n1', 'n3', 2, {
      ...{ type: 'append', prevIndex: 0, prevTerm: 0, commitIndex: 0 },
      entries: [{ index: 1, term: 2, kind: 'term-started', data: '' }],
    });
    assert.equal(currentConfiguration(cluster, 'n1'), '{n1 n2 n3}');
    assert.equal(currentRole(cluster, 'n1'), 'follower');
    assert.deepEqual(coreOf(node).voters.incoming, ['n1/i1', 'n2/i1', 'n3/i1']);
    const placed = effectsOf(cluster, 'n1', 'configuration-changed').at(-1)?.placed;
    assert.equal(placed?.index, 0);
  });
});

describe('known bug 9: a node that replays its log sees itself as the sole voter and elects itself', () => {
  test('a restarted node uses the latest configuration in its log from the first tick', () => {
    const cluster = createCluster(votersNamed('n1'));
    const node = getNode(cluster, 'n1');
    node.disk.entries = [
      configurationEntry(1, 1, votersNamed('n1', 'n2')),
      configurationEntry(2, 1, votersNamed('n1', 'n2', 'n3')),
    ];
    node.disk.hardState = { term: 1, votedFor: null };
    startNode(node);
    for (let passed = 0; passed < 10; passed += 1) tick(cluster, node, TIMINGS.electionTimeoutMaxMs);
    runUntilIdle(cluster);
    assert.equal(currentRole(cluster, 'n1'), 'preCandidate');
    assert.equal(coreOf(node).role.context.term, 1);
  });

  test('a node with an empty configuration never campaigns', () => {
    const cluster = createCluster({ members: [] });
    const node = createNode('n1', { members: [] });
    cluster.nodes.set('n1', node);
    for (let passed = 0; passed < 10; passed += 1) tick(cluster, node, TIMINGS.electionTimeoutMaxMs);
    assert.equal(currentRole(cluster, 'n1'), 'learner');
  });
});

describe('known bug 10: votes or acknowledgements from removed members are counted', () => {
  test('a candidate ignores votes from non-members and from other instances of a member', () => {
    const cluster = createThreeVoters();
    expireElectionTimer(cluster, getNode(cluster, 'n1'));
    inject(cluster, 'n1', 'n4', 0, { type: 'pre-vote-answer', forTerm: 1, granted: true });
    assert.equal(currentRole(cluster, 'n1'), 'preCandidate');
    inject(cluster, 'n1', 'n2', 0, { type: 'pre-vote-answer', forTerm: 1, granted: true });
    for (const sender of [memberOf('n4'), memberOf('n2', 2)]) {
      inject(cluster, 'n1', sender, 1, { type: 'vote-answer', granted: true });
    }
    assert.equal(currentRole(cluster, 'n1'), 'candidate');
  });

  test('a removed member’s acknowledgements count for neither commits nor check-quorum', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    changeMembership(cluster, 'n1', removeMember('n3'), 200);
    assert.equal(currentConfiguration(cluster, 'n1'), '{n1 n2}');
    const leader = getNode(cluster, 'n1');
    const { commitIndex } = coreOf(leader);
    stepNode(cluster, leader, proposals('a'));
    takeSent(cluster, 'n1');
    flushDisk(cluster, leader);
    inject(cluster, 'n1', 'n3', 1, { type: 'appended', matchIndex: commitIndex + 1 });
    assert.equal(coreOf(leader).commitIndex, commitIndex);
    for (let passed = 0; passed < 3; passed += 1) {
      inject(cluster, 'n1', 'n3', 1, { type: 'appended', matchIndex: commitIndex + 1 });
      tick(cluster, leader, TIMINGS.electionTimeoutMinMs);
    }
    assert.equal(currentRole(cluster, 'n1'), 'follower');
  });

  test('sender nodes do not count toward the quorum', () => {
    const cluster = createCluster({
      members: [...membersNamed('voter', 'n1', 'n2', 'n3'), ...membersNamed(SENDER_NODE, 'w1', 'w2')],
    });
    elect(cluster, 'n1');
    partition(cluster, ['n1', 'w1', 'w2'], ['n2', 'n3']);
    stepNode(cluster, getNode(cluster, 'n1'), proposals('a'));
    runUntilIdle(cluster);
    assert.equal(coreOf(getNode(cluster, 'n1')).commitIndex, 1);
    runFor(cluster, 1_000);
    assert.equal(currentRole(cluster, 'n1'), 'follower', 'two sender nodes must not form a quorum');
  });
});

describe('known bug 11: a removed leader counts itself, or never steps down', () => {
  test('a removed leader steps down once its removal commits, and the remaining voters elect a leader', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    assert.deepEqual(changeMembership(cluster, 'n1', removeMember('n1'), 100), { kind: 'done' });
    assert.equal(currentRole(cluster, 'n1'), 'removed');
    assert.deepEqual(cluster.inFlight, []);
    runFor(cluster, 2_000);
    assert.ok(['n2', 'n3'].some((name) => currentRole(cluster, name) === 'leader'));
    assert.equal(currentConfiguration(cluster, 'n2'), '{n2 n3}');
  });

  test('a removed leader does not count its own log toward the new quorum', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const leader = getNode(cluster, 'n1');
    changeMembership(cluster, 'n1', removeMember('n1'));
    // The joint entry commits. The entry after it reaches only n2.
    const joint = coreOf(leader).log.lastIndex;
    takeSent(cluster, 'n1');
    flushDisk(cluster, leader);
    for (const name of ['n2', 'n3']) inject(cluster, 'n1', name, 1, { type: 'appended', matchIndex: joint });
    assert.equal(currentConfiguration(cluster, 'n1'), '{n2 n3}');
    inject(cluster, 'n1', 'n2', 1, { type: 'appended', matchIndex: joint + 1 });
    assert.equal(coreOf(leader).commitIndex, joint);
    assert.equal(currentRole(cluster, 'n1'), 'leader');
    inject(cluster, 'n1', 'n3', 1, { type: 'appended', matchIndex: joint + 1 });
    assert.equal(currentRole(cluster, 'n1'), 'removed');
  });
});

describe('known bug 32: a voter with a wiped disk returns under the same id and votes again', () => {
  test('a node with a wiped disk counts as a new member, and drops messages addressed to its old instance id', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const wiped = getNode(cluster, 'n3');
    const before = wiped.id;
    wipeNode(wiped);
    startNode(wiped);
    assert.notEqual(wiped.id, before);
    stepNode(cluster, wiped, {
      type: 'receive',
      messages: [{ from: memberOf('n2'), to: before, term: 9, ...requestVote() }],
    });
    assert.match(effectsOf(cluster, 'n3', 'dropped')[0]?.cause ?? '', /another member/);
    assert.equal(coreOf(wiped).role.context.term, 0);
    runFor(cluster, 1_000);
    assert.equal(coreOf(wiped).log.lastIndex, 0, 'the leader sends to the old instance');
  });

  test('a wiped node rejoins as a learner, then replaces its old instance in one joint change', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    const wiped = getNode(cluster, 'n3');
    wipeNode(wiped);
    startNode(wiped);
    assert.deepEqual(changeMembership(cluster, 'n1', addMember('learner', 'n3', 2), 20), { kind: 'done' });
    const seen = effectsOf(cluster, 'n1', 'configuration-changed').map(({ placed }) => placed.configuration);
    assert.equal(seen[0] && formatConfiguration(seen[0]), '{n1 n2 n3 learner n3/i2}');
    runFor(cluster, 500);
    const descriptions = effectsOf(cluster, 'n1', 'configuration-changed').map(({ placed }) =>
      formatConfiguration(placed.configuration),
    );
    assert.deepEqual(descriptions.slice(1), ['{n1 n2 n3/i2} leaving {n1 n2 n3}', '{n1 n2 n3/i2}']);
    assert.equal(currentRole(cluster, 'n3'), 'follower');
  });

  test('at the voter limit, a learner that replaces an old instance is promoted ahead of other learners', () => {
    const names = ['n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7'];
    const cluster = createCluster({ members: [...membersNamed('voter', ...names), ...membersNamed('learner', 'n8')] });
    elect(cluster, 'n1');
    runFor(cluster, 500);
    assert.equal(currentRole(cluster, 'n8'), 'learner', 'the limit is seven voters');
    const wiped = getNode(cluster, 'n7');
    wipeNode(wiped);
    startNode(wiped);
    changeMembership(cluster, 'n1', addMember('learner', 'n7', 2), 1_000);
    assert.equal(currentRole(cluster, 'n7'), 'follower');
  });
});

describe('pending requests of a removed member', () => {
  test('a removed member immediately rejects the reads that it forwarded to the leader', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    stepNode(cluster, getNode(cluster, 'n3'), { type: 'read', readIds: [7] });
    // The message to the leader is lost.
    takeSent(cluster, 'n3');
    changeMembership(cluster, 'n1', removeMember('n3'));
    runUntilIdle(cluster);
    assert.equal(currentRole(cluster, 'n3'), 'removed');
    assert.deepEqual(effectsOf(cluster, 'n3', 'read-refused')[0]?.readIds, [7]);
    runFor(cluster, 2_000);
    assert.equal(effectsOf(cluster, 'n3', 'read-refused').length, 1);
  });

  test('a removed leader rejects its pending leadership transfer with a reason', () => {
    const cluster = createThreeVoters();
    elect(cluster, 'n1');
    changeMembership(cluster, 'n1', removeMember('n1'));
    stepNode(cluster, getNode(cluster, 'n1'), { type: 'transfer', transferId: 3, to: 'n2' as NodeId });
    // The transferee never receives `timeout-now`.
    while (currentRole(cluster, 'n1') === 'leader') {
      for (const node of cluster.nodes.values()) flushDisk(cluster, node);
      deliver(cluster, ({ type }) => type !== 'timeout-now');
    }
    assert.equal(currentRole(cluster, 'n1'), 'removed');
    const outcome = { kind: 'refused', reason: 'this node is no longer a member' };
    assert.deepEqual(effectsOf(cluster, 'n1', 'transfer-settled'), [
      { type: 'transfer-settled', transferId: 3, outcome },
    ]);
  });
});

test('a member that was down during its removal learns of it if it restarts within the grace period', () => {
  const cluster = createThreeVoters();
  elect(cluster, 'n1');
  crashNode(getNode(cluster, 'n3'));
  changeMembership(cluster, 'n1', removeMember('n3'), 400);
  startNode(getNode(cluster, 'n3'));
  runFor(cluster, 800);
  assert.equal(currentRole(cluster, 'n3'), 'removed');
  runFor(cluster, 2_000);
  assert.deepEqual(ofType(takeSent(cluster, 'n3'), 'pre-vote'), [], 'it never campaigns');
});

test('a leader that removes itself may still campaign after it has raised an outdated feature level', () => {
  const cluster = createCluster(votersNamed('n1', 'n2'));
  const n1 = getNode(cluster, 'n1');
  const n2 = getNode(cluster, 'n2');
  /** Only n1 stores what it has appended last. Both nodes then start on a version that raises the level. */
  const crashWhen = (condition: () => boolean): void => {
    for (let round = 0; !condition(); round += 1) {
      assert.ok(round < 50);
      for (const node of [n1, n2]) flushDisk(cluster, node);
      deliver(cluster);
    }
    flushDisk(cluster, n1);
    cluster.inFlight.length = 0;
    for (const node of [n1, n2]) {
      crashNode(node);
      startNode(Object.assign(node, { featureLevel: 3, oldestLevel: 2 }));
    }
  };
  elect(cluster, 'n1');
  runFor(cluster, 200);
  stepNode(cluster, n1, { type: 'change-members', changeId: 1, change: removeMember('n1') });
  crashWhen(() => coreOf(n1).configuration.members.length === 1 && coreOf(n1).configuration.outgoing === undefined);
  runFor(cluster, 0);
  expireElectionTimer(cluster, n1);
  crashWhen(() => coreOf(n1).leading !== null);
  runFor(cluster, 60_000);
  assert.equal(currentRole(cluster, 'n2'), 'leader');
});
