import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isThorough } from '../thorough.ts';
import { findViolations } from './partial-failure-invariants.ts';
import { drawScenario } from './partial-failure-scenarios.ts';

/** `FAILURES=500` sets the number of seeds; `FAILURES=37-37` repeats one. */
const [FROM = 1, THROUGH = FROM] = (process.env.FAILURES ?? (isThorough ? '60' : '4-9'))
  .replace(/^(\d+)$/, '1-$1')
  .split('-')
  .map(Number);

for (let seed = FROM; seed <= THROUGH; seed += 1)
  test(`healthy tasks lose no run because of tasks that always fail, and retry policies are enforced (FAILURES=${seed}-${seed})`, () => {
    const violations = findViolations(drawScenario(seed));
    assert.ok(violations.length === 0, violations.join('\n'));
  });
