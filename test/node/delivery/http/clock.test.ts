import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import { NODE_TIMER_MS_MAX, systemClock } from '../../../../src/lib/base/clock.ts';

test('a system clock timer fires once, asynchronously, and can be cancelled', async () => {
  let fired = 0;
  systemClock.setTimer(0, () => {
    fired += 1;
  });
  systemClock.setTimer(1, () => assert.fail('cancelled')).cancel();
  assert.equal(fired, 0);
  // Node keeps the order only among timers of the same delay, and treats a delay of 0 as 1.
  await delay(1);
  await delay(1);
  assert.equal(fired, 1);
});

test('a timer delay beyond Node’s maximum does not fire immediately', async () => {
  const timers = [NODE_TIMER_MS_MAX + 1, 30 * 86_400_000, Number.MAX_SAFE_INTEGER, Number.POSITIVE_INFINITY].map(
    (delayMs) => systemClock.setTimer(delayMs, () => assert.fail(`${delayMs} ms fired`)),
  );
  await delay(30);
  for (const timer of timers) timer.cancel();
});

test('a timer delay beyond Node’s maximum is re-armed until it has elapsed', (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] });
  // Node's mock timers do not replace performance.now, which the system clock reads, so the test advances it manually.
  let nowMs = 1_000;
  t.mock.method(performance, 'now', () => nowMs);
  const pass = (ms: number): void => {
    nowMs += ms;
    t.mock.timers.tick(ms);
  };
  let fired = 0;
  systemClock.setTimer(2 * NODE_TIMER_MS_MAX + 500, () => {
    fired += 1;
  });
  pass(NODE_TIMER_MS_MAX);
  pass(NODE_TIMER_MS_MAX);
  assert.equal(fired, 0);
  pass(499);
  assert.equal(fired, 0);
  pass(1);
  assert.equal(fired, 1);
});

test('setTimer throws a RangeError for a delay of NaN', () => {
  assert.throws(() => systemClock.setTimer(Number.NaN, () => {}), RangeError);
});
