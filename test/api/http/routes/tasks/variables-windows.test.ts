import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startVariables } from './variables-fixture.ts';

const BERLIN = { timezone: 'Europe/Berlin' };

for (const [fields, start, end, localTime, firstWindow] of [
  [{ schedule: '0 2 * * *' }, '03-27', '03-30', '0200', '2027-03-27T01:00:00Z/2027-03-28T01:00:00Z'],
  [{ schedule: '30 2 * * *', jitter: '5m' }, '03-27', '03-30', '0230', '2027-03-27T01:30:00Z/2027-03-28T01:00:00Z'],
  [{ schedule: '0 3 * * *' }, '03-27', '03-30', '0300', '2027-03-27T02:00:00Z/2027-03-28T01:00:00Z'],
  [
    { schedule: '@every 1d', starts_at: '2027-03-01T01:15:00Z' },
    ...['03-27', '03-30', '0215', '2027-03-27T01:15:00Z/2027-03-28T01:00:00Z'],
  ],
  [{ schedule: '30 2 * * *' }, '10-30', '11-02', '0230', '2027-10-30T00:30:00Z/2027-10-31T00:30:00Z'],
] as const)
  test(`the windows of ${fields.schedule} from ${start} have no hole and no overlap`, async (t) => {
    const { put, act, succeed, clock, target, takePaths } = await startVariables(t, `2027-${start}T12:00:00Z`);
    const url = `${target.url}/\${run.time-1d}/\${run.time}/\${run.hour}\${run.minute}`;
    await put('day', { ...BERLIN, ...fields, callback: { url } });
    const { next } = await succeed('GET', '/v1/tasks/key:day/preview?count=1');
    assert.ok(next[0].note.includes(`{run.hour} = ${localTime.slice(0, 2)}`), next[0].note);
    await clock.advance(`2027-${end}T12:00:00Z`);
    const paths = takePaths();
    assert.deepEqual([paths.length, paths[0]], [3, `/${firstWindow}/${localTime}`]);
    const windows = paths.map((path) => path.split('/').slice(1));
    for (const [at, [from, , local]] of windows.slice(1).entries())
      assert.deepEqual([from, local], [windows[at]?.[1], localTime]);
    await act('day', 'backfill', { from: `2027-${start}T12:00:00Z`, again: true });
    assert.deepEqual(takePaths().sort(), paths);
  });

test('a retry keeps a skipped local time after a change of the schedule', async (t) => {
  const { put, patch, act, clock, target, failing, takePaths } = await startVariables(t, '2027-03-27T12:00:00Z');
  failing.add('/02');
  await put('day', { ...BERLIN, schedule: '0 2 * * *', callback: { url: `${target.url}/\${run.hour}` } });
  await clock.advance('2027-03-28T12:00:00Z');
  await patch('day', { schedule: '0 3 * * *' });
  await act('day', 'executions/1/retry');
  assert.deepEqual(takePaths(), ['/02', '/02']);
});

test('a step that inherits an interval follows a change of its zone', async (t) => {
  const { put, patch, clock, target, takePaths } = await startVariables(t);
  const callbackOf = (key: string) => ({ url: `${target.url}/${key}/\${run.hour}` });
  await put('a', { schedule: '@every 6h', callback: callbackOf('a') });
  await put('b', { after: ['a'], callback: callbackOf('b') });
  await put('c', { after: ['b'], callback: callbackOf('c') });
  await patch('a', { timezone: 'Asia/Tokyo' });
  await clock.advance('7h');
  assert.deepEqual(takePaths(), ['/a/03', '/b/03', '/c/03']);
});
