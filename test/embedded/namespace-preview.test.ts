import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect } from '../../src/client/client.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { startRestartableNode } from './restartable-node.ts';

test("a preview in a namespace uses the namespace's calendars", async (t) => {
  const { client, url, target } = await startRestartableNode(t, '2027-03-01T12:00:00Z');
  const mail = connect({ url: url(), namespace: 'mail' });
  await mail.setCalendar('own', ['2027-03-02']);
  const preview = (...options: readonly string[]) =>
    runCliInProcess([
      'task',
      'preview',
      '0 9 * * *',
      '--timezone',
      'UTC',
      '--count',
      '1',
      '--except',
      'own',
      '--server',
      url(),
      ...options,
    ]);
  assert.match((await preview('--namespace', 'mail')).out, /^2027-03-03T09/m);
  assert.match((await preview()).err, /Calendar "own" does not exist/);

  await client().setCalendar('own', ['2027-03-02/2027-03-04']);
  assert.match((await preview('--namespace', 'mail')).out, /^2027-03-03T09/m);
  assert.match((await preview('--namespace', 'shop')).out, /^2027-03-05T09/m);
  const daily = { schedule: '0 9 * * *', timezone: 'UTC' };
  assert.equal((await mail.preview({ ...daily, except: ['own'] })).next[0]?.at, '2027-03-03T09:00:00.000Z');

  await mail.put('report', { ...daily, callback: { url: target.url } });
  const id = (await mail.get({ key: 'report' }))?.id;
  const edited = await fetch(`${url()}/v1/tasks/${id}/preview?format=0 9 * * *&timezone=UTC&except=own&count=1`);
  assert.match(await edited.text(), /"at":"2027-03-03T09/);
});
