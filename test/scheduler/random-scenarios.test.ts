import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isThorough } from '../thorough.ts';
import { runRandomScenario } from './random-scenarios.ts';
import { findViolations } from './scenario-checker.ts';

/** `LIVES=500` sets the number of seeds; `LIVES=37-37` repeats one. */
const [FROM = 1, THROUGH = FROM] = (process.env.LIVES ?? (isThorough ? '200' : '12'))
  .replace(/^(\d+)$/, '1-$1')
  .split('-')
  .map(Number);

test('the scheduler keeps its documented guarantees under random outages, task changes and failovers', () => {
  for (let seed = FROM; seed <= THROUGH; seed += 1)
    assert.deepEqual(findViolations(runRandomScenario(seed)), [], `LIVES=${seed}-${seed}`);
});
