import assert from 'node:assert/strict';
import { test } from 'node:test';
import { simulateNodes } from '../sim/nodes/simulate-nodes.ts';

/**
 * Regression seeds that once found a bug. They stay as long as their run still reaches that code path. The check
 * `simulated-nodes` runs the first ten seeds.
 */
const PINNED: readonly (readonly [seed: number, steps: number, found: string])[] = [
  [54, 15_000, 'graceful shutdown closes the log and exits even if the state’s disk is full'],
  [784598380, 15_000, 'a removed node does not become ready through a probe that it sent earlier'],
  [1336778051, 30_000, 'a second backward clock step omits no due time after retention has deleted runs'],
  [952556182, 30_000, 'a preclaim that was lost after its due time is not due again after a clock correction'],
  [7, 30_000, 'a worker’s run starts although the number of queues is at its limit'],
  [4, 30_000, 'a node whose directory was rolled back reports no absence from the time of the copy'],
];

for (const [seed, steps, found] of PINNED)
  test(`node simulation, seed ${seed}: ${found}`, async () => {
    const { failure } = await simulateNodes({ seed, steps });
    assert.equal(failure, null, `npm run sim -- --nodes --seed ${seed} --steps ${steps}: ${failure?.message}`);
  });

test('node simulation, seed 33: the states stay equal although entries are older than the log time', async () => {
  const { failure, counts } = await simulateNodes({ seed: 33, steps: 12_000 });
  assert.equal(failure, null, `npm run sim -- --nodes --seed 33 --steps 12000: ${failure?.message}`);
  assert.ok((counts.postdatedTasks ?? 0) > 0);
});

test('node simulation, seed 8: a stopped run gets no further attempt or result', async () => {
  const { failure, counts } = await simulateNodes({ seed: 8, steps: 12_000 });
  assert.equal(failure, null, `npm run sim -- --nodes --seed 8 --steps 12000: ${failure?.message}`);
  assert.ok((counts.stops ?? 0) > 0);
});

test('node simulation, seed 17: members compare their states at checkpoints without a false alarm', async () => {
  const { failure, counts } = await simulateNodes({ seed: 17, steps: 12_000 });
  assert.equal(failure, null, `npm run sim -- --nodes --seed 17 --steps 12000: ${failure?.message}`);
  assert.ok((counts.checkpoints ?? 0) > 0);
});

for (const seed of [4, 12])
  test(`node simulation, seed ${seed}: members with different election timeouts keep every guarantee`, async () => {
    const { failure } = await simulateNodes({ seed, steps: 30_000 }, { mixedTimeouts: true });
    assert.equal(failure, null, `npm run sim -- --mixed-timeouts --seed ${seed}: ${failure?.message}`);
  });
