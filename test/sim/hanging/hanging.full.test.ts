import assert from 'node:assert/strict';
import { randomizedTest, seedsOfSuite } from '../../support/randomized.ts';
import { simulateHanging } from './simulate-hanging.ts';

for (const seed of seedsOfSuite(4, 30))
  randomizedTest(`hanging tasks delay healthy ones within the bound (D6, D7), seed ${seed}`, async () => {
    const { summary, violations } = await simulateHanging(seed);
    assert.deepEqual(violations, [], `npm run sim -- --hanging --seed ${seed}: ${summary}`);
  });
