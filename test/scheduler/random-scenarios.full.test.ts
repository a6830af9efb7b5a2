import assert from 'node:assert/strict';
import { formatExemptions } from '../sim/exemptions.ts';
import { randomizedTest } from '../support/randomized.ts';
import { firstSeeds, seedsFromEnvironment } from '../support/seeds.ts';
import { isThorough } from '../support/thorough.ts';
import { runRandomScenario } from './random-scenarios.ts';
import { findViolations } from './scenario-checker.ts';

/** `LIVES=500` sets the number of seeds; `LIVES=37-37` repeats one. */
const SEEDS = seedsFromEnvironment('LIVES', firstSeeds(isThorough ? 200 : 12));

randomizedTest(
  'the scheduler keeps its documented guarantees under random outages, task changes and failovers',
  (t) => {
    const counts = SEEDS.map((seed) => {
      const scenario = runRandomScenario(seed);
      assert.deepEqual(findViolations(scenario), [], `LIVES=${seed}-${seed}`);
      return scenario.world.exemptions.counts;
    });
    t.diagnostic(formatExemptions('scheduler', counts));
  },
);
