import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isThorough } from '../thorough.ts';
import { simulatePolling } from './nodes/simulate-polling.ts';

const STEPS = 8_000;
const SEEDS = Array.from({ length: isThorough ? 12 : 3 }, (_, at) => at + 1);

for (const seed of SEEDS)
  test(`polling workers, seed ${seed}`, async () => {
    const { failure, counts } = await simulatePolling({ seed, steps: STEPS });
    assert.equal(failure, null, `npm run sim -- --polling --seed ${seed} --steps ${STEPS}: ${failure?.message}`);
    assert.notEqual(counts.jobs, 0);
  });
