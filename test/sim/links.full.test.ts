import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomizedTest, seedsOfSuite } from '../support/randomized.ts';
import { assertLinksHold } from './nodes/links/assert-links-hold.ts';

for (const seed of seedsOfSuite(3, 8))
  randomizedTest(`U1 to U8: linked tasks under edits, failures and crashes, seed ${seed}`, async () => {
    assert.notEqual((await assertLinksHold(seed)).commands, 0);
  });

test('U1: a task that switches to `@after` with the same times keeps its overdue due times', async () => {
  await assertLinksHold(1005);
});
