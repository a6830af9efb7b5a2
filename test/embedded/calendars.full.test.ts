import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess } from '../cli/cli-harness.ts';
import { startRestartableNode } from './restartable-node.ts';

const setDays = (url: string, ...days: readonly string[]) =>
  fetch(`${url}/v1/calendars/off`, {
    method: 'PUT',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify(days),
  });

test('changing a calendar moves the next runs of its tasks, and re-evaluates postponed runs', async (t) => {
  const { clock, target, client, url, put, stopUntil } = await startRestartableNode(t, '2027-03-01T12:00:00Z');
  const file = join(createTemporaryDirectory(t), 'off.txt');
  const calendar = async (subcommand: string, name: string, days?: string) => {
    if (days !== undefined) writeFileSync(file, days);
    const { code, out, err } = await runCliInProcess([
      ...['calendar', subcommand, name, '--server', url()],
      ...(days === undefined ? [] : [file]),
    ]);
    return [code, `${out}${err}`];
  };
  const nextAt = async () => (await client().get({ key: 'report' }))?.next_at;
  assert.deepEqual(await calendar('set', 'off', '2027-03-03'), [0, 'off has 1 day or range, the last on 2027-03-03']);
  await put('report', { schedule: '0 9 * * *', timezone: 'UTC', except: ['off'] });
  assert.equal(await nextAt(), '2027-03-02T09:00:00.000Z');
  await calendar('set', 'off', '2027-03-02\n2027-03-03\n');
  assert.equal(await nextAt(), '2027-03-04T09:00:00.000Z');
  assert.match(String(await calendar('remove', 'off')), /references this calendar in "except"/);
  // Thursday's run is missed, and Friday to Sunday are excluded.
  await calendar('set', 'off', '2027-03-05/2027-03-07');
  await clock.advance('2027-03-04T08:00:00Z');
  await stopUntil('2027-03-05T10:00:00Z');
  await clock.advance('1m');
  assert.equal(await nextAt(), '2027-03-08T00:00:00.000Z');
  const before = target.received.length;
  // Friday is no longer excluded.
  await calendar('set', 'off', '2027-03-06/2027-03-07');
  await clock.advance('1m');
  assert.equal(target.received.length, before + 1);
  assert.equal(await nextAt(), '2027-03-08T09:00:00.000Z');
});

test('correcting a calendar reactivates the tasks that its excluded days had ended, and a run moved into the past counts as missed', async (t) => {
  const { clock, target, client, url, put } = await startRestartableNode(t, '2027-03-12T12:00:00Z');
  const set = (...days: readonly string[]) => setDays(url(), ...days);
  const states = async () => {
    const tasks = await Promise.all(['ends', 'paused'].map((key) => client().get({ key })));
    return tasks.map((task) => `${task?.state} ${task?.next_at?.slice(0, 10)}`);
  };
  await set('2027-12-24');
  const daily = { schedule: '0 9 * * *', timezone: 'UTC', except: ['off'], ends_at: '2027-12-31T00:00:00Z' };
  await put('ends', daily);
  await put('paused', daily);
  await put('pay', { ...daily, schedule: '0 9 15 * *', otherwise: 'previous_workday' });
  await client().pause({ key: 'paused' });
  await set('2027-03-01/2028-12-24');
  assert.deepEqual(await states(), ['completed undefined', 'paused undefined']);
  await set('2027-12-24');
  assert.deepEqual(await states(), ['scheduled 2027-03-13', 'paused undefined']);
  assert.equal((await client().resume({ key: 'paused' })).next_at, '2027-03-13T09:00:00.000Z');
  // The run of Monday the 15th now moves to Friday the 12th, three hours ago.
  await set('2027-03-15');
  await clock.advance('1h');
  assert.equal((await client().get({ key: 'pay' }))?.next_at, '2027-04-15T09:00:00.000Z');
  assert.equal(target.received.length, 1);
});

test('a run that was sent or skipped is not repeated when a calendar change moves it to another day', async (t) => {
  const { clock, client, url, put } = await startRestartableNode(t, '2027-03-11T12:00:00Z');
  const set = (day: string) => setDays(url(), day);
  const nextOf = async (key: string) => (await client().get({ key }))?.next_at?.slice(0, 10);
  // Monday the 15th is excluded.
  await set('2027-03-15');
  const pay = { timezone: 'UTC', except: ['off'], otherwise: 'previous_workday' } as const;
  await put('sent', { ...pay, schedule: '0 9 15 * *' });
  await put('skipped', { ...pay, schedule: '0 9 16 * *' });
  await client().skip({ key: 'skipped' });
  await clock.advance('2027-03-12T12:00:00Z');
  await set('2027-03-16');
  assert.deepEqual([await nextOf('sent'), await nextOf('skipped')], ['2027-04-15', '2027-04-16']);
  await client().update({ key: 'sent' }, { ends_at: '2029-01-01T00:00:00Z' });
  assert.equal(await nextOf('sent'), '2027-04-15');
  // With a different schedule, it is a different run.
  await client().update({ key: 'sent' }, { schedule: '0 9 17 * *' });
  assert.equal(await nextOf('sent'), '2027-03-17');
});

test('a calendar change does not reactivate a completed task if another task now has its key, or if the calendar is removed', async (t) => {
  const { clock, client, url, put, target } = await startRestartableNode(t, '2027-03-12T12:00:00Z');
  await setDays(url(), '2027-12-24');
  const daily = { schedule: '0 9 * * *', timezone: 'UTC', except: ['off'] };
  const ending = await put('k', { ...daily, ends_at: '2027-03-31T00:00:00Z' });
  await setDays(url(), '2027-03-01/2027-04-24');
  const state = async () => (await client().get(ending.task.id))?.state;
  assert.equal(await state(), 'completed');
  const next = await client().create({ ...daily, key: 'k', callback: { url: target.url } });
  await setDays(url(), '2027-12-24');
  assert.deepEqual(
    [await state(), (await client().get({ key: 'k' }))?.next_at],
    ['completed', '2027-03-13T09:00:00.000Z'],
  );
  // The next calendar change still applies to the new task.
  await setDays(url(), '2027-03-01/2027-04-24');
  assert.equal((await client().get({ key: 'k' }))?.next_at, '2027-04-25T09:00:00.000Z');
  await client().cancel(next.id);
  assert.equal((await fetch(`${url()}/v1/calendars/off`, { method: 'DELETE' })).status, 200);
  await clock.advance('72h');
  assert.deepEqual([await state(), target.received.length], ['completed', 0]);
});

test('a calendar change does not lose the run that follows a moved run, or one that jitter delayed past midnight', async (t) => {
  const { clock, client, url, put } = await startRestartableNode(t, '2027-03-11T12:00:00Z');
  await setDays(url(), '2027-03-15');
  const moved = { timezone: 'UTC', except: ['off'], otherwise: 'next_workday' } as const;
  await put('moved', { ...moved, schedule: '0 9 15 * *' });
  const late = Array.from({ length: 6 }, (_, at) => `late-${at}`);
  for (const key of late) await put(key, { ...moved, schedule: '0 23 16 * *', jitter: '12h' });
  await clock.advance('2027-03-18T12:00:00Z');
  await client().update({ key: 'moved' }, { otherwise: 'previous_workday' });
  await setDays(url(), '2027-12-24');
  assert.equal((await client().get({ key: 'moved' }))?.next_at, '2027-04-15T09:00:00.000Z');
  for (const key of late) assert.match((await client().get({ key }))?.next_at ?? '', /^2027-04-1[67]/);
});

test('a skipped run stays skipped when the jitter of its task changes', async (t) => {
  const { client, put } = await startRestartableNode(t, '2027-03-11T12:00:00Z');
  await put('daily', { schedule: '0 9 * * *', timezone: 'UTC' });
  await client().skip({ key: 'daily' });
  const changes = [{ jitter: '5m' }, { ends_at: '2029-01-01T00:00:00Z' }, { jitter: null }, { ends_at: null }];
  for (const change of changes) {
    const { next_at: nextAt } = await client().update({ key: 'daily' }, change);
    assert.equal(nextAt?.slice(0, 10), '2027-03-13', JSON.stringify(change));
  }
});

test('after downtime on excluded days, skipping the postponed run also skips the missed runs, so none is sent later', async (t) => {
  const { clock, target, client, url, put, stopUntil } = await startRestartableNode(t, '2027-03-05T12:00:00Z');
  await put('report', { schedule: '0 0,20,22 * * *', timezone: 'UTC', except: ['2027-03-06/2027-03-07'] });
  await stopUntil('2027-03-06T10:00:00Z');
  await clock.advance('1m');
  const shown = (await client().get({ key: 'report' }))?.next_at;
  assert.equal(shown, '2027-03-08T00:00:00.000Z');
  const skip = () =>
    fetch(`${url()}/v1/tasks/key:report/skip`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ at: shown }),
    }).then((response) => response.json());
  const skipped = { skipped_at: shown, next_at: '2027-03-08T20:00:00.000Z' };
  assert.deepEqual(await skip(), skipped);
  assert.deepEqual(await skip(), skipped, 'a repeated request gives the same result');
  await clock.advance('2027-03-08T20:01:00Z');
  assert.equal(target.received.length, 1);
});
