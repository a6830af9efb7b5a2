import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ExemptionCounter, formatExemptions } from '../../sim/exemptions.ts';
import { randomizedTest, seedsOfSuite } from '../../support/randomized.ts';
import { seedsFromEnvironment } from '../../support/seeds.ts';
import { findViolations } from './partial-failure-invariants.ts';
import { drawScenario } from './partial-failure-scenarios.ts';
import { simulateAll } from './partial-failure-simulation.ts';

/** `FAILURES=500` sets the number of seeds; `FAILURES=37-37` repeats one. */
const SEEDS = seedsFromEnvironment('FAILURES', seedsOfSuite(4, 60));

for (const seed of SEEDS)
  randomizedTest(
    `healthy tasks lose no run because of tasks that always fail, and retry policies are enforced (FAILURES=${seed}-${seed})`,
    (t) => {
      const exemptions = new ExemptionCounter();
      const violations = findViolations(drawScenario(seed), exemptions);
      t.diagnostic(formatExemptions('scheduler', [exemptions.counts]));
      assert.ok(violations.length === 0, violations.join('\n'));
    },
  );

test('a run that has not failed records its wait for a backlog window', () => {
  const { world, plans } = simulateAll(drawScenario(29));
  const attempts = plans.keys().flatMap((taskId) => {
    const all = world.state.execution(taskId, 1)?.attempts ?? [];
    return all.filter(({ number }, index) => number === 1 || all[index - 1]?.result === 'withheld');
  });
  assert.ok(attempts.some(({ waits = [] }) => waits.some(([reason]) => reason === 'retry_budget')));
});
