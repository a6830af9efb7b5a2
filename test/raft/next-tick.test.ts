import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { RaftCore } from '../../src/raft/core.ts';
import { nextTickAtMs } from '../../src/raft/next-tick.ts';

const NOW_MS = 10_000;
const TIMINGS = { heartbeatMs: 80, electionTimeoutMinMs: 400, electionTimeoutMaxMs: 800 };
const leaderState = (heartbeatDueAtMs: number) => ({ heartbeatDueAtMs }) as RaftCore['leading'];

/**
 * The delay until the next tick, for a follower that has just heard from its leader. `overrides` changes that state.
 */
const nextTickDelayMs = (overrides: Partial<RaftCore>, leader: string | null = 'n2/i'): number =>
  nextTickAtMs({
    timings: TIMINGS,
    monotonicMs: NOW_MS,
    electionDueAtMs: NOW_MS + 600,
    leading: null,
    transfer: null,
    forwardedReads: new Map(),
    role: { context: { leader } },
    ...overrides,
  } as unknown as RaftCore) - NOW_MS;

test('the next Raft tick is scheduled for the earliest pending timeout, and never with zero delay', () => {
  assert.equal(nextTickDelayMs({}), 600, 'a follower, when it would have to campaign');
  assert.equal(nextTickDelayMs({}, null), 40, 'no leader is known');
  assert.equal(nextTickDelayMs({ electionDueAtMs: null }), 40, 'before its first timeout');
  assert.equal(nextTickDelayMs({ forwardedReads: new Map([[1, NOW_MS]]) }), 40, 'a read waits for the leader');
  assert.equal(nextTickDelayMs({ leading: leaderState(NOW_MS + 80) }), 80, 'a leader, when heartbeats are due');
  assert.equal(
    nextTickDelayMs({ leading: leaderState(NOW_MS) }),
    40,
    'a leader with a stalled disk has overdue heartbeats',
  );
  const transfer = { transferId: 1 } as RaftCore['transfer'];
  assert.equal(
    nextTickDelayMs({ leading: leaderState(NOW_MS + 80), transfer }),
    40,
    'a leadership transfer is in progress',
  );
});
