import assert from 'node:assert/strict';
import { simulateLinks } from './simulate-links.ts';

/** Runs one seed, and returns its counts. */
export async function assertLinksHold(seed: number): Promise<Readonly<Record<string, number>>> {
  const { failure, counts } = await simulateLinks({ seed });
  assert.equal(failure, null, `npm run sim -- --links --seed ${seed}: ${failure?.message}`);
  return counts;
}
