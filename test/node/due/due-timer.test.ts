import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/clock.ts';
import { DueTimer } from '../../../src/node/due/due-timer.ts';

/** A timer on a clock that the test moves. It reports when it notices that time was missed. */
function timerAt() {
  const clock = { nowMs: 1_000_000, fire: () => {} };
  const noticed: number[] = [];
  const timer = new DueTimer(
    {
      ...systemClock,
      nowMs: () => clock.nowMs,
      setTimer: (_ms: number, call: () => void) => {
        clock.fire = call;
        return { cancel() {} };
      },
    },
    { poll: () => {}, onStall: (nowMs) => noticed.push(nowMs) },
  );
  return { clock, noticed, timer };
}

test('a timer that goes off an hour late was away, whoever looks first', () => {
  for (const look of ['notice', 'set'] as const) {
    const { clock, noticed, timer } = timerAt();
    timer.set(clock.nowMs + 60_000);
    clock.nowMs += 3_600_000;
    if (look === 'set') timer.set(clock.nowMs + 1);
    timer.checkStall(clock.nowMs);
    timer.checkStall(clock.nowMs);
    assert.deepEqual(noticed, [clock.nowMs]);
  }
});

test('so it was with nothing planned: what falls due later is not in memory yet', () => {
  const { clock, noticed, timer } = timerAt();
  timer.set(null);
  clock.nowMs += 3_600_000;
  timer.checkStall(clock.nowMs);
  assert.deepEqual(noticed, [clock.nowMs]);
});

test('a little late, or while another node led, it was there', () => {
  const { clock, noticed, timer } = timerAt();
  timer.set(clock.nowMs + 100);
  clock.nowMs += 5_000;
  clock.fire();
  timer.checkStall(clock.nowMs);
  timer.stop();
  clock.nowMs += 3_600_000;
  timer.checkStall(clock.nowMs);
  assert.deepEqual(noticed, []);
});
