import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomizedTest } from '../../support/randomized.ts';
import { firstSeeds } from '../../support/seeds.ts';
import { isThorough } from '../../support/thorough.ts';
import { simulateOwners } from './simulate-owners.ts';

const SEEDS = firstSeeds(isThorough ? 40 : 3);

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
