import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startLinkedTasks } from './linked-tasks.ts';

/** Starts an hourly task whose runs take two hours, and requests a backfill of three runs during its first run. */
async function startBusyTask(t: TestContext, fields: { after?: string[] }) {
  const fixture = await startLinkedTasks(t);
  const { client, put, statuses, advance, clock, runs, takeCalls } = fixture;
  const range = { from: '2027-02-28T01:00:00Z', to: '2027-02-28T04:00:00Z' };
  statuses.busy = 202;
  await put('upstream', { schedule: '@hourly' });
  await put('busy', { schedule: '@hourly', overlap: 'queue', completion: 'report', deadline: '1d', ...fields });
  await client().backfill({ key: 'upstream' }, range);
  await advance('01T01:10');
  await client().backfill({ key: 'busy' }, range);
  takeCalls();
  return {
    ...fixture,
    /** Ends the run in progress after two hours. Returns the calls that follow. */
    async finishRun() {
      await clock.advance('119m');
      const [running, ...others] = (await runs('busy')).filter(({ state }) => state === 'running');
      assert.deepEqual(others, []);
      await client().cancelRun(running);
      await clock.advance('1m');
      return takeCalls().filter((call) => call.startsWith('busy'));
    },
  };
}

for (const [name, fields] of Object.entries({ 'a busy task': {}, 'a busy dependent task': { after: ['upstream'] } })) {
  test(`the backfill of ${name} takes turns with its scheduled runs`, async (t) => {
    const { finishRun } = await startBusyTask(t, fields);
    for (const dueTime of ['01T03', '28T01', '01T07', '28T02', '01T11', '28T03', '01T15', '01T17'])
      assert.deepEqual(await finishRun(), [`busy ${dueTime}:00`]);
  });

  test(`the schedule of ${name} continues if the backfill is stopped before its turn`, async (t) => {
    const { finishRun, client } = await startBusyTask(t, fields);
    assert.deepEqual(await finishRun(), ['busy 01T03:00']);
    await client().stopBackfill({ key: 'busy' });
    assert.deepEqual(await finishRun(), ['busy 01T05:00']);
  });
}
