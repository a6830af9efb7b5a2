import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomizedTest, seedsOfSuite } from '../../support/randomized.ts';
import { simulateOwners } from './simulate-owners.ts';

const SEEDS = seedsOfSuite(3, 40);

test('an edit in the look-ahead keeps the new due times before the withdrawn run', async () => {
  assert.deepEqual((await simulateOwners(17)).violations, []);
});

randomizedTest('tasks that are paused, updated and skipped at random fire as their policies specify', async () => {
  for (const seed of SEEDS) {
    const { violations, calls } = await simulateOwners(seed);
    assert.deepEqual(violations, [], `npm run sim -- --owners --seed ${seed}`);
    assert.ok(calls > 100, `${calls} calls`);
  }
});
