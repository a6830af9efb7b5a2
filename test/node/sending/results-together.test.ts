import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RESULTS_GATHERED_MS } from '../../../src/node/limits.ts';
import { ResultsTogether } from '../../../src/node/sending/reporting.ts';
import { steppedClock } from '../stepped-clock.ts';

function gathering() {
  const clock = steppedClock(0);
  const together = new ResultsTogether(clock);
  const reported: string[] = [];
  return { clock, together, reported, add: (name: string) => together.add(() => reported.push(name)) };
}

test('a result that comes alone is reported at once, and those soon after it together', () => {
  const { clock, reported, add } = gathering();
  add('a');
  assert.deepEqual(reported, ['a']);
  add('b');
  clock.pass(RESULTS_GATHERED_MS / 2);
  add('c');
  assert.deepEqual(reported, ['a']);
  clock.pass(RESULTS_GATHERED_MS / 2);
  assert.deepEqual(reported, ['a', 'b', 'c']);
  add('d');
  assert.equal(reported.length, 3, 'the last ones were reported only just now');
  clock.pass(RESULTS_GATHERED_MS);
  clock.pass(RESULTS_GATHERED_MS);
  add('e');
  assert.deepEqual(reported.slice(3), ['d', 'e']);
});

test('a node that ends, and a clock that is moved by hand, wait for no further results', () => {
  const { together, reported, add } = gathering();
  for (const name of ['a', 'b', 'c']) add(name);
  together.release();
  assert.deepEqual(reported, ['a', 'b', 'c']);
});

test('results that went along with another write let the next ones wait for their full time', () => {
  const { clock, together, reported, add } = gathering();
  for (const name of ['a', 'b']) add(name);
  clock.pass(RESULTS_GATHERED_MS - 1);
  together.release();
  add('c');
  clock.pass(RESULTS_GATHERED_MS - 1);
  assert.deepEqual(reported, ['a', 'b']);
  clock.pass(1);
  assert.deepEqual(reported, ['a', 'b', 'c']);
});
