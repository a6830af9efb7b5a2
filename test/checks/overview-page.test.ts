import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { connect, defineJob } from '../../src/client/client.ts';
import { sendJson } from '../harness/client.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

/** Tests the overview page and its charts in Chromium, on a node with several planted problems. */

const TOKEN = 'correct-horse-battery-staple';
const DELAY_MS_BY_PATH: Readonly<Record<string, number>> = { '/hanging': 600_000 };

const folder = mkdtempSync(join(tmpdir(), 'xcron-overview-'));
let browser: Browser;
let node: NodeProcess;
let sink: Sink;

const request = <T>(path: string, body?: object): Promise<T> =>
  sendJson(body === undefined ? 'GET' : 'POST', `${node.url}/v1/${path}`, body, { authorization: `Bearer ${TOKEN}` });

async function runOnce(name: string, path: string, fields: object = {}, tasks = 'tasks'): Promise<void> {
  const { id } = await request(tasks, { name, schedule: DISTANT_CRON, callback: { url: sink.url + path }, ...fields });
  await request(`tasks/${id}/run`, {});
}

before(async () => {
  browser = await openBrowser();
  sink = await openSink(({ path }) => ({ status: path === '/bad' ? 404 : 200, delayMs: DELAY_MS_BY_PATH[path] ?? 0 }));
  node = await startNodeProcess(folder, { environment: { XCRON_API_TOKEN: TOKEN } });
  await request('cluster/set-limit', { name: 'warehouse-db', concurrency: 1 });
  for (const name of ['vacuum', 'export', 'analyze'])
    await runOnce(name, '/hanging', { limit: 'warehouse-db', timeout: '10m' });
  await runOnce('prices', '/bad', { retry: { attempts: 1 }, on_failure: { url: `${sink.url}/bad` } });
  await runOnce('newsletter', '/', {}, 'namespaces/mail/tasks');
  const backup = await request('tasks', {
    name: 'backup',
    schedule: '@every 2s',
    callback: { url: sink.url },
    expect: { within: '1s' },
  });
  await request(`tasks/${backup.id}/pause`, {});
  await until(
    async () => (await request<{ readonly tasks: { readonly overdue: number } }>('health')).tasks.overdue === 1,
    () => 'the paused task is not overdue',
  );
});
after(async () => {
  await browser?.close();
  await node?.kill('SIGKILL');
  await sink?.close();
  removeOwn(folder);
});

async function signIn(t: TestContext, token: string) {
  const watched = await openPage(t, browser, node.url, { timezoneId: 'Asia/Kolkata' });
  await watched.page.getByLabel('API token').fill(token);
  await watched.page.getByRole('button', { name: 'Sign in' }).click();
  return watched;
}

const findPanel = (page: Page, name: string) => page.getByRole('region', { name, exact: true });

test('the overview lists the overdue task first, and names each cause', async (t) => {
  const { page, pageErrors } = await signIn(t, TOKEN);
  const incidents = findPanel(page, 'Incidents');
  await incidents.locator('tbody tr').first().getByRole('link', { name: 'Success deadline missed: backup' }).waitFor();
  await incidents.getByRole('link', { name: /^Notification not delivered: .+ \(HTTP 404\)$/ }).waitFor();
  assert.equal(await page.getByRole('link', { name: 'Overdue 1' }).getAttribute('href'), '#/tasks?health=overdue');
  const queue = incidents.getByRole('link', { name: 'Queued behind limit warehouse-db' });
  assert.equal(await queue.getAttribute('href'), '#/limits/warehouse-db');
  await page.getByRole('link', { name: '1 of 1 node reachable' }).waitFor();
  await assertAccessible(page, 'overview');
  assert.deepEqual(pageErrors, []);
});

test('a namespace shows only its own problems, and missing data is not an all-clear', async (t) => {
  const { page } = await signIn(t, TOKEN);
  await page.getByLabel('Show namespace').selectOption('mail');
  await page.getByText('No incidents').waitFor();
  await page.getByRole('link', { name: 'Failures since yesterday' }).click();
  await page.getByText('No matching failures').waitFor();

  const { token } = await request('tokens', { name: 'mail-team', role: 'viewer', namespace: 'mail' });
  const { page: scoped, pageErrors } = await signIn(t, token);
  await scoped.getByRole('link', { name: 'Healthy 1 of 1' }).waitFor();
  await scoped.getByText('No incidents').waitFor();
  assert.equal(await scoped.getByRole('alert').count(), 0);
  assert.deepEqual(pageErrors, []);
  await scoped.route('**/v1/health*', (route) => route.abort());
  await findPanel(scoped, 'Incidents')
    .getByText(/^Unknown/)
    .waitFor();
  await scoped.getByRole('link', { name: 'Healthy –' }).waitFor();
});

test('a chart shows tooltips in the display time zone, zooms, resizes and lists its values', async (t) => {
  const { page, pageErrors } = await signIn(t, TOKEN);
  const chart = page.getByRole('figure', { name: 'Activity' });
  const area = chart.locator('.u-over');
  await area.hover({ position: { x: 20, y: 20 } });
  await chart.getByRole('tooltip').getByText('No data').waitFor();
  await chart
    .getByRole('tooltip')
    .getByText(/GMT\+5:30$/)
    .waitFor();
  await page.getByRole('button', { name: 'show UTC' }).click();
  await area.hover({ position: { x: 20, y: 20 } });
  await chart.getByRole('tooltip').getByText(/UTC$/).waitFor();

  await chart.getByRole('button', { name: 'Table: Activity' }).click();
  await chart.locator('tbody tr').first().waitFor();
  // The node did not run yet in the zoomed range, so the table becomes empty.
  await area.dragTo(area, { sourcePosition: { x: 10, y: 20 }, targetPosition: { x: 60, y: 20 } });
  await chart.locator('tbody tr').first().waitFor({ state: 'detached' });
  await chart.getByRole('button', { name: 'Reset zoom' }).click();
  await chart.locator('tbody tr').first().waitFor();

  await page.getByRole('button', { name: '24 h' }).click();
  await findPanel(page, 'Activity').getByText('per 10 min').waitFor();
  await page.setViewportSize({ width: 390, height: 800 });
  await until(
    async () => ((await chart.locator('canvas').boundingBox())?.width ?? 390) < 390,
    () => 'the chart does not shrink',
  );
  assert.deepEqual(pageErrors, []);
});

test('failed jobs are one incident per error type, which Retry or Discard ends', async (t) => {
  let isFixed = false;
  const charge = defineJob('charge', {
    retry: { attempts: 1 },
    run({ data }) {
      if (!isFixed) throw data === 'type' ? new TypeError('no card') : new RangeError('too much');
    },
  });
  const shop = connect({ url: node.url, token: TOKEN }).app('shop', { charge });
  const worker = await shop.work({ onError: () => {} });
  t.after(() => worker.stop());
  for (const data of ['type', 'type', 'range']) await shop.charge.enqueue(data);
  await until(
    async () => (await request<{ items: unknown[] }>('dead-letters/groups?job=charge')).items.length === 3,
    () => 'the jobs have not failed',
  );
  const { page, pageErrors } = await signIn(t, TOKEN);
  isFixed = true;
  for (const [action, error, runs] of [
    ['Discard', 'TypeError', '2 runs'],
    ['Retry', 'RangeError', '1 run'],
  ]) {
    const title = `Jobs failing: shop:charge (${error})`;
    await page.getByRole('button', { name: `${action}: ${title}` }).click();
    await page.getByRole('button', { name: `${action} ${runs}` }).click();
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
    await page.getByText(title).first().waitFor({ state: 'detached' });
  }
  assert.deepEqual(pageErrors, []);
});
