import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../src/base/clock.ts';
import type { Replica } from '../../src/replication/replica.ts';
import { QueryService } from '../../src/service/queries.ts';
import type { Projection } from '../../src/store/state/projection.ts';
import { Scenario } from '../tasks/scenario.ts';

test('known bug 18: a read succeeds only after the leader confirms it, unless it accepts stale data', async () => {
  const { task, taskId } = new Scenario().create();
  let isConfirmed = false;
  const queries = new QueryService({
    projection: { readTask: async () => task } as unknown as Projection,
    replica: { readBarrier: async () => isConfirmed } as Replica,
    clock: systemClock,
    leadership: { timeoutReason: 'no_leader' },
    isSingleNode: () => false,
    onClosed: () => null,
  });
  assert.equal((await queries.readTask(taskId)).ok, false);
  assert.equal((await queries.readTask(taskId, 'stale')).ok, true);
  isConfirmed = true;
  assert.equal((await queries.readTask(taskId)).ok, true);
});
