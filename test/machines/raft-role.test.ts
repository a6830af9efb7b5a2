import assert from 'node:assert/strict';
import { test } from 'node:test';
import * as fc from 'fast-check';
import type { RaftRoleEvent } from '../../machines/raft-role.ts';
import { createRoleSnapshot, type RaftRole, type RoleSnapshot, roleOf, transitionRole } from '../../src/raft/role.ts';
import { randomizedTest } from '../support/randomized.ts';

const snapshotIn = (role: RaftRole, term = 3, votedFor: string | null = null): RoleSnapshot =>
  createRoleSnapshot(role, { self: 'a/1', term, votedFor, leader: null });

const applyEvents = (from: RoleSnapshot, ...events: RaftRoleEvent[]): RoleSnapshot =>
  events.reduce((snapshot, event) => transitionRole(snapshot, event).snapshot, from);

test('paper §5.2: a candidate raises its term and votes for itself in one persisted transition', () => {
  const preCandidate = applyEvents(snapshotIn('follower', 3, 'b/1'), { type: 'ELECTION_DUE' });
  const { snapshot, actions } = transitionRole(preCandidate, { type: 'PRE_VOTES_WON' });
  assert.deepEqual({ ...snapshot.context }, { self: 'a/1', term: 4, votedFor: 'a/1', leader: null });
  assert.deepEqual(actions, [
    { type: 'persistHardState', params: { term: 4, votedFor: 'a/1' } },
    { type: 'askVotes', params: { term: 4 } },
  ]);
});

test('thesis §9.6: a pre-vote changes neither term nor vote', () => {
  const { snapshot, actions } = transitionRole(snapshotIn('follower', 3, 'b/1'), { type: 'ELECTION_DUE' });
  assert.equal(snapshot.context.term, 3);
  assert.equal(snapshot.context.votedFor, 'b/1');
  assert.deepEqual(actions, [{ type: 'askPreVotes', params: { term: 4 } }]);
});

test('paper §5.1: on seeing a higher term, a node in any role becomes a follower and clears its vote', () => {
  for (const role of ['follower', 'preCandidate', 'candidate', 'leader'] as const) {
    const transitioned = transitionRole(snapshotIn(role, 3, 'a/1'), { type: 'HIGHER_TERM', term: 7, leader: 'b/1' });
    assert.equal(roleOf(transitioned.snapshot), 'follower', role);
    assert.deepEqual({ ...transitioned.snapshot.context }, { self: 'a/1', term: 7, votedFor: null, leader: 'b/1' });
    assert.ok(transitioned.actions.some(({ type }) => type === 'persistHardState'));
  }
});

test('paper §5.1: a message with a stale term changes neither the role nor the term', () => {
  const before = snapshotIn('leader', 3, 'a/1');
  const { snapshot, actions } = transitionRole(before, { type: 'HIGHER_TERM', term: 3, leader: 'b/1' });
  assert.equal(roleOf(snapshot), 'leader');
  assert.deepEqual(actions, []);
});

test('paper §5.2: a member votes once per term, and grants a repeated request again', () => {
  const voted = applyEvents(snapshotIn('follower'), { type: 'VOTE_GRANTED', candidate: 'b/1' });
  assert.equal(voted.context.votedFor, 'b/1');
  assert.deepEqual(transitionRole(voted, { type: 'VOTE_GRANTED', candidate: 'c/1' }).actions, []);
  assert.equal(transitionRole(voted, { type: 'VOTE_GRANTED', candidate: 'b/1' }).actions.length, 1);
});

test('a learner votes but never campaigns, and a recovering node does neither', () => {
  assert.equal(applyEvents(snapshotIn('learner'), { type: 'VOTE_GRANTED', candidate: 'b/1' }).context.votedFor, 'b/1');
  assert.equal(roleOf(applyEvents(snapshotIn('learner'), { type: 'ELECTION_DUE' })), 'learner');
  assert.equal(
    applyEvents(snapshotIn('recovering'), { type: 'VOTE_GRANTED', candidate: 'b/1' }).context.votedFor,
    null,
  );
  assert.equal(roleOf(applyEvents(snapshotIn('recovering'), { type: 'ELECTION_DUE' })), 'recovering');
});

test('only a leader accepts proposals and reads', () => {
  for (const role of ['recovering', 'learner', 'follower', 'preCandidate', 'candidate', 'removed'] as const) {
    assert.deepEqual(transitionRole(snapshotIn(role), { type: 'PROPOSED' }).actions, [], role);
    assert.deepEqual(transitionRole(snapshotIn(role), { type: 'READ_ASKED' }).actions, [], role);
  }
  assert.equal(transitionRole(snapshotIn('leader'), { type: 'PROPOSED' }).actions[0]?.type, 'acceptProposals');
});

const ROLES = ['recovering', 'learner', 'follower', 'preCandidate', 'candidate', 'leader', 'removed'] as const;

/** The role that an event leads to from each role, in the order of ROLES. */
const rolesAfter = (event: RaftRoleEvent): RaftRole[] =>
  ROLES.map((role) => roleOf(applyEvents(snapshotIn(role), event)));

test('paper §6: PROMOTED makes a learner a follower and changes no other role', () => {
  const same = ['preCandidate', 'candidate', 'leader', 'removed'];
  assert.deepEqual(rolesAfter({ type: 'PROMOTED' }), ['recovering', 'follower', 'follower', ...same]);
});

test('paper §6: DEMOTED makes a follower or candidate a learner, but not a leader', () => {
  const learners = ['learner', 'learner', 'learner', 'learner'];
  assert.deepEqual(rolesAfter({ type: 'DEMOTED' }), ['recovering', ...learners, 'leader', 'removed']);
});

test('thesis §3.10: CAMPAIGN_NOW makes a follower a candidate without a pre-vote', () => {
  const stays = ['recovering', 'learner'];
  const event: RaftRoleEvent = { type: 'CAMPAIGN_NOW' };
  assert.deepEqual(rolesAfter(event), [...stays, 'candidate', 'candidate', 'candidate', 'leader', 'removed']);
  const { snapshot, actions } = transitionRole(snapshotIn('follower', 3, 'b/1'), event);
  assert.deepEqual({ ...snapshot.context }, { self: 'a/1', term: 4, votedFor: 'a/1', leader: null });
  assert.deepEqual(
    actions.map(({ type }) => type),
    ['persistHardState', 'askVotes'],
  );
});

test('known bug 30: the LOG_LOST event puts a member into the recovering role until it gets the CAUGHT_UP event', () => {
  const stays = ['preCandidate', 'candidate', 'leader'];
  const recovers = ['recovering', 'recovering', 'recovering'];
  assert.deepEqual(rolesAfter({ type: 'LOG_LOST' }), [...recovers, ...stays, 'recovering']);
  assert.equal(roleOf(applyEvents(snapshotIn('recovering'), { type: 'CAUGHT_UP' })), 'follower');
});

test('known bug 11: a removed member never campaigns, whatever its previous role', () => {
  assert.deepEqual(
    rolesAfter({ type: 'REMOVED' }),
    // A recovering member may still replay entries from before it was re-added. It must not vote until it has
    // recovered.
    ROLES.map((role) => (role === 'recovering' ? role : 'removed')),
  );
  const never: readonly RaftRoleEvent[] = [{ type: 'ELECTION_DUE' }, { type: 'CAMPAIGN_NOW' }, { type: 'PROMOTED' }];
  for (const event of never) {
    const { snapshot, actions } = transitionRole(snapshotIn('removed'), event);
    assert.equal(roleOf(snapshot), 'removed', event.type);
    assert.equal(snapshot.context.votedFor, snapshotIn('removed').context.votedFor, event.type);
    assert.deepEqual(actions, [], event.type);
  }
});

test('known bug 12: a removed member still votes, because it may have been re-added', () => {
  const { snapshot } = transitionRole(snapshotIn('removed'), { type: 'VOTE_GRANTED', candidate: 'b/1' });
  assert.deepEqual([roleOf(snapshot), snapshot.context.votedFor], ['removed', 'b/1']);
});

test('a removed member follows a higher-term leader, and becomes a learner when it is re-added', () => {
  const afterHigherTerm = applyEvents(snapshotIn('removed'), { type: 'HIGHER_TERM', term: 9, leader: 'b/1' });
  assert.deepEqual(
    [roleOf(afterHigherTerm), afterHigherTerm.context.term, afterHigherTerm.context.leader],
    ['removed', 9, 'b/1'],
  );
  assert.equal(roleOf(applyEvents(afterHigherTerm, { type: 'READMITTED' })), 'learner');
  const others = ROLES.filter((role) => role !== 'removed');
  for (const role of others) assert.equal(roleOf(applyEvents(snapshotIn(role), { type: 'READMITTED' })), role);
});

test('a leader emits stepDown and clears its leader field on every transition out of the leader role', () => {
  const leading = applyEvents(snapshotIn('preCandidate'), { type: 'PRE_VOTES_WON' }, { type: 'VOTES_WON' });
  assert.equal(leading.context.leader, 'a/1');
  const ends: readonly RaftRoleEvent[] = [{ type: 'QUORUM_LOST' }, { type: 'HIGHER_TERM', term: 9, leader: null }];
  for (const event of ends) {
    const { snapshot, actions } = transitionRole(leading, event);
    assert.equal(actions[0]?.type, 'stepDown', event.type);
    assert.equal(snapshot.context.leader, null, event.type);
  }
  const removed = transitionRole(leading, { type: 'REMOVED' });
  assert.equal(removed.actions[0]?.type, 'stepDown');
  assert.equal(removed.snapshot.context.leader, null);
});

randomizedTest(
  'I8: for any event sequence, the term never decreases and the vote never changes within a term',
  async () => {
    const member = fc.constantFrom('a/1', 'b/1', 'c/1');
    const event: fc.Arbitrary<RaftRoleEvent> = fc.oneof(
      fc.constantFrom<RaftRoleEvent>(
        { type: 'ELECTION_DUE' },
        { type: 'PRE_VOTES_WON' },
        { type: 'VOTES_WON' },
        { type: 'QUORUM_LOST' },
        { type: 'PROPOSED' },
        { type: 'PROMOTED' },
        { type: 'DEMOTED' },
        { type: 'CAMPAIGN_NOW' },
        { type: 'LOG_LOST' },
        { type: 'CAUGHT_UP' },
        { type: 'REMOVED' },
      ),
      fc.record({ type: fc.constant('HIGHER_TERM' as const), term: fc.nat(12), leader: fc.option(member) }),
      fc.record({ type: fc.constant('LEADER_SEEN' as const), leader: member }),
      fc.record({ type: fc.constant('VOTE_GRANTED' as const), candidate: member }),
    );
    await fc.assert(
      fc.property(fc.constantFrom<RaftRole>(...ROLES), fc.array(event), (role, events) => {
        let snapshot = snapshotIn(role);
        const votes = new Map<number, string>();
        for (const next of events) {
          const before = snapshot.context;
          const transitioned = transitionRole(snapshot, next);
          snapshot = transitioned.snapshot;
          const { term, votedFor } = snapshot.context;
          assert.ok(term >= before.term);
          const changed = term !== before.term || votedFor !== before.votedFor;
          const persisted = transitioned.actions.find((action) => action.type === 'persistHardState');
          if (changed) assert.deepEqual(persisted?.params, { term, votedFor });
          if (votedFor !== null) {
            assert.equal(votes.get(term) ?? votedFor, votedFor);
            votes.set(term, votedFor);
          }
        }
      }),
    );
  },
);

test('a proposal or read reuses only the transition of the same event from the identical snapshot', () => {
  const leaders = [snapshotIn('leader', 3), snapshotIn('leader', 4)];
  for (const [type, action] of [
    ['PROPOSED', 'acceptProposals'],
    ['READ_ASKED', 'acceptReads'],
  ] as const)
    for (const leader of leaders) {
      const first = transitionRole(leader, { type });
      assert.deepEqual(first.actions, [{ type: action, params: { term: leader.context.term } }]);
      assert.equal(transitionRole(first.snapshot, { type }), first);
      const deposed = applyEvents(first.snapshot, { type: 'QUORUM_LOST' });
      assert.deepEqual(transitionRole(deposed, { type }).actions, []);
    }
});
