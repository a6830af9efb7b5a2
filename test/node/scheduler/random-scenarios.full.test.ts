import assert from 'node:assert/strict';
import { formatExemptions } from '../../sim/exemptions.ts';
import { randomizedTest, seedsOfSuite } from '../../support/randomized.ts';
import { seedsFromEnvironment } from '../../support/seeds.ts';
import { runRandomScenario } from './random-scenarios.ts';
import { findViolations } from './scenario-checker.ts';

/** `LIVES=500` sets the number of seeds; `LIVES=37-37` repeats one. */
const SEEDS = seedsFromEnvironment('LIVES', seedsOfSuite(6, 200));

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
