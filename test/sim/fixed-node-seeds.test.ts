import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isThorough } from '../thorough.ts';
import { simulateNodes } from './nodes/simulate-nodes.ts';

/**
 * Regression seeds that once found a bug. They stay as long as their run still reaches that code path. `npm run verify`
 * also runs the first ten seeds.
 */
const PINNED: Readonly<Record<number, string>> = {
  54: 'graceful shutdown closes the log and exits even if the state’s disk is full',
  784598380: 'a removed node does not become ready through a probe that it sent earlier',
};
/** The number of steps that it took to find the bugs. */
const STEPS = 15_000;

// One run takes as long as starting ten nodes, so only `npm run verify` runs these seeds.
for (const [seed, found] of isThorough ? Object.entries(PINNED) : [])
  test(`node simulation, seed ${seed}: ${found}`, async () => {
    const { failure } = await simulateNodes({ seed: Number(seed), steps: STEPS });
    assert.equal(failure, null, `npm run sim -- --nodes --seed ${seed} --steps ${STEPS}: ${failure?.message}`);
  });

test('the node simulation is deterministic for a given seed', async () => {
  const run = () => simulateNodes({ seed: 1, steps: STEPS / 10 });
  assert.equal((await run()).traceHash, (await run()).traceHash);
});
