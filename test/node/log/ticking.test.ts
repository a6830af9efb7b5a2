import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TICK_EVERY_MS_MAX } from '../../../src/node/limits.ts';
import { Ticking } from '../../../src/node/log/replica.ts';
import type { RaftCore } from '../../../src/raft/core.ts';
import { steppedClock } from '../stepped-clock.ts';

const HEARTBEAT_MS = 80;

/** A core that needs its next tick at a given time. Records when it gets one. */
function ticking(core: object) {
  const clock = steppedClock(0);
  const ticks: number[] = [];
  const timings = { heartbeatMs: HEARTBEAT_MS };
  const state = { hasTicked: true, monotonicMs: 0, transfer: null, forwardedReads: new Map(), timings, ...core };
  const told = new Ticking({ core: state as unknown as RaftCore, clock, random: () => 0 }, () => {
    state.monotonicMs = clock.monotonicMs();
    ticks.push(state.monotonicMs);
  });
  return { clock, ticks, state, told };
}

test('a leader whose turns follow each other sends its heartbeats on time', () => {
  const leading = { heartbeatDueAtMs: HEARTBEAT_MS };
  const { clock, ticks, state, told } = ticking({ leading });
  for (let passed = 0; passed < 1_000; passed += 0.25) {
    clock.pass(0.25);
    if (ticks.length > 0 && leading.heartbeatDueAtMs <= state.monotonicMs)
      leading.heartbeatDueAtMs = (ticks.at(-1) ?? 0) + HEARTBEAT_MS;
    state.monotonicMs = clock.monotonicMs();
    told.turned();
  }
  const gaps = ticks.map((atMs, at) => atMs - (ticks[at - 1] ?? 0));
  assert.ok(gaps.length >= 11 && Math.max(...gaps) <= HEARTBEAT_MS + 2, `${gaps.join(' ')} ms apart`);
});

test('who hears its leader is not woken up to look for it, and still tells how late ticks come', () => {
  const leaderContact = { leader: 'n1/i', atMs: 0, probedAtMs: 0, isGone: false };
  const role = { value: 'follower', context: { leader: 'n1/i' } };
  const { clock, ticks, state, told } = ticking({ leading: null, role, leaderContact, electionDueAtMs: 600 });
  for (let passed = 0; passed < 2_000; passed += HEARTBEAT_MS) {
    clock.pass(HEARTBEAT_MS);
    state.monotonicMs = clock.monotonicMs();
    Object.assign(leaderContact, { atMs: state.monotonicMs, probedAtMs: state.monotonicMs });
    Object.assign(state, { electionDueAtMs: state.monotonicMs + 600 });
    told.turned();
  }
  assert.ok(ticks.length <= 2_000 / TICK_EVERY_MS_MAX && ticks.length >= 2_000 / TICK_EVERY_MS_MAX - 1, ticks.join());
});

test('after its end it ticks no more', () => {
  const { clock, ticks, told } = ticking({ leading: { heartbeatDueAtMs: HEARTBEAT_MS } });
  told.turned();
  told.stop();
  told.turned();
  clock.pass(1_000);
  assert.deepEqual([ticks, clock.timers], [[], 0]);
});
