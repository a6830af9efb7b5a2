import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../../../src/lib/base/clock.ts';
import { CheckQueue } from '../../../../../src/node/delivery/http/responses/check-queue.ts';

test('the large bodies of one host delay that of another by one check', async () => {
  const checks = new CheckQueue(systemClock);
  const order: string[] = [];
  await Promise.all(['a', 'a', 'a', 'b'].map((origin) => checks.run(origin, async () => order.push(origin))));
  assert.deepEqual(order, ['a', 'b', 'a', 'a']);
});
