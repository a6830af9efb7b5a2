import assert from 'node:assert/strict';
import { randomizedTest, seedsOfSuite } from '../../support/randomized.ts';
import { seedsFromEnvironment } from '../../support/seeds.ts';
import { simulateThresholds } from './simulate-thresholds.ts';

randomizedTest(
  'a task with alert_after alerts neither early nor late, under each overlap and across failovers',
  async () => {
    for (const seed of seedsFromEnvironment('THRESHOLDS', seedsOfSuite(1, 10)))
      assert.deepEqual(await simulateThresholds(seed), { violations: [], silentKeys: [] }, `seed ${seed}`);
  },
);
