import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_INTERVAL_MS_MAX } from '../../../src/node/replication/limits.ts';
import { Ticker } from '../../../src/node/replication/replica.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

const HEARTBEAT_MS = 80;

/** Creates a ticker for a fake Raft core, and records the time of each tick. */
function createTicker(core: object) {
  const clock = createSteppedClock(0);
  const ticks: number[] = [];
  const timings = { heartbeatMs: HEARTBEAT_MS };
  const state = { hasTicked: true, monotonicMs: 0, transfer: null, forwardedReads: new Map(), timings, ...core };
  const ticker = new Ticker({ core: state as unknown as RaftCore, clock, random: () => 0 }, () => {
    state.monotonicMs = clock.monotonicMs();
    ticks.push(state.monotonicMs);
  });
  return { clock, ticks, state, ticker };
}

test('the ticker lets a leader send its heartbeats on time even while its loop is continuously busy', () => {
  const leading = { heartbeatDueAtMs: HEARTBEAT_MS };
  const { clock, ticks, state, ticker } = createTicker({ leading });
  for (let passed = 0; passed < 1_000; passed += 0.25) {
    clock.pass(0.25);
    if (ticks.length > 0 && leading.heartbeatDueAtMs <= state.monotonicMs)
      leading.heartbeatDueAtMs = (ticks.at(-1) ?? 0) + HEARTBEAT_MS;
    state.monotonicMs = clock.monotonicMs();
    ticker.afterTurn();
  }
  const gaps = ticks.map((atMs, at) => atMs - (ticks[at - 1] ?? 0));
  assert.ok(gaps.length >= 11 && Math.max(...gaps) <= HEARTBEAT_MS + 2, `${gaps.join(' ')} ms apart`);
});

test('the ticker wakes a follower in contact with its leader only at the maximum tick interval', () => {
  const leaderContact = { leader: 'n1/i', atMs: 0, probedAtMs: 0, isGone: false };
  const role = { value: 'follower', context: { leader: 'n1/i' } };
  const { clock, ticks, state, ticker } = createTicker({ leading: null, role, leaderContact, electionDueAtMs: 600 });
  for (let passed = 0; passed < 2_000; passed += HEARTBEAT_MS) {
    clock.pass(HEARTBEAT_MS);
    state.monotonicMs = clock.monotonicMs();
    Object.assign(leaderContact, { atMs: state.monotonicMs, probedAtMs: state.monotonicMs });
    Object.assign(state, { electionDueAtMs: state.monotonicMs + 600 });
    ticker.afterTurn();
  }
  assert.ok(
    ticks.length <= 2_000 / TICK_INTERVAL_MS_MAX && ticks.length >= 2_000 / TICK_INTERVAL_MS_MAX - 1,
    ticks.join(),
  );
});

test('a stopped ticker sends no more ticks', () => {
  const { clock, ticks, ticker } = createTicker({ leading: { heartbeatDueAtMs: HEARTBEAT_MS } });
  ticker.afterTurn();
  ticker.stop();
  ticker.afterTurn();
  clock.pass(1_000);
  assert.deepEqual([ticks, clock.timers], [[], 0]);
});
