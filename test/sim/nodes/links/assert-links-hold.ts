import assert from 'node:assert/strict';
import { simulateLinks } from './simulate-links.ts';

/** Runs one seed, and returns its counts. */
export async function assertLinksHold(seed: number): Promise<Readonly<Record<string, number>>> {
  const { failure, counts } = await simulateLinks({ seed });
  assert.equal(failure, null, `npm run sim -- --links --seed ${seed}: ${failure?.message}`);
  return counts;
}

/** Runs one seed, in which each of these counts must be above zero. */
export async function assertLinksMeet(seed: number, names: readonly string[]): Promise<void> {
  const counts = await assertLinksHold(seed);
  const absent = names.filter((name) => (counts[name] ?? 0) === 0);
  assert.deepEqual(absent, [], `seed ${seed} no longer has these cases, so choose another`);
}
