import assert from 'node:assert/strict';
import { test } from 'node:test';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

test('a restore ends every at_most_once run of a backfill as unknown, and a later backfill is sent', async (t) => {
  const { putJob, work, backUp, restore, advance, takeCalls, states, client } = await startLinkedTasks(t);
  await putJob('pay', { delivery: 'at_most_once', schedule: NIGHTLY });
  await client().backfill({ key: 'pay' }, { from: '2027-02-26T00:00:00Z' });
  await backUp();
  await advance('01T00:10');
  await restore();
  await work('pay');
  await advance('01T00:20');
  assert.deepEqual([takeCalls(), await states('pay')], [[], ['unknown', 'unknown', 'unknown']]);
  await client().backfill({ key: 'pay' }, { from: '2027-02-24T00:00:00Z', to: '2027-02-26T00:00:00Z' });
  await advance('01T00:30');
  assert.deepEqual(takeCalls().sort(), ['pay 24T02:00', 'pay 25T02:00']);
});
