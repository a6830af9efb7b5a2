import assert from 'node:assert/strict';
import { test } from 'node:test';
import { randomizedTest, seedsOfSuite } from '../support/randomized.ts';
import { hasJobApp, hasQueueApp, simulatePolling } from './nodes/simulate-polling.ts';

const STEPS = 12_000;
/**
 * With seed 41, paced claims miss their polls. Seed 86 once fired the timer of a deadline ahead of the wall clock. Seeds 5
 * and 10 fail if a finished job still counts for its limit or its type (Q12), and seed 20 if no heartbeat watches new jobs.
 */
const PINNED = [5, 10, 20, 41, 86];

async function assertSeedPasses(seed: number): Promise<void> {
  const { failure, counts } = await simulatePolling({ seed, steps: STEPS });
  assert.equal(failure, null, `npm run sim -- --polling --seed ${seed} --steps ${STEPS}: ${failure?.message}`);
  assert.notEqual(counts.jobs, 0);
  if (hasJobApp(seed)) assert.ok((counts.jobStarts ?? 0) > 0);
  if (hasQueueApp(seed)) assert.ok((counts.queueClaims ?? 0) > 0);
}

for (const seed of PINNED) test(`polling workers, pinned seed ${seed}`, () => assertSeedPasses(seed));
for (const seed of seedsOfSuite(4, 12)) randomizedTest(`polling workers, seed ${seed}`, () => assertSeedPasses(seed));
