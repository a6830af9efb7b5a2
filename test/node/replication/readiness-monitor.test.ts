import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LeadershipTracker, ReadinessMonitor } from '../../../src/node/replication/leadership.ts';
import { LEADER_CONTACT_TIMEOUT_MS } from '../../../src/node/replication/limits.ts';
import type { MemberId } from '../../../src/raft/types.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

const SELF = 'n1/i' as MemberId;
const OTHER = 'n2/i' as MemberId;

function createNode(isLeader: boolean, isSingleNode = false) {
  const clock = createSteppedClock(0);
  const leadership = new LeadershipTracker(clock, SELF);
  leadership.setLeader(isLeader ? SELF : OTHER, 1);
  if (isLeader) leadership.onTermStarted();
  const probes: ((isUpToDate: boolean) => void)[] = [];
  const state = { isReady: false };
  const readiness = new ReadinessMonitor({
    clock,
    leadership,
    isReady: () => state.isReady,
    isSingleNode: () => isSingleNode,
    readBarrier: () => new Promise((resolve) => probes.push(resolve)),
    onReady: () => {
      state.isReady = true;
    },
    onLeaderLost: () => {
      state.isReady = false;
    },
    onLeaderUnresponsive() {},
    failed: assert.fail,
  });
  return {
    state,
    clock,
    leadership,
    readiness,
    probes,
    async resolveProbe(isUpToDate: boolean): Promise<void> {
      probes.splice(0, 1)[0]?.(isUpToDate);
      await new Promise((settled) => setImmediate(settled));
    },
  };
}

test('the readiness monitor probes the leader again after a slow catch-up', async () => {
  const { state, clock, leadership, readiness, resolveProbe, probes } = createNode(false);
  readiness.poll();
  for (let passed = 0; passed < LEADER_CONTACT_TIMEOUT_MS; passed += 500) {
    clock.pass(500);
    leadership.recordContact();
    readiness.poll();
  }
  assert.equal(probes.length, 1, 'only one probe is in flight');
  await resolveProbe(true);
  assert.equal(state.isReady, false);
  readiness.poll();
  await resolveProbe(true);
  assert.equal(state.isReady, true);
});

test('after a process stall, a node is not ready until a new readiness probe succeeds, despite recent leader contact', async () => {
  for (const isLeader of [false, true]) {
    const { state, clock, leadership, readiness, resolveProbe } = createNode(isLeader);
    if (isLeader) readiness.onSchedulingStarted();
    else readiness.poll();
    await resolveProbe(true);
    assert.equal(state.isReady, true);
    clock.pass(LEADER_CONTACT_TIMEOUT_MS);
    leadership.recordContact();
    readiness.poll();
    assert.equal(state.isReady, false);
    await resolveProbe(true);
    assert.equal(state.isReady, true);
  }
});

test('a single node is ready once it starts scheduling, and stays ready after a stall', async () => {
  const { state, clock, readiness, resolveProbe, probes } = createNode(true, true);
  readiness.poll();
  assert.equal(probes.length, 0);
  readiness.onSchedulingStarted();
  await resolveProbe(true);
  clock.pass(LEADER_CONTACT_TIMEOUT_MS);
  readiness.poll();
  assert.equal(state.isReady, true);
});
