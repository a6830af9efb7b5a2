import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeRecoveryWait, type RecoveringNode } from '../../src/node/health.ts';
import { LeadershipTracker } from '../../src/node/replication/leadership.ts';
import { LEADER_CONTACT_TIMEOUT_MS } from '../../src/node/replication/limits.ts';
import type { MemberId } from '../../src/raft/types.ts';
import { createSteppedClock } from '../support/stepped-clock.ts';

/** Tests of the reason that a node reports for not being ready. */

const SELF = 'n1/i' as MemberId;
const OTHER = 'n2/i' as MemberId;

function notReadyReason(leader: MemberId | null, core: object = {}, overrides: Partial<RecoveringNode> = {}): string {
  const clock = createSteppedClock(0);
  const leadership = new LeadershipTracker(clock, SELF);
  clock.pass(LEADER_CONTACT_TIMEOUT_MS);
  leadership.setLeader(leader, 1);
  const role = { value: 'follower' };
  return describeRecoveryWait({
    core: { self: SELF, role, leaderCommitIndex: 0, receiving: null, log: { lastIndex: 9 }, ...core },
    leadership,
    replica: { appliedIndex: 7 },
    transport: { connectionProblem: () => null },
    failureDetector: { isAlive: () => true, diagnoseNoLeader: () => 'two are needed' },
    isSingleNode: () => false,
    isLeaderUnresponsive: false,
    fencedReason: null,
    exclusionReason: null,
    ...overrides,
  } as unknown as RecoveringNode);
}

test('a node that is catching up reports its progress in entries or snapshot percent', () => {
  assert.equal(notReadyReason(OTHER), 'waiting for the leader n2 to respond');
  assert.equal(
    notReadyReason(OTHER, { leaderCommitIndex: 180 }),
    'catching up with the leader n2: 7 of 180 entries applied',
  );
  const receiving = { writtenOffset: 300, head: { bytes: 900 } };
  assert.equal(notReadyReason(OTHER, { receiving }), 'receiving a snapshot from n2: 33 %');
  assert.equal(notReadyReason(null, {}, { isSingleNode: () => true }), 'replaying the log: 7 of 9 entries applied');
});

test('a node without a reachable leader reports why it is waiting', () => {
  assert.equal(notReadyReason(null), 'waiting for a leader: two are needed');
  const failureDetector = { isAlive: () => false, diagnoseNoLeader: () => 'two are needed' };
  assert.equal(notReadyReason(OTHER, {}, { failureDetector }), 'waiting for a leader: two are needed');
  assert.equal(notReadyReason(SELF), 'becoming the leader');
  assert.match(notReadyReason(null, { role: { value: 'removed' } }), /was removed .* --join/);
  assert.equal(
    notReadyReason(null, {}, { fencedReason: 'another process runs' }),
    'waiting for a leader: another process runs',
  );
});

test('a node that gets no response from the leader reports the likely cause', () => {
  const isLeaderUnresponsive = true;
  assert.match(
    notReadyReason(OTHER, {}, { isLeaderUnresponsive }),
    /^no leader has responded to this node for 5 s, although it receives messages from n2: check that/,
  );
  const transport = { connectionProblem: () => 'the server forbids it' };
  assert.match(
    notReadyReason(OTHER, {}, { isLeaderUnresponsive, transport }),
    /although it receives messages from n2: the server forbids it$/,
  );
});
