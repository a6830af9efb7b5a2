import assert from 'node:assert/strict';
import { test } from 'node:test';
import { IDLE_AFTER_HEARTBEATS, IDLE_HEARTBEAT_FACTOR } from '../../src/raft/limits.ts';
import { createCluster, elect, getNode, runFor, stepNode, votersNamed } from './cluster/cluster.ts';
import { coreOf, TIMINGS } from './cluster/node.ts';

const STEP_MS = 10;
const WINDOW_MS = 2_400;

function setUpLeader() {
  const cluster = createCluster(votersNamed('n1', 'n2', 'n3'));
  elect(cluster, 'n1');
  const leader = getNode(cluster, 'n1');
  const write = (): void => {
    const proposals = [{ proposalId: 1, kind: 'events' as const, data: 'x' }];
    stepNode(cluster, leader, { type: 'propose', proposals });
  };
  const roundsIn = (ms: number, onStep: () => void = () => {}): number => {
    const before = coreOf(leader).round;
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      onStep();
      runFor(cluster, STEP_MS, STEP_MS);
    }
    return coreOf(leader).round - before;
  };
  return { write, roundsIn };
}

test('an idle leader lengthens its heartbeat interval, and shortens it again after a write', () => {
  const { write, roundsIn } = setUpLeader();
  const normalRounds = WINDOW_MS / TIMINGS.heartbeatMs;
  assert.equal(roundsIn(WINDOW_MS, write), normalRounds);
  roundsIn(IDLE_AFTER_HEARTBEATS * TIMINGS.heartbeatMs);
  assert.equal(roundsIn(WINDOW_MS), normalRounds / IDLE_HEARTBEAT_FACTOR);
  write();
  assert.ok(roundsIn(WINDOW_MS / 2) >= normalRounds / 2 - 1, 'one entry must restore the normal interval for a while');
});

test('a write on an idle leader brings the next heartbeat forward to the normal interval', () => {
  const { write, roundsIn } = setUpLeader();
  roundsIn(IDLE_AFTER_HEARTBEATS * TIMINGS.heartbeatMs + 1_000);
  // Starts right after a round of heartbeats.
  while (roundsIn(STEP_MS) === 0);
  write();
  assert.equal(roundsIn(TIMINGS.heartbeatMs), 1);
});

test('three idle heartbeat intervals fit in the minimum election timeout', () => {
  assert.ok(3 * IDLE_HEARTBEAT_FACTOR * TIMINGS.heartbeatMs < TIMINGS.electionTimeoutMinMs);
});
