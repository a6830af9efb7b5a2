import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SlowResponseCounter } from '../../../src/node/observability/slow-responses.ts';

test('slow targets are ordered by total response time, also after merging two periods', () => {
  const one = new SlowResponseCounter();
  const other = new SlowResponseCounter();
  one.add('https://a', 1_000);
  one.add('https://b', 5_000);
  other.add('https://a', 3_000);
  other.add('https://a', 5_000);
  one.merge(other);
  assert.deepEqual(one.targets(), [
    { target: 'https://a', answers: 3, meanMs: 3_000, maxMs: 5_000 },
    { target: 'https://b', answers: 1, meanMs: 5_000, maxMs: 5_000 },
  ]);
});

test('only the five slowest of many targets are reported', () => {
  const slow = new SlowResponseCounter();
  slow.add('https://slow', 9_000);
  for (let at = 0; at < 1_000; at += 1) slow.add(`https://t${at}`, 1_000 + at);
  slow.add('https://slower', 10_000);
  const targets = slow.targets().map(({ target }) => target);
  assert.deepEqual(targets.slice(0, 3), ['https://slower', 'https://slow', 'https://t999']);
  assert.equal(targets.length, 5);
});
