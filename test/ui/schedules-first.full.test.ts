import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { formatLastResponse } from '../../src/cli/tasks/terminal-views.ts';
import { connect, defineJob } from '../../src/client/client.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { openSink } from '../harness/sink.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';

const TOKEN = 'correct-horse-battery-staple';
const MESSAGE = 'RangeError: no <b>address</b>';
const WORKER = `
  import { connect, defineJob } from '${import.meta.resolve('../../src/client/client.ts')}';
  const mail = defineJob('mail', { run() { throw new RangeError('no\\n<b>address</b>'); } });
  await connect({ url: process.argv[1], token: '${TOKEN}', namespace: 'eu' }).app('shop', { mail }).work({ onError() {} });
`;

test('the dashboard shows schedules first, and sums one-time work', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-ui-'));
  const browser = await openBrowser();
  const sink = await openSink(() => ({ status: 404, delayMs: 0 }));
  const node = await startNodeProcess(folder, { environment: { XCRON_API_TOKEN: TOKEN } });
  const { url } = node;
  const worker = spawn(process.execPath, ['--input-type=module', '-e', WORKER, url], { stdio: 'ignore' });
  t.after(async () => {
    worker.kill('SIGKILL');
    await Promise.all([browser.close(), node.kill('SIGKILL'), sink.close()]);
    removeOwn(folder);
  });
  async function request(path: string, body?: object) {
    const headers = { authorization: `Bearer ${TOKEN}`, 'content-type': 'application/json' };
    const response = await fetch(`${url}/v1/${path}`, {
      headers,
      ...(body && { method: 'POST', body: JSON.stringify(body) }),
    });
    const text = await response.text();
    assert.ok(response.ok, text);
    return JSON.parse(text);
  }
  async function signIn(token: string) {
    const watched = await openPage(t, browser, url);
    await watched.page.getByLabel('API token').fill(token);
    await watched.page.getByRole('button', { name: 'Sign in' }).click();
    return watched;
  }
  const create = (name: string, schedule: string) =>
    request('namespaces/eu/tasks', {
      name,
      schedule,
      tags: ['team'],
      callback: { url: sink.url, body: { title: name } },
    });
  const createReminder = () => create('Reminder', new Date(Date.now() + 3_600_000).toISOString());
  const invoices = await create('Send invoices', '@every 2h');
  await request(`tasks/${invoices.id}/run`, {});
  await Promise.all(Array.from({ length: 51 }, (_, index) => create(`Report ${index}`, '@every 9h')));
  const reminder = await createReminder();
  const { mail } = connect({ url, token: TOKEN, namespace: 'eu' }).app('shop', {
    mail: defineJob('mail', { retry: { attempts: 1 }, tags: ['team'], run() {} }),
  });
  const job = await mail.enqueue();
  await assert.rejects(job.result());
  const { page, pageErrors } = await signIn(TOKEN);
  const work = page.getByRole('region', { name: 'One-time work' });

  for (const scope of [{}, { namespace: 'eu' }, { tags: ['team'] }]) {
    await t.test(`a failing schedule is one click away with the scope ${JSON.stringify(scope)}`, async () => {
      const { token } = await request('tokens', { name: `viewer${Object.keys(scope)}`, role: 'viewer', ...scope });
      const { page } = await signIn(token);
      await page.getByRole('link', { name: 'Healthy 51 of 52 schedules' }).waitFor();
      await page
        .getByRole('region', { name: 'Next runs' })
        .getByRole('listitem')
        .first()
        .getByText('Send invoices')
        .waitFor();
      await page.getByRole('link', { name: 'Reminder' }).waitFor();
      await page.getByRole('link', { name: 'Failing 1' }).click();
      const rows = page.getByRole('table', { name: 'Tasks' }).locator('tbody tr');
      await rows.getByText('Send invoices').waitFor();
      assert.equal(await rows.count(), 1);
      const hasText = 'tags' in scope ? /Jobs\s*1 failing/ : /shop:mail\s*1 failed/;
      await page.getByRole('listitem').filter({ hasText }).waitFor();
      assert.equal(await page.getByRole('alert').count(), 0);
      await page.close();
    });
  }

  await t.test('more than 20 one-time HTTP tasks are only counted', async () => {
    await work.getByRole('table').waitFor();
    await assertAccessible(page, 'overview');
    await Promise.all(Array.from({ length: 19 }, createReminder));
    await work.locator('tbody tr').nth(19).waitFor();
    await createReminder();
    await work.getByText('21 in total').waitFor();
    assert.equal(await work.getByRole('table').count(), 0);
  });

  await t.test('lists, live events and a terminal show the message of a handler', async () => {
    await page.getByRole('region', { name: 'Incidents' }).getByText(MESSAGE).waitFor();
    for (const list of ['tasks?health=failing&recurring=false', 'runs']) {
      await page.goto(`${url}/#/${list}`);
      await page
        .getByRole('table', { name: list === 'runs' ? 'Runs' : 'Tasks' })
        .getByText(MESSAGE)
        .waitFor();
    }
    await page.goto(`${url}/#/cluster`);
    await page.getByText('No events since').waitFor();
    await mail.enqueue();
    await page.getByText(`mail run 1 failed permanently: ${MESSAGE}`).waitFor();
    const task = await request(`tasks/${job.id}`);
    assert.equal(formatLastResponse(task, false), MESSAGE);
    assert.equal(formatLastResponse(task, true), '500');
  });

  await t.test('selecting all schedules leaves one-time work alone', async () => {
    await page.goto(`${url}/#/tasks`);
    await page.getByLabel('Select this page').click();
    await page.getByRole('button', { name: 'Select all that match' }).click();
    await page.getByRole('region', { name: 'Selected tasks' }).getByRole('button', { name: 'Pause' }).click();
    await page
      .getByRole('dialog')
      .getByRole('button', { name: /^Pause/ })
      .click();
    await page.getByText('52 tasks paused.').waitFor();
    assert.equal((await request(`tasks/${reminder.id}`)).state, 'scheduled');
  });

  await t.test('a search by payload covers one-time work, and cannot select all that match', async () => {
    const rows = page.getByRole('table', { name: 'Tasks' }).locator('tbody tr');
    await page.getByLabel('Payload').fill('reminder');
    await rows.getByText('Reminder').first().waitFor();
    assert.equal(await rows.count(), 21);
    await page.getByText('Bodies of 4000 characters or more are not searched.').waitFor();
    await page.getByLabel('Payload').fill('report');
    await rows.nth(49).waitFor();
    await page.getByLabel('Select this page').click();
    await page.getByText('50 selected').waitFor();
    assert.equal(await page.getByRole('button', { name: 'Select all that match' }).count(), 0);
  });
  assert.deepEqual(pageErrors, []);
});
