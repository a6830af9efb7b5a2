import assert from 'node:assert/strict';
import { test } from 'node:test';
import { INVENTORY_TASKS_MAX, TaskInventoryCache } from '../../../src/node/service/reads/task-inventory.ts';
import { Scenario } from '../../tasks/scenario.ts';

test('a scan of very many tasks stops at its limit, and its result is cached in proportion to its cost', async () => {
  const { task } = new Scenario().create();
  let nowMs = 0;
  let reads = 0;
  const cache = new TaskInventoryCache(
    {
      async listTaskSummaries({ state }, _after, limit) {
        [nowMs, reads] = [nowMs + 1, reads + 1];
        return state === 'scheduled' ? new Array(limit).fill(task) : [];
      },
    },
    { monotonicMs: () => nowMs },
  );
  const { targets, isComplete } = await cache.read({});
  assert.deepEqual([[...targets.values()].map(({ tasks }) => tasks), isComplete], [[INVENTORY_TASKS_MAX], false]);
  const readsPerScan = reads;
  await cache.read({});
  assert.equal(reads, readsPerScan);
  await cache.read({ namespace: 'mail' });
  assert.equal(reads, 2 * readsPerScan, 'another scope has its own result');
  nowMs *= 100;
  await cache.read({});
  assert.equal(reads, 3 * readsPerScan);
});
