import assert from 'node:assert/strict';
import { test } from 'node:test';
import { simulate } from './simulate.ts';

const STEPS = 20_000;

/**
 * Regression seeds: each one catches a bug that a random run once found (test/sim/mutants/). The check `simulator`
 * runs the first fifty seeds.
 */
const PINNED: Readonly<Record<number, string>> = {
  4: 'a heartbeat commits an entry without comparing its term',
  16: 'a learner that does not know of its promotion refuses its vote',
  18: 'a leadership transfer is rejected right after a quorum check',
  185: 'a receiver refuses every chunk after its disk has ended inside one',
  204: 'entries that one step appended and truncated are still written',
};

/** Asserts that the seed passes, and returns the hash of its trace. */
function assertSeedPasses(seed: number, steps = STEPS): string {
  const { failure, traceHash } = simulate({ seed, steps });
  assert.equal(failure, null, `npm run sim -- --seed ${seed} --steps ${steps}: ${failure?.message}`);
  return traceHash;
}

for (const [seed, found] of Object.entries(PINNED))
  test(`Raft simulation, seed ${seed}, does not reproduce this bug: ${found}`, () =>
    void assertSeedPasses(Number(seed)));

test('the Raft simulation is deterministic for a given seed', () => {
  assert.equal(assertSeedPasses(185, STEPS / 10), assertSeedPasses(185, STEPS / 10));
});
