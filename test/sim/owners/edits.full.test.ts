import assert from 'node:assert/strict';
import { randomizedTest, seedsOfSuite } from '../../support/randomized.ts';
import { simulateEdits } from './simulate-edits.ts';
import { simulateFollowUps } from './simulate-follow-ups.ts';

const SEEDS = seedsOfSuite(2, 20);

randomizedTest('random schedule edits and calendar uploads lose, double and wrongly alert no occurrence', async (t) => {
  const totals: Record<string, number> = {};
  for (const seed of SEEDS) {
    const { violations, counts, days } = await simulateEdits(seed);
    assert.deepEqual(violations, [], `npm run sim -- --edits --seed ${seed}`);
    const { occurrences, edits, alerts } = counts;
    const isBusy = days > 28 ? occurrences > 50 && edits > 50 && alerts > 0 : occurrences > 20 && edits > 5;
    assert.ok(isBusy, `seed ${seed}: ${JSON.stringify(counts)}`);
    for (const [name, count] of Object.entries(counts)) totals[name] = (totals[name] ?? 0) + count;
  }
  t.diagnostic(JSON.stringify(totals));
  for (const [name, total] of Object.entries(totals)) assert.ok(total >= SEEDS.length / 2, `${total} ${name}`);
});

randomizedTest(
  'a running job whose follow-up is removed restarts with its own payload, or is a dead letter',
  async () => {
    for (const seed of SEEDS) {
      const { violations, counts } = await simulateFollowUps(seed);
      assert.deepEqual(violations, [], `npm run sim -- --edits --seed ${seed}`);
      for (const [name, count] of Object.entries(counts)) assert.ok(count > 0, `seed ${seed} has no ${name}`);
    }
  },
);
