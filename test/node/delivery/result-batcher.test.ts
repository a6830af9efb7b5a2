import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RESULT_BATCH_WINDOW_MS } from '../../../src/node/delivery/limits.ts';
import { ResultBatcher } from '../../../src/node/delivery/result-batcher.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

function createBatcher() {
  const clock = createSteppedClock(0);
  const batcher = new ResultBatcher(clock);
  const reported: string[] = [];
  return { clock, batcher, reported, add: (name: string) => batcher.add(() => reported.push(name)) };
}

test('an isolated result is reported immediately, and results that closely follow it are batched', () => {
  const { clock, reported, add } = createBatcher();
  add('a');
  assert.deepEqual(reported, ['a']);
  add('b');
  clock.pass(RESULT_BATCH_WINDOW_MS / 2);
  add('c');
  assert.deepEqual(reported, ['a']);
  clock.pass(RESULT_BATCH_WINDOW_MS / 2);
  assert.deepEqual(reported, ['a', 'b', 'c']);
  add('d');
  assert.equal(reported.length, 3, 'the last ones were reported only just now');
  clock.pass(RESULT_BATCH_WINDOW_MS);
  clock.pass(RESULT_BATCH_WINDOW_MS);
  add('e');
  assert.deepEqual(reported.slice(3), ['d', 'e']);
});

test('flushing the result batcher reports all pending results immediately', () => {
  const { batcher, reported, add } = createBatcher();
  for (const name of ['a', 'b', 'c']) add(name);
  batcher.flush();
  assert.deepEqual(reported, ['a', 'b', 'c']);
});

test('flushing the result batcher restarts the batching window', () => {
  const { clock, batcher, reported, add } = createBatcher();
  for (const name of ['a', 'b']) add(name);
  clock.pass(RESULT_BATCH_WINDOW_MS - 1);
  batcher.flush();
  add('c');
  clock.pass(RESULT_BATCH_WINDOW_MS - 1);
  assert.deepEqual(reported, ['a', 'b']);
  clock.pass(1);
  assert.deepEqual(reported, ['a', 'b', 'c']);
});
