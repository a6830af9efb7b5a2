import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startLinkedTasks } from './linked-tasks.ts';

test('another spelling keeps the overdue runs of a task, and of one that inherits its schedule', async (t) => {
  const { client, putJob, work, takeCalls, advance, stopUntil } = await startLinkedTasks(t);
  await putJob('load', { schedule: '@hourly', misfire: 'all' });
  await putJob('report', { after: ['load'], misfire: 'all' });
  await advance('01T04:30');
  await client().update({ key: 'load' }, { schedule: '0 * * * *' });
  await stopUntil('2027-03-01T04:31:00Z');
  await work('load', 'report');
  await advance('01T04:50');
  const expected = ['load', 'report'].flatMap((key) => [1, 2, 3, 4].map((hour) => `${key} 01T0${hour}:00`));
  assert.deepEqual(takeCalls().sort(), expected);
});
