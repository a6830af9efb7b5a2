import assert from 'node:assert/strict';
import { test } from 'node:test';
import { UNANSWERED_MS_MAX } from '../../src/node/limits.ts';
import { Leadership } from '../../src/node/log/leadership.ts';
import { type WaitingNode, whyWaiting } from '../../src/node/node-health.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { steppedClock } from './stepped-clock.ts';

/** The reason that a node gives for not being ready. */

const SELF = 'n1/i' as MemberId;
const OTHER = 'n2/i' as MemberId;

function said(leader: MemberId | null, core: object = {}, about: Partial<WaitingNode> = {}): string {
  const clock = steppedClock(0);
  const leadership = new Leadership(clock, SELF);
  clock.pass(UNANSWERED_MS_MAX);
  leadership.changed(leader, 1);
  const role = { value: 'follower' };
  return whyWaiting({
    core: { self: SELF, role, leaderCommitIndex: 0, receiving: null, log: { lastIndex: 9 }, ...core },
    leadership,
    replica: { appliedIndex: 7 },
    transport: { connectionProblem: () => null },
    hearing: { isHeard: () => true, whyNoLeader: () => 'two are needed' },
    isAlone: () => false,
    isUnheard: false,
    outrun: null,
    ...about,
  } as unknown as WaitingNode);
}

test('a node that catches up says how far it is, by entries or by a copy of the state', () => {
  assert.equal(said(OTHER), 'waiting for the leader n2 to answer');
  assert.equal(said(OTHER, { leaderCommitIndex: 180 }), 'catching up with the leader n2: 7 of 180 entries applied');
  const receiving = { writtenOffset: 300, head: { bytes: 900 } };
  assert.equal(said(OTHER, { receiving }), 'receiving a copy of the state from n2: 33 %');
  assert.equal(said(null, {}, { isAlone: () => true }), 'replaying the log: 7 of 9 entries applied');
});

test('a node without a leader says what is missing, also if it only thinks that it has one', () => {
  assert.equal(said(null), 'waiting for a leader: two are needed');
  const hearing = { isHeard: () => false, whyNoLeader: () => 'two are needed' };
  assert.equal(said(OTHER, {}, { hearing }), 'waiting for a leader: two are needed');
  assert.equal(said(SELF), 'about to lead its cluster');
  assert.match(said(null, { role: { value: 'removed' } }), /was removed .* --join/);
  assert.equal(said(null, {}, { outrun: 'another process runs' }), 'waiting for a leader: another process runs');
});

test('a node that no leader hears says why, as far as it knows', () => {
  const isUnheard = true;
  assert.match(
    said(OTHER, {}, { isUnheard }),
    /^no leader has answered this node for 5 s, though it hears n2: check that/,
  );
  const transport = { connectionProblem: () => 'the server forbids it' };
  assert.match(said(OTHER, {}, { isUnheard, transport }), /though it hears n2: the server forbids it$/);
});
