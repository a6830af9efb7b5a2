import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser } from 'playwright-core';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { connect, defineJob, NonRetryableError, type Xcron } from '../../../src/client/client.ts';
import { type CallbackTarget, startCallbackTarget } from '../../embedded/callback-target.ts';
import { startRestartableNode } from '../../embedded/restartable-node.ts';
import { type NodeProcess, startNodeProcess } from '../../harness/node-process.ts';
import { DISTANT_CRON, NEVER_DUE } from '../../harness/schedules.ts';
import { assertAccessible } from '../accessibility.ts';
import { openBrowser, openPage } from '../browser.ts';

describe('the Runs page and the task page in a browser', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-runs-'));
  let browser: Browser;
  let node: NodeProcess;
  let target: CallbackTarget;
  let client: Xcron;
  const slowResponse = Promise.withResolvers<number>();
  const callback = (path: string) => ({ url: `${target.url}/${path}` });

  before(async () => {
    browser = await openBrowser();
    target = await startCallbackTarget();
    target.respond = ({ path }) => (path === '/slow' ? slowResponse.promise : path === '/bad' ? 404 : 200);
    node = await startNodeProcess(join(folder, 'node'));
    client = connect({ url: node.url });
  });
  after(async () => {
    slowResponse.resolve(200);
    await browser?.close();
    await node?.kill('SIGTERM');
    await target?.close();
    removeOwn(folder);
  });

  test('the Runs page updates live, hides notifications, and keeps its filters in the URL', async (t) => {
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/runs`);
    await page.getByRole('heading', { name: 'No runs' }).waitFor();
    await client.put('good', { schedule: DISTANT_CRON, callback: callback('good') });
    await client.put('bad', { schedule: DISTANT_CRON, callback: callback('bad'), on_failure: callback('alert') });
    await Promise.all([client.run({ key: 'good' }), client.run({ key: 'bad' })]);
    await page.getByLabel('Show notifications').check();
    const rows = page.locator('tbody tr');
    await rows.nth(2).waitFor();
    await page.getByLabel('Show notifications').uncheck();
    await rows.nth(2).waitFor({ state: 'detached' });
    await assertAccessible(page, 'runs');

    await page.getByLabel('State').selectOption('Failed');
    await page.getByLabel('Due time').selectOption('Last hour');
    await page.waitForURL(/#\/runs\?state=failed&from=1h$/);
    await page.reload();
    await rows.first().waitFor();
    assert.match((await rows.allInnerTexts()).join('|'), /^bad[^|]*failed[^|]*HTTP 404[^|]*$/);

    await page.getByRole('link', { name: 'Clear filters' }).click();
    await page.getByRole('link', { name: 'good' }).waitFor();
    await page.getByLabel('Name', { exact: true }).fill('goo');
    await page.getByRole('cell', { name: 'HTTP 404' }).waitFor({ state: 'detached' });
    assert.deepEqual(pageErrors, []);
  });

  test('jobs are listed with key and payload, and failed ones are discarded singly or by cause', async (t) => {
    const mail = defineJob('mail', { run: () => Promise.reject(new NonRetryableError('no address')) });
    const app = client.app('shop', { mail });
    const ann = await app.mail.enqueue({ to: 'ann' }, { key: 'ann' });
    for (const key of ['bob', 'eve']) await app.mail.enqueue({ to: key }, { key });
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/runs?target=xcron://shop&job=mail`);
    await page.getByRole('row', { name: /^eve {"to":"eve"} .*queued/ }).waitFor();
    const worker = await app.work({ onError() {} });
    t.after(() => worker.stop());
    await page
      .getByRole('row', { name: /{"to":.* failed .*NonRetryableError: no address$/ })
      .nth(2)
      .waitFor();

    // The same job type in another namespace is not part of the list.
    const other = connect({ url: node.url, namespace: 'eu' }).app('shop', { mail });
    const otherWorker = await other.work({ onError() {} });
    t.after(() => otherWorker.stop());
    await assert.rejects((await other.mail.enqueue({})).result());
    await page.getByRole('link', { name: 'Failures' }).click();
    await page.getByRole('button', { name: /failed with NonRetryableError no address 3 runs/ }).waitFor();
    for (const [name, runs] of [
      ['Discard: mail bob', '1 run'],
      [/^Discard: .* failed with/, '2 runs'],
    ] as const) {
      const opener = page.getByRole('button', { name });
      await opener.click();
      await page.getByRole('button', { name: `Discard ${runs}` }).click();
      await opener.waitFor({ state: 'detached' });
      await page.getByText(new RegExp(`^${runs} (was|were) discarded`)).waitFor();
      await page.getByRole('button', { name: 'Close' }).click();
    }
    await page.getByText('No matching failures').waitFor();

    await page.goto(`${node.url}/#/tasks/${ann.id}`);
    await page.getByText('The run was discarded or is no longer stored').waitFor();
    await page.getByRole('heading', { name: 'No stored runs' }).waitFor();
    assert.deepEqual(await page.getByRole('main').locator('.badge').allInnerTexts(), ['run not stored']);
    assert.deepEqual(pageErrors, []);
  });

  test('an unnamed task shows its URL once, and a run that is being retried has not failed', async (t) => {
    const failing = await startCallbackTarget();
    t.after(() => failing.close());
    failing.respond = () => 500;
    const url = `${failing.url}/report`;
    const retry = { attempts: 10, backoff: '1h', backoff_max: '1h' };
    const { id } = await client.create({ schedule: NEVER_DUE, callback: { url }, retry });
    t.after(() => client.cancel(id));
    await client.run(id);
    const { page } = await openPage(t, browser, `${node.url}/#/tasks`);
    const row = page.getByRole('row').filter({ hasText: url });
    await row.getByText('attempt failed').waitFor();
    assert.equal(await row.locator('.task-cell').textContent(), `${url}${id}`);
  });

  test('the page of a run names its requester', async (t) => {
    const { id } = await client.create({ schedule: NEVER_DUE, callback: callback('good') });
    t.after(() => client.cancel(id));
    await client.run(id);
    const { page } = await openPage(t, browser, `${node.url}/#/cluster`);
    await page.route(`**/v1/tasks/${id}/executions/1*`, async (route) => {
      const run = await (await route.fetch()).json();
      await route.fulfill({ json: { ...run, requested_by: 'user:ana@example.com' } });
    });
    await page.goto(`${node.url}/#/tasks/${id}/runs/1`);
    await page.getByText('Requested by ana@example.com').waitFor();
  });

  test('the Runs page does not present an incomplete scan as an empty list', async (t) => {
    const { page } = await openPage(t, browser, `${node.url}/#/cluster`);
    await page.route('**/v1/executions?*', (route) => route.fulfill({ json: { items: [], next_cursor: 'next' } }));
    await page.goto(`${node.url}/#/runs?state=unknown`);
    await page.getByText('Partial result: 0 runs found so far').waitFor();
    assert.equal(await page.getByText('No matching runs').count(), 0);
    await page.getByRole('button', { name: /Older/ }).click();
    await page.waitForURL(/cursor=next$/);
  });

  test('both pages show a queued run with the limit that it waits for', async (t) => {
    await client.setLimit('warehouse-db', { concurrency: 1 });
    const { task } = await client.put('vacuum', {
      schedule: DISTANT_CRON,
      limit: 'warehouse-db',
      callback: callback('slow'),
    });
    await client.run(task.id);
    await client.run(task.id);
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/runs?task=${task.id}`);
    await page.getByRole('row', { name: /Run 1.* running/ }).waitFor();
    await page.getByRole('row', { name: /Run 2.* queued .*behind limit warehouse-db/ }).waitFor();
    await page.getByRole('link', { name: 'vacuum' }).first().click();
    const link = page.getByRole('region', { name: 'Health' }).getByRole('link', { name: 'warehouse-db' }).first();
    assert.equal(await link.getAttribute('href'), '#/limits/warehouse-db');
    const settings = await page.getByRole('region', { name: 'Task details' }).locator('dt').allInnerTexts();
    assert.deepEqual(settings, [
      'Target',
      'Callback',
      'Alerts go to',
      'Timeout',
      'Shared limit',
      'Key',
      'Id',
      'Version',
    ]);
    assert.deepEqual(pageErrors, []);
  });

  test('the Runs page lists queued occurrences that have no execution, and then their runs', async (t) => {
    const response = Promise.withResolvers<number>();
    const busyTarget = await startCallbackTarget();
    busyTarget.respond = () => response.promise;
    t.after(() => {
      response.resolve(200);
      return busyTarget.close();
    });
    await client.setLimit('exports', { concurrency: 1 });
    const options = { tags: ['export'], limit: 'exports', callback: { url: busyTarget.url } };
    const once = { ...options, schedule: '@every 1s', max_runs: 1 };
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/runs?tag=export`);
    await client.put('export-1', once);
    await page.getByRole('row', { name: /export-1 \S+ Run 1 running/ }).waitFor();
    await client.put('export-2', once);
    await client.put('untagged', { ...once, tags: [] });
    const queuedRow = page.getByRole('row', { name: /export-2 \S+ not started queued .*behind limit exports/ });
    await queuedRow.waitFor();

    await page.getByLabel('State').selectOption('Queued');
    await page.getByRole('row', { name: /export-1/ }).waitFor({ state: 'detached' });
    await queuedRow.waitFor();
    assert.equal(await page.locator('tbody tr').count(), 1);

    // The queued occurrence starts after a run with a later due time is already listed.
    await page.getByLabel('State').selectOption('All states');
    await client.put('later', { schedule: DISTANT_CRON, tags: ['export'], callback: callback('good') });
    await client.run({ key: 'later' });
    await page.getByRole('row', { name: /later \S+ Run 1.* succeeded/ }).waitFor();
    response.resolve(200);
    await page.getByRole('row', { name: /export-2 \S+ Run 1 succeeded/ }).waitFor();
    await queuedRow.waitFor({ state: 'detached' });
    assert.deepEqual(await page.locator('.run-table-task').allInnerTexts(), ['later', 'export-2', 'export-1']);
    assert.deepEqual(pageErrors, []);
  });

  test('the table fits a laptop while a run with a long name waits to retry', async (t) => {
    const { respond } = target;
    t.after(() => {
      target.respond = respond;
    });
    target.respond = () => 500;
    const key = 'nightly-invoice-export-for-the-billing-team';
    const { task } = await client.put(key, { schedule: DISTANT_CRON, callback: callback('busy') });
    await client.run({ key });
    const { page } = await openPage(t, browser, `${node.url}/#/runs?task=${task.id}`);
    await page.getByRole('cell', { name: 'waiting to retry' }).waitFor();
    assert.equal(await page.locator('.table-scroll').evaluate((frame) => frame.scrollWidth - frame.clientWidth), 0);
    assert.equal(await page.locator('.table-stacked').count(), 0);
  });

  test('the focus stays in the content when Retry or Stop run removes its own button', async (t) => {
    target.respond = () => 404;
    const { task } = await client.put('focus', { schedule: DISTANT_CRON, callback: callback('focus') });
    await client.run({ key: 'focus' });
    const { page } = await openPage(t, browser, `${node.url}/#/tasks/${task.id}/runs/1`);
    const retry = page.getByRole('button', { name: 'Retry' });
    const stop = page.getByRole('button', { name: 'Stop run' }).first();
    await retry.waitFor();
    target.respond = () => new Promise(() => {});
    await retry.press('Enter');
    await stop.waitFor();
    const afterRetry = await page.evaluate('document.activeElement.id');
    await stop.click();
    await page.getByRole('button', { name: 'Keep it' }).press('Enter');
    await stop.and(page.locator(':focus')).press('Enter');
    await page.getByRole('dialog').getByRole('button', { name: 'Stop run' }).press('Enter');
    await stop.waitFor({ state: 'detached' });
    assert.deepEqual([afterRetry, await page.evaluate('document.activeElement.id')], ['content', 'content']);
  });

  test('the heat map is operated by keyboard, and a day links to its runs', async (t) => {
    // The map appears only for a task whose runs go back weeks.
    const old = await startRestartableNode(t, new Date(Date.now() - 21 * 86_400_000).toISOString());
    old.target.respond = () => 404;
    const { task } = await old.put('tick', { schedule: '@every 1s', max_runs: 1 });
    await old.clock.advance('21d');
    const url = `${old.url()}/#/tasks/${task.id}`;
    const { page, pageErrors } = await openPage(t, browser, url, { timezoneId: 'Asia/Kolkata' });
    await page.getByRole('link', { name: /: 1 failed$/ }).focus();
    await assertAccessible(page, 'heat map');
    await page.keyboard.press('ArrowLeft');
    assert.match(await page.getByRole('tooltip').innerText(), /the task did not exist yet/);
    await page.keyboard.press('ArrowRight');
    await page.getByRole('tooltip').getByText('1 failed').waitFor();
    await page.keyboard.press('Enter');
    await page.getByRole('row', { name: /tick \S+ Run 1 failed/ }).waitFor();
    assert.match(await page.getByLabel(/^From/).inputValue(), /T00:00$/);
    assert.deepEqual(pageErrors, []);
  });
});
