import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isThorough } from '../../thorough.ts';
import { simulateOwners } from './simulate-owners.ts';

const SEEDS = isThorough ? 40 : 3;

test('an edit in the look-ahead keeps the new due times before the withdrawn run', async () => {
  assert.deepEqual((await simulateOwners(17)).violations, []);
});

test('tasks that are paused, updated and skipped at random fire as their policies specify', async () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { violations, calls } = await simulateOwners(seed);
    assert.deepEqual(violations, [], `npm run sim -- --owners --seed ${seed}`);
    assert.ok(calls > 100, `${calls} calls`);
  }
});
