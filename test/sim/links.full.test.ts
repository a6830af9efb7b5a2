import assert from 'node:assert/strict';
import { randomizedTest, seedsOfSuite } from '../support/randomized.ts';
import { assertLinksHold } from './nodes/links/assert-links-hold.ts';

for (const seed of seedsOfSuite(3, 8))
  randomizedTest(`U1 to U8: linked tasks under edits, failures and crashes, seed ${seed}`, async () => {
    assert.notEqual((await assertLinksHold(seed)).commands, 0);
  });
