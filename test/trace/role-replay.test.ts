import assert from 'node:assert/strict';
import { test } from 'node:test';
import { raftRoleMachine } from '../../machines/raft-role.ts';
import type { TracedRole } from '../../src/trace/format.ts';
import { explainIgnoredEvent, GUARD_EXPLANATIONS } from '../../src/trace/role-replay.ts';

const follower: TracedRole = { role: 'follower', term: 7, vote: 'n2/a', leader: null };

test('every guard of the role machine has an explanation', () => {
  assert.deepEqual(Object.keys(raftRoleMachine.implementations.guards).sort(), Object.keys(GUARD_EXPLANATIONS).sort());
});

test('the role replay explains why an event was ignored: a vote was already cast, the term is stale, or no transition exists', () => {
  assert.equal(
    explainIgnoredEvent(follower, { type: 'VOTE_GRANTED', candidate: 'n3/b' }),
    'isVoteFree is false: the vote of term 7 went to n2/a, and there is only one per term',
  );
  assert.equal(explainIgnoredEvent(follower, { type: 'VOTE_GRANTED', candidate: 'n2/a' }), null);
  assert.equal(
    explainIgnoredEvent(follower, { type: 'HIGHER_TERM', term: 7, leader: null }),
    'isHigherTerm is false: the term is 7 already, and 7 is not higher',
  );
  assert.equal(explainIgnoredEvent(follower, { type: 'HIGHER_TERM', term: 8, leader: null }), null);
  assert.equal(explainIgnoredEvent(follower, { type: 'PROPOSED' }), 'follower ignores PROPOSED; accepted by: leader');
  assert.equal(explainIgnoredEvent(follower, { type: 'REMOVED' }), null);
});
