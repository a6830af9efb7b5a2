import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HerdTracker } from '../../../src/node/delivery/herd-tracker.ts';
import { PreclaimTracker } from '../../../src/node/delivery/in-flight-attempts.ts';
import { HERD_CONNECT_AHEAD_MS, HERD_SIZE_MIN, PRECLAIM_POLL_INTERVAL_MS } from '../../../src/node/delivery/limits.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

const unexpectedBarrier = (): Promise<boolean> => assert.fail('unexpected read barrier');

test('each run claimed in advance is passed to the sender once, at its due time, using a single timer for all runs', () => {
  const clock = createSteppedClock(0);
  const preclaims = new PreclaimTracker(clock, unexpectedBarrier);
  const due: string[] = [];
  preclaims.add(300, () => due.push('third'));
  preclaims.add(100, () => due.push('first'));
  preclaims.add(200, () => due.push('second'));
  assert.equal(clock.timers, 1);
  clock.pass(99);
  assert.deepEqual(due, []);
  clock.pass(1);
  assert.deepEqual(due, ['first']);
  clock.pass(1_000);
  assert.deepEqual(due, ['first', 'second', 'third']);
  assert.equal(preclaims.size, 0);
  assert.equal(clock.timers, 0);
});

test('a run claimed in advance is not passed to the sender by a poll before its due time', () => {
  const clock = createSteppedClock(0);
  const preclaims = new PreclaimTracker(clock, unexpectedBarrier);
  const due: number[] = [];
  preclaims.add(PRECLAIM_POLL_INTERVAL_MS + 1, () => due.push(clock.nowMs()));
  clock.pass(PRECLAIM_POLL_INTERVAL_MS);
  assert.deepEqual(due, []);
  clock.pass(1);
  assert.deepEqual(due, [PRECLAIM_POLL_INTERVAL_MS + 1]);
});

test('a run claimed in advance is never passed to the sender after it is cancelled, and can be cancelled only once', () => {
  const clock = createSteppedClock(0);
  const preclaims = new PreclaimTracker(clock, unexpectedBarrier);
  const due: number[] = [];
  const cancel = preclaims.add(100, () => due.push(100));
  const cancelTooLate = preclaims.add(100, () => due.push(101));
  assert.equal(cancel(), true);
  assert.equal(cancel(), false);
  assert.equal(preclaims.size, 1);
  clock.pass(100);
  assert.deepEqual(due, [101]);
  assert.equal(cancelTooLate(), false);
});

test('runs claimed in advance are sent promptly after a forward clock step, and wait for their due time after a backward step', () => {
  const clock = createSteppedClock(0);
  const preclaims = new PreclaimTracker(clock, unexpectedBarrier);
  const due: number[] = [];
  preclaims.add(2_000, () => due.push(2_000));
  preclaims.add(2_500, () => due.push(2_500));
  clock.jump(2_500);
  clock.pass(PRECLAIM_POLL_INTERVAL_MS);
  assert.deepEqual(due, [2_000, 2_500]);
  clock.jump(-3_600_000);
  preclaims.add(3_000, () => due.push(3_000));
  clock.pass(3_000);
  assert.deepEqual(due, [2_000, 2_500]);
  clock.pass(3_600_000);
  assert.deepEqual(due, [2_000, 2_500, 3_000]);
});

test('after a process stall, runs claimed in advance are sent only after a linearizable read, and can be cancelled until then', async () => {
  const clock = createSteppedClock(0);
  const due: string[] = [];
  const barriers: (() => void)[] = [];
  const preclaims = new PreclaimTracker(clock, () => new Promise((resolve) => barriers.push(() => resolve(true))));
  const cancel = preclaims.add(1_000, () => due.push('lost'));
  preclaims.add(1_000, () => due.push('first'));
  preclaims.add(1_250, () => due.push('second'));
  clock.pass(600);
  // The node resumes just after the due time, having received no message for half a second.
  clock.stall(500);
  clock.pass(100);
  assert.deepEqual(due, []);
  assert.equal(barriers.length, 1);
  preclaims.add(1_210, () => due.push('new'));
  clock.pass(20);
  assert.equal(cancel(), true);
  barriers[0]?.();
  await Promise.resolve();
  await Promise.resolve();
  assert.deepEqual(due, ['first', 'new']);
  clock.pass(1_000);
  assert.deepEqual(due, ['first', 'new', 'second']);
  assert.equal(barriers.length, 1);
});

test('holding more advance claims than a leader may assign to a node violates an invariant (I10)', () => {
  for (const [maxInFlight, preclaimsMax] of [
    [undefined, 1_024],
    [4, 1_024],
    [4_096, 8_192],
  ] as const) {
    const preclaims = new PreclaimTracker(createSteppedClock(0), unexpectedBarrier, maxInFlight);
    for (let count = 0; count < preclaimsMax; count += 1) preclaims.add(1_000, () => {});
    assert.throws(() => preclaims.add(1_000, () => {}), /I10/);
  }
});

test('no run claimed in advance is passed to the sender after stop()', () => {
  const clock = createSteppedClock(0);
  const preclaims = new PreclaimTracker(clock, unexpectedBarrier);
  preclaims.add(100, () => assert.fail('released after stop()'));
  preclaims.stop();
  clock.pass(1_000);
});

test('a herd is released in slices and in order, and a run of a later slice can still be cancelled', async () => {
  const clock = createSteppedClock(0);
  const preclaims = new PreclaimTracker(clock, unexpectedBarrier);
  const due: number[] = [];
  const cancels = Array.from({ length: 150 }, (_, at) => preclaims.add(100, () => due.push(at)));
  clock.pass(100);
  assert.equal(due.length, 64);
  assert.equal(cancels[149]?.(), true);
  await new Promise(setImmediate);
  assert.equal(due.length, 128);
  await new Promise(setImmediate);
  assert.deepEqual(due, [...Array(149).keys()]);
  assert.equal(clock.timers, 0);
});

function createHerdFixture() {
  const clock = createSteppedClock(0);
  const opened: [origin: string, count: number, dueInMs: number][] = [];
  const herds = new HerdTracker(clock, { connectEarly: (...call) => void opened.push(call) });
  const preclaims = new PreclaimTracker(clock, unexpectedBarrier, 4_096, herds);
  const add = (count: number, origin: string, dueAtMs = 1_000) =>
    Array.from({ length: count }, () => preclaims.add(dueAtMs, () => {}, origin));
  return { clock, opened, add };
}

test('the HTTPS origins of a herd share its early connections, which are opened shortly before it is due', () => {
  const { clock, opened, add } = createHerdFixture();
  add(300, 'https://a');
  add(100, 'https://b');
  add(300, 'http://plain');
  clock.pass(1_000 - HERD_CONNECT_AHEAD_MS - 1);
  assert.deepEqual(opened, []);
  clock.pass(1);
  assert.deepEqual(opened, [
    ['https://a', 75, HERD_CONNECT_AHEAD_MS],
    ['https://b', 25, HERD_CONNECT_AHEAD_MS],
  ]);
});

test('each origin of a herd may get an early connection, and a large one keeps its share', () => {
  const { clock, opened, add } = createHerdFixture();
  for (let host = 0; host < 1_000; host += 1) add(1, `https://${host}.example`);
  add(1_000, 'https://largest');
  clock.pass(999);
  assert.deepEqual(
    opened.map(([, count]) => count),
    [...Array(1_000).fill(1), 50],
  );
});

test('the early connections are divided again when more preclaims join a herd', () => {
  const { clock, opened, add } = createHerdFixture();
  clock.pass(700);
  for (const [origin, size] of [
    ['https://a', 40],
    ['https://a', 20],
    ['https://b', 140],
  ] as const) {
    add(size, origin);
    clock.pass(10);
  }
  assert.deepEqual(
    opened.map(([origin, count]) => `${origin} ${count}`),
    ['https://a 40', 'https://a 60', 'https://a 30', 'https://b 70'],
  );
});

test('no connection is opened early for a few runs, for spread-out runs, or for cancelled ones', () => {
  const { clock, opened, add } = createHerdFixture();
  add(HERD_SIZE_MIN - 1, 'https://few');
  for (let at = 1; at <= 100; at += 1) add(1, 'https://spread', 1_000 + at);
  for (const cancel of add(100, 'https://paused', 2_000)) cancel();
  clock.pass(3_000);
  assert.deepEqual(opened, []);
});
