import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomizedTest, seedsOfSuite } from '../../support/randomized.ts';
import { simulateRequests } from './simulate-requests.ts';
import { simulateSizeLimit } from './simulate-size-limit.ts';

randomizedTest('all copies of a request take effect once, and get its original outcome', async () => {
  for (const seed of seedsOfSuite(1, 5)) {
    const { violations, counts } = await simulateRequests(seed);
    assert.deepEqual(violations, [], `npm run sim -- --requests --seed ${seed}`);
    assert.ok(counts.lateCopies > 20, JSON.stringify(counts));
  }
});

randomizedTest('the size limit deletes no protected work, and lets no work run twice', async () => {
  for (const seed of seedsOfSuite(1, 5)) assert.deepEqual(await simulateSizeLimit(seed), [], `seed ${seed}`);
});

test('the simulation detects the late copies of clients without request ids', async () => {
  assert.notDeepEqual((await simulateRequests(5, false)).violations, []);
});
