import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import * as fc from 'fast-check';
import { firstSeeds, SEED_OFFSET } from './seeds.ts';
import { isThorough } from './thorough.ts';

let runningTests = 0;

fc.configureGlobal({
  // The thorough run has its own seed, so that it does not repeat the cases of the tiers.
  seed: SEED_OFFSET + (isThorough ? 2 : 1),
  ...(isThorough ? { numRuns: 1_000 } : {}),
});
// A property in a plain `test` would pass unnoticed without its thorough run.
fc.installGlobalPlugin(fc.beforeEach(() => assert.ok(runningTests > 0, 'declare this test with `randomizedTest`')));

export type DeclareTest = (title: string, run: (t: TestContext) => void | Promise<void>) => unknown;

/**
 * Declares a test that draws random cases, or that has more cases if `isThorough`. The `properties` check runs these
 * tests again, and no others: it passes `--test-only`.
 */
export const randomizedTest: DeclareTest = (title, run) =>
  test(title, isThorough ? { only: true } : {}, async (t) => {
    runningTests += 1;
    try {
      await run(t);
    } finally {
      runningTests -= 1;
    }
  });

/** Declares a test that is too slow for its tier. Only the `properties` check runs it. */
export const thoroughTest: DeclareTest = isThorough ? randomizedTest : () => undefined;

/** Declares a row of a slow matrix. The tier has one row for each mechanism, and the `properties` check the others. */
export const matrixTest = (isInTier: boolean): DeclareTest => (isInTier ? test : thoroughTest);

/** Divides the first `total` seeds: the file's tier runs `inTier` of them, and the `properties` check the others. */
export const seedsOfSuite = (inTier: number, total: number): readonly number[] =>
  isThorough ? firstSeeds(total).slice(inTier) : firstSeeds(inTier);
