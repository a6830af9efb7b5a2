import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OLDEST_RUNNING_LEVEL } from '../../src/tasks/log/entry-version.ts';
import { randomizedTest, seedsOfSuite } from '../support/randomized.ts';
import type { Outage } from './nodes/downtime/outages.ts';
import { simulateDowntime } from './nodes/downtime/simulate-downtime.ts';

async function assertSeedPasses(seed: number, outages?: readonly Outage[]): Promise<Readonly<Record<string, number>>> {
  const { failure, counts } = await simulateDowntime({ seed }, outages);
  const replay = outages === undefined ? `npm run sim -- --downtime --seed ${seed}: ` : '';
  assert.equal(failure, null, `${replay}${failure?.message}`);
  assert.ok((counts.longDowntimes ?? 0) > 0);
  return counts;
}

for (const seed of seedsOfSuite(1, 6))
  randomizedTest(
    `the history accounts for every outage, seed ${seed}`,
    async () => void (await assertSeedPasses(seed)),
  );

test('the history accounts for every outage of a single voter', async () => {
  assert.equal((await assertSeedPasses(25)).voters, 1);
});

test('the history accounts for every outage at the previous feature level', async () => {
  assert.equal((await assertSeedPasses(3)).entryVersion, OLDEST_RUNNING_LEVEL);
});

test('at the previous feature level, a crash soon after a stall does not count the stall again', async () => {
  const { voters, entryVersion } = await assertSeedPasses(21, [
    { victims: 'all', fault: 'pause' },
    { victims: 'all', fault: 'crash' },
  ]);
  assert.deepEqual([voters, entryVersion], [1, OLDEST_RUNNING_LEVEL]);
});

test('a crash just after a restart is not reported as a clean shutdown', async () => {
  const { voters, requiredAbsences } = await assertSeedPasses(2, [{ victims: 'all', fault: 'failedRestart' }]);
  assert.equal(requiredAbsences, voters);
});
