import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import type { Replica } from '../../../src/node/replication/replica.ts';
import { createReadDispatcher } from '../../../src/node/service/reads/dispatcher.ts';
import { Scenario } from '../../tasks/scenario.ts';

test('known bug 18: a read succeeds only after the leader confirms it, unless it accepts stale data', async () => {
  const { task, taskId } = new Scenario().create();
  let isConfirmed = false;
  const queries = createReadDispatcher({
    sources: { projection: { readTask: async () => task }, clock: systemClock },
    replica: { readBarrier: async () => isConfirmed } as Replica,
    leadership: { timeoutReason: 'no_leader' },
    isSingleNode: () => false,
    readUnavailableReason: () => null,
  });
  assert.equal((await queries.read('task', taskId)).ok, false);
  assert.equal((await queries.read('task', taskId, { consistency: 'stale' })).ok, true);
  isConfirmed = true;
  assert.equal((await queries.read('task', taskId)).ok, true);
});
