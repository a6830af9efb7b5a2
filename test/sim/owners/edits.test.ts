import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isThorough } from '../../thorough.ts';
import { simulateEdits } from './simulate-edits.ts';

const SEEDS = isThorough ? 20 : 2;

test('random schedule edits and calendar uploads lose, double and wrongly alert no occurrence', async () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const { violations, counts } = await simulateEdits(seed);
    assert.deepEqual(violations, [], `npm run sim -- --edits --seed ${seed}`);
    assert.ok(counts.occurrences > 50 && counts.edits > 50 && counts.alerts > 0, JSON.stringify(counts));
  }
});
