import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomizedTest, seedsOfSuite } from '../support/randomized.ts';
import { simulateBacklogs } from './nodes/simulate-backlogs.ts';

const STEPS = 20_000;
/** These seeds have a single voter. In seed 23 it stalls first, and in seed 25 it restarts. */
const PINNED = [23, 25];

async function assertSeedPasses(seed: number): Promise<void> {
  const { failure, counts } = await simulateBacklogs({ seed, steps: STEPS });
  assert.equal(failure, null, `npm run sim -- --backlogs --seed ${seed} --steps ${STEPS}: ${failure?.message}`);
  assert.notEqual(counts.lateRuns, 0);
}

for (const seed of PINNED)
  test(`stalls and leader changes under backlogs, pinned seed ${seed}`, () => assertSeedPasses(seed));
for (const seed of seedsOfSuite(1, 6))
  randomizedTest(`stalls and leader changes under backlogs, seed ${seed}`, () => assertSeedPasses(seed));
