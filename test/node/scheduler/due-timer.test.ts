import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { DueTimer } from '../../../src/node/scheduler/due-timer.ts';

/** Creates a timer with a manual clock, and records the stalls that it detects. */
function createTimer() {
  const clock = { nowMs: 1_000_000, fire: () => {} };
  const stalls: number[] = [];
  const timer = new DueTimer(
    {
      ...systemClock,
      nowMs: () => clock.nowMs,
      setTimer: (_ms: number, call: () => void) => {
        clock.fire = call;
        return { cancel() {} };
      },
    },
    { poll: () => {}, onStall: (nowMs) => stalls.push(nowMs) },
  );
  return { clock, stalls, timer };
}

test('the due timer reports a one-hour stall once, whether set() or checkStall() runs first', () => {
  for (const firstCall of ['checkStall', 'set'] as const) {
    const { clock, stalls, timer } = createTimer();
    timer.set(clock.nowMs + 60_000);
    clock.nowMs += 3_600_000;
    if (firstCall === 'set') timer.set(clock.nowMs + 1);
    timer.checkStall(clock.nowMs);
    timer.checkStall(clock.nowMs);
    assert.deepEqual(stalls, [clock.nowMs]);
  }
});

test('the due timer reports a stall even when no run is scheduled', () => {
  const { clock, stalls, timer } = createTimer();
  timer.set(null);
  clock.nowMs += 3_600_000;
  timer.checkStall(clock.nowMs);
  assert.deepEqual(stalls, [clock.nowMs]);
});

test('the due timer reports no stall for a short delay, or while the node is not the leader', () => {
  const { clock, stalls, timer } = createTimer();
  timer.set(clock.nowMs + 100);
  clock.nowMs += 5_000;
  clock.fire();
  timer.checkStall(clock.nowMs);
  timer.stop();
  clock.nowMs += 3_600_000;
  timer.checkStall(clock.nowMs);
  assert.deepEqual(stalls, []);
});
