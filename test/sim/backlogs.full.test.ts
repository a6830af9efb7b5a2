import assert from 'node:assert/strict';
import { randomizedTest } from '../support/randomized.ts';
import { firstSeeds } from '../support/seeds.ts';
import { isThorough } from '../support/thorough.ts';
import { simulateBacklogs } from './nodes/simulate-backlogs.ts';

const STEPS = 20_000;
/** These seeds have a single voter. In seed 23 it stalls first, and in seed 25 it restarts. */
const SEEDS = [...firstSeeds(isThorough ? 6 : 1), 23, 25];

for (const seed of SEEDS)
  randomizedTest(`stalls and leader changes under backlogs, seed ${seed}`, async () => {
    const { failure, counts } = await simulateBacklogs({ seed, steps: STEPS });
    assert.equal(failure, null, `npm run sim -- --backlogs --seed ${seed} --steps ${STEPS}: ${failure?.message}`);
    assert.notEqual(counts.lateRuns, 0);
  });
