import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HELD_LOOK_MS } from '../../../src/node/limits.ts';
import { HeldClaims } from '../../../src/node/sending/attempts-in-hand.ts';
import { steppedClock } from '../stepped-clock.ts';

const noLeader = (): Promise<boolean> => assert.fail('the leader is asked');

test('each comes due once, at its time, with one timer for all of them', () => {
  const clock = steppedClock(0);
  const held = new HeldClaims(clock, noLeader);
  const due: string[] = [];
  held.hold(300, () => due.push('third'));
  held.hold(100, () => due.push('first'));
  held.hold(200, () => due.push('second'));
  assert.equal(clock.timers, 1);
  clock.pass(99);
  assert.deepEqual(due, []);
  clock.pass(1);
  assert.deepEqual(due, ['first']);
  clock.pass(1_000);
  assert.deepEqual(due, ['first', 'second', 'third']);
  assert.equal(held.size, 0);
  assert.equal(clock.timers, 0);
});

test('a look between two times calls nothing early', () => {
  const clock = steppedClock(0);
  const held = new HeldClaims(clock, noLeader);
  const due: number[] = [];
  held.hold(HELD_LOOK_MS + 1, () => due.push(clock.nowMs()));
  clock.pass(HELD_LOOK_MS);
  assert.deepEqual(due, []);
  clock.pass(1);
  assert.deepEqual(due, [HELD_LOOK_MS + 1]);
});

test('what is taken back does not come due, and can be taken back once', () => {
  const clock = steppedClock(0);
  const held = new HeldClaims(clock, noLeader);
  const due: number[] = [];
  const takeBack = held.hold(100, () => due.push(100));
  const tooLate = held.hold(100, () => due.push(101));
  assert.equal(takeBack(), true);
  assert.equal(takeBack(), false);
  assert.equal(held.size, 1);
  clock.pass(100);
  assert.deepEqual(due, [101]);
  assert.equal(tooLate(), false);
});

test('time that jumps forward is noticed soon; time that jumps back is waited for', () => {
  const clock = steppedClock(0);
  const held = new HeldClaims(clock, noLeader);
  const due: number[] = [];
  held.hold(2_000, () => due.push(2_000));
  held.hold(2_500, () => due.push(2_500));
  clock.jump(2_500);
  clock.pass(HELD_LOOK_MS);
  assert.deepEqual(due, [2_000, 2_500]);
  clock.jump(-3_600_000);
  held.hold(3_000, () => due.push(3_000));
  clock.pass(3_000);
  assert.deepEqual(due, [2_000, 2_500]);
  clock.pass(3_600_000);
  assert.deepEqual(due, [2_000, 2_500, 3_000]);
});

test('after the node stood still, the leader is asked first, once, and may have given them to others', async () => {
  const clock = steppedClock(0);
  const due: string[] = [];
  const answers: (() => void)[] = [];
  const held = new HeldClaims(clock, () => new Promise((answer) => answers.push(() => answer(true))));
  const takeBack = held.hold(1_000, () => due.push('lost'));
  held.hold(1_000, () => due.push('first'));
  held.hold(1_250, () => due.push('second'));
  clock.pass(600);
  // It wakes up just after the due time, and has heard nothing for half a second.
  clock.standStill(500);
  clock.pass(100);
  assert.deepEqual(due, []);
  assert.equal(answers.length, 1);
  held.hold(1_210, () => due.push('new'));
  clock.pass(20);
  assert.equal(takeBack(), true);
  answers[0]?.();
  await Promise.resolve();
  await Promise.resolve();
  assert.deepEqual(due, ['first', 'new']);
  clock.pass(1_000);
  assert.deepEqual(due, ['first', 'new', 'second']);
  assert.equal(answers.length, 1);
});

test('one more than a leader may give is a bug (I10)', () => {
  for (const [maxInFlight, heldMax] of [
    [undefined, 1_024],
    [4, 1_024],
    [4_096, 8_192],
  ] as const) {
    const held = new HeldClaims(steppedClock(0), noLeader, maxInFlight);
    for (let count = 0; count < heldMax; count += 1) held.hold(1_000, () => {});
    assert.throws(() => held.hold(1_000, () => {}), /I10/);
  }
});

test('once it is stopped, nothing comes due any more', () => {
  const clock = steppedClock(0);
  const held = new HeldClaims(clock, noLeader);
  held.hold(100, () => assert.fail('it has stopped'));
  held.stop();
  clock.pass(1_000);
});
