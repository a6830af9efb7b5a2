import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { NIGHTLY, startLinkedTasks } from './linked-tasks.ts';

const ONCE = { delivery: 'at_most_once' } as const;
const HOURLY = '0 * * * *';

describe('after a restore', () => {
  test('an at_most_once run ends as unknown and alerts, and later runs and tasks are sent', async (t) => {
    const { put, backUp, restore, advance, takeCalls, runs, states, alerts, client } = await startLinkedTasks(t);
    await put('pay', { ...ONCE, schedule: '2027-03-01T02:00:00Z' });
    await put('bill', { ...ONCE, schedule: NIGHTLY });
    await put('sync', { schedule: NIGHTLY });
    await backUp();
    await advance('01T03:00');
    assert.equal(takeCalls().length, 3);
    await restore();
    await advance('01T03:01');
    assert.deepEqual(takeCalls(), ['sync 01T02:00']);
    assert.deepEqual([await states('pay'), await states('bill')], [['unknown'], ['unknown']]);
    assert.deepEqual(alerts.map(({ task }) => task.key).sort(), ['bill', 'pay']);
    const [run] = await runs('pay');
    assert.equal(run.attempts[0].error, 'restored');

    await client().run({ key: 'bill' });
    await put('late', { ...ONCE, schedule: '2027-03-01T02:30:00Z', if_past: 'run' });
    await advance('02T03:00');
    assert.deepEqual(takeCalls().sort(), [
      ...['bill 01T03:01', 'bill 02T02:00', 'late 01T02:30'],
      ...['sync 02T02:00'],
    ]);
  });

  test('the misfire policy selects the runs, and those that became due since are sent', async (t) => {
    const { put, backUp, restore, advance, takeCalls, states, alerts } = await startLinkedTasks(t);
    for (const misfire of ['all', 'latest', 'skip'] as const)
      await put(misfire, { ...ONCE, schedule: HOURLY, misfire });
    await backUp();
    await advance('01T03:30');
    takeCalls();
    await restore({ downtime: '1h' });
    await advance('01T04:31');
    assert.deepEqual(takeCalls().sort(), ['all 01T04:00', 'latest 01T04:00']);
    assert.deepEqual(await states('all'), ['unknown', 'unknown', 'unknown', 'succeeded']);
    assert.deepEqual([await states('latest'), await states('skip')], [['succeeded'], []]);
    assert.equal(alerts.length, 1);
  });

  for (const overlap of ['allow', 'skip', 'queue', 'replace'] as const)
    test(`a job with the settings of a crontab line and overlap ${overlap} is not repeated`, async (t) => {
      const { putJob, work, backUp, restore, stopUntil, advance, takeCalls, states } = await startLinkedTasks(t);
      await putJob('line', { ...ONCE, schedule: HOURLY, overlap, misfire: 'latest', start_within: '5m' });
      await backUp();
      await work('line');
      await advance('01T01:01');
      assert.deepEqual(takeCalls(), ['line 01T01:00']);
      await restore();
      await stopUntil('2027-03-01T01:02:00Z');
      await work('line');
      await advance('01T02:01');
      assert.deepEqual([takeCalls(), await states('line')], [['line 01T02:00'], ['unknown', 'succeeded']]);
    });

  test('a waiting manual run ends as unknown despite an edit and a restart, and a later job is sent', async (t) => {
    const linked = await startLinkedTasks(t);
    const { putJob, work, backUp, restore, stopUntil, advance, takeCalls, states, client } = linked;
    await putJob('pay', { ...ONCE, schedule: NIGHTLY });
    await client().run({ key: 'pay' });
    await backUp();
    await advance('01T00:10');
    await restore();
    await client().update({ key: 'pay' }, { description: 'edited' });
    await putJob('mail', { ...ONCE, schedule: 'now' });
    await stopUntil('2027-03-01T00:20:00Z');
    await work('pay', 'mail');
    await advance('01T00:30');
    assert.deepEqual([takeCalls(), await states('pay')], [['mail 01T00:10'], ['unknown']]);
  });

  test('a dependent run ends as unknown when its upstream run has been repeated', async (t) => {
    const { put, backUp, restore, advance, takeCalls, states } = await startLinkedTasks(t);
    await put('dump', { schedule: NIGHTLY });
    await put('pay', { ...ONCE, after: ['dump'] });
    await backUp();
    await advance('01T03:00');
    takeCalls();
    await restore();
    await advance('02T03:00');
    assert.deepEqual(takeCalls(), ['dump 01T02:00', 'dump 02T02:00', 'pay 02T02:00']);
    assert.deepEqual(await states('pay'), ['unknown', 'succeeded']);
  });

  test('a clock that was ahead during the restore costs no later run', async (t) => {
    const { put, backUp, restore, advance, takeCalls } = await startLinkedTasks(t);
    await put('pay', { ...ONCE, schedule: NIGHTLY });
    await backUp();
    await restore({ lostRunsUntilMs: Date.parse('2028-01-01') });
    await advance('01T03:00');
    assert.deepEqual(takeCalls(), ['pay 01T02:00']);
  });
});
