import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import {
  allMemberIds,
  applyMembershipChange,
  configurationAt,
  isJoint,
  leaveJoint,
} from '../../src/raft/membership.ts';
import type { MembershipChange } from '../../src/raft/ports.ts';
import { isQuorum, memberIdOf, voterSetsOf } from '../../src/raft/quorum.ts';
import type { Configuration, InstanceId, Member, MemberId, NodeId } from '../../src/raft/types.ts';
import { SENDER_NODE } from '../../src/raft/types.ts';
import { randomizedTest } from '../support/randomized.ts';
import { votersNamed } from './cluster/cluster.ts';
import { addMember, promoteMember, removeMember } from './cluster/membership-changes.ts';

/** Tests membership changes as pure functions, without a cluster (paper §6). */

const VOTERS_MAX = 7;
const name = fc.constantFrom(...Array.from({ length: 9 }, (_, at) => `n${at + 1}`));
const change: fc.Arbitrary<MembershipChange> = fc.oneof(
  {
    weight: 4,
    arbitrary: fc.tuple(name, fc.integer({ min: 1, max: 2 })).map(([nodeId, of]) => addMember('learner', nodeId, of)),
  },
  {
    weight: 1,
    arbitrary: fc.tuple(name, fc.integer({ min: 1, max: 2 })).map(([nodeId, of]) => addMember(SENDER_NODE, nodeId, of)),
  },
  { weight: 5, arbitrary: name.map(promoteMember) },
  { weight: 2, arbitrary: name.map(removeMember) },
);

const votersIn = ({ members }: Configuration): MemberId[] =>
  members.filter(({ kind }) => kind === 'voter').map(memberIdOf);

/** Every configuration that these changes produce, including the joint ones. */
function history(changes: readonly MembershipChange[]): Configuration[] {
  const seen: Configuration[] = [votersNamed('n1', 'n2', 'n3')];
  for (const one of changes) {
    const next = applyMembershipChange(seen.at(-1) ?? votersNamed('n1'), one);
    if (!next.ok) continue;
    seen.push(next.value);
    if (isJoint(next.value)) seen.push(leaveJoint(next.value));
  }
  return seen;
}

const changes = fc.array(change, { maxLength: 25, size: 'max' });

randomizedTest('no membership change yields zero voters, too many voters or a duplicate member', async () => {
  await fc.assert(
    fc.property(changes, (requested) => {
      for (const configuration of history(requested)) {
        const voters = votersIn(configuration);
        assert.ok(voters.length >= 1 && voters.length <= VOTERS_MAX, `${voters.length} voters`);
        const ids = configuration.members.map(memberIdOf);
        assert.equal(new Set(ids).size, ids.length);
        const voting = configuration.members.filter(({ kind }) => kind === 'voter').map(({ nodeId }) => nodeId);
        assert.equal(new Set(voting).size, voting.length, 'each node must have at most one vote');
      }
    }),
  );
});

randomizedTest('a change uses a joint configuration exactly when it changes the voters', async () => {
  await fc.assert(
    fc.property(changes, change, (requested, last) => {
      const before = history(requested).at(-1) ?? votersNamed('n1');
      const next = applyMembershipChange(before, last);
      if (!next.ok) return;
      const same = [...votersIn(before)].sort().join() === [...votersIn(next.value)].sort().join();
      assert.equal(isJoint(next.value), !same);
      if (same) return;
      assert.deepEqual(next.value.outgoing?.map(memberIdOf), votersIn(before));
      assert.deepEqual(leaveJoint(next.value).members, next.value.members);
      assert.equal(isJoint(leaveJoint(next.value)), false);
      for (const voter of [...votersIn(before), ...votersIn(next.value)]) {
        assert.ok(allMemberIds(next.value).includes(voter), 'every voter must receive the log');
      }
    }),
  );
});

randomizedTest('quorums of consecutive configurations always overlap', async () => {
  /** Whether the two configurations have disjoint quorums. */
  const haveDisjointQuorums = (one: Configuration, other: Configuration): boolean => {
    const all = [...new Set([...allMemberIds(one), ...allMemberIds(other)])];
    const sets = [voterSetsOf(one), voterSetsOf(other)] as const;
    for (let mask = 0; mask < 1 << all.length; mask += 1) {
      const has = (voter: MemberId): boolean => (mask & (1 << all.indexOf(voter))) !== 0;
      if (isQuorum(sets[0], has) && isQuorum(sets[1], (voter) => !has(voter))) return true;
    }
    return false;
  };
  await fc.assert(
    fc.property(changes, (requested) => {
      const seen = history(requested).slice(-4);
      for (const [at, configuration] of seen.entries()) {
        const next = seen[at + 1];
        if (next === undefined) continue;
        const one = onlyVoters(configuration);
        const other = onlyVoters(next);
        assert.equal(haveDisjointQuorums(one, other), false, `${votersIn(one)} and ${votersIn(other)}`);
      }
    }),
  );
});

/** Drops learners and sender nodes, which have no vote, to shorten the search. */
const onlyVoters = (configuration: Configuration): Configuration => ({
  ...configuration,
  members: configuration.members.filter(({ kind }) => kind === 'voter'),
});

test('a membership change preserves the other members and the feature level', () => {
  const level = { ...votersNamed('n1', 'n2', 'n3'), featureLevel: 4 };
  const removed = applyMembershipChange(level, removeMember('n3'));
  assert.ok(removed.ok);
  assert.deepEqual(leaveJoint(removed.value), { ...votersNamed('n1', 'n2'), featureLevel: 4 });
});

test('a new instance replaces a non-voter immediately, and a voter only on promotion', () => {
  const withLearner = applyMembershipChange(votersNamed('n1'), addMember('learner', 'n2', 1));
  assert.ok(withLearner.ok);
  const replaced = applyMembershipChange(withLearner.value, addMember('learner', 'n2', 2));
  assert.ok(replaced.ok);
  assert.deepEqual(allMemberIds(replaced.value), ['n1/i1', 'n2/i2']);
  const besideVoter = applyMembershipChange(votersNamed('n1', 'n2'), addMember('learner', 'n2', 2));
  assert.ok(besideVoter.ok);
  assert.deepEqual(allMemberIds(besideVoter.value), ['n1/i1', 'n2/i1', 'n2/i2']);
  const promoted = applyMembershipChange(besideVoter.value, promoteMember('n2'));
  assert.ok(promoted.ok);
  assert.deepEqual(votersIn(promoted.value), ['n1/i1', 'n2/i2']);
  assert.equal(applyMembershipChange(votersNamed('n1', 'n2'), addMember(SENDER_NODE, 'n2', 2)).ok, false);
});

test('a change that violates a membership limit is rejected with an error that names the limit', () => {
  const seven = votersNamed('n1', 'n2', 'n3', 'n4', 'n5', 'n6', 'n7');
  const learner = applyMembershipChange(seven, addMember('learner', 'n8'));
  assert.ok(learner.ok);
  assert.deepEqual(applyMembershipChange(learner.value, promoteMember('n8')), {
    ok: false,
    error: 'at most 7 voters are allowed',
  });
  const senderNode = (at: number): Member => ({
    ...{ nodeId: `w${at}` as NodeId, instance: 'i1' as InstanceId },
    kind: SENDER_NODE,
  });
  const full: Configuration = { members: [...seven.members, ...Array.from({ length: 57 }, (_, at) => senderNode(at))] };
  assert.deepEqual(applyMembershipChange(full, addMember(SENDER_NODE, 'w99')), {
    ok: false,
    error: 'at most 64 members are allowed',
  });
  assert.deepEqual(applyMembershipChange(votersNamed('n1'), removeMember('n1')), {
    ok: false,
    error: 'no voter would be left',
  });
});

test('the membership configuration in effect at a log index is the newest one at or below that index', () => {
  const configurations = [1, 4, 6].map((index) => ({ index, configuration: votersNamed(`n${index}`) }));
  assert.deepEqual(
    [0, 1, 3, 4, 5, 6, 99].map((index) => configurationAt(configurations, index)?.index),
    [undefined, 1, 1, 4, 4, 6, 6],
  );
});
