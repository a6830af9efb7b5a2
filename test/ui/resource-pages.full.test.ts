import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { sendJson } from '../harness/client.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';

const TOKEN = 'correct-horse-battery-staple';
const NEXT_YEAR = new Date().getUTCFullYear() + 1;

describe('the resource pages in a browser', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-resources-'));
  let browser: Browser;
  let node: NodeProcess;
  let sink: Sink;

  const send = <T>(method: string, path: string, body?: unknown): Promise<T> =>
    sendJson(method, `${node.url}/v1/${path}`, body, { authorization: `Bearer ${TOKEN}` });

  /** Creates a task with a yearly schedule, and runs it once. */
  async function runTask(name: string, url: string, fields: object = {}, prefix = ''): Promise<void> {
    const task = { name, schedule: DISTANT_CRON, callback: { url }, ...fields };
    const { id } = await send<{ id: string }>('POST', `${prefix}tasks`, task);
    await send('POST', `tasks/${id}/run`, {});
  }

  async function signIn(t: TestContext, hash: string, token = TOKEN) {
    const opened = await openPage(t, browser, `${node.url}/${hash}`);
    await opened.page.getByLabel('API token').fill(token);
    await opened.page.getByRole('button', { name: 'Sign in' }).click();
    return opened.page;
  }

  const row = (page: Page, table: string, text: string | RegExp) =>
    page.getByRole('table', { name: table }).locator('tbody tr').filter({ hasText: text });

  before(async () => {
    browser = await openBrowser();
    node = await startNodeProcess(join(folder, 'node'), { environment: { XCRON_API_TOKEN: TOKEN } });
    // A job that is accepted and never reported keeps its slot of the limit.
    sink = await openSink(({ path }) => ({
      status: path === '/vacuum' ? 202 : 200,
      delayMs: path.startsWith('/reports') ? 1_100 : 0,
    }));
    await send('POST', 'cluster/set-limit', { name: 'warehouse-db', concurrency: 1 });
    await send('PUT', 'calendars/holidays', [
      `${NEXT_YEAR}-05-01 <b>May Day`,
      `${NEXT_YEAR}-05-08 workday`,
      `${NEXT_YEAR}-05-11, Kite Day, Observance`,
      `${NEXT_YEAR}-12-24/${NEXT_YEAR}-12-26`,
    ]);
    await runTask('Report', `${sink.url}/reports/42?key=hidden`, { except: ['holidays'] });
    await runTask('Vacuum', `${sink.url}/vacuum`, { limit: 'warehouse-db', completion: 'report' });
    await runTask('Export', `${sink.url}/export`, { limit: 'warehouse-db' }, 'namespaces/mail/');
    await runTask('Newsletter', 'xcron://sender/newsletter', {}, 'namespaces/mail/');
    await runTask('Invoice', 'xcron://invoices/send', {}, 'namespaces/billing/');
  });
  after(async () => {
    await browser?.close();
    await Promise.all([node?.kill('SIGTERM'), sink?.close()]);
    removeOwn(folder);
  });

  test('a target shows its slow path and its tasks, and an operator can set its concurrency', async (t) => {
    const page = await signIn(t, '#/targets');
    await row(page, 'Targets', 'Slow path: /reports/*').waitFor();
    await assertAccessible(page, 'targets');
    await page.getByRole('link', { name: sink.url }).click();
    await row(page, 'Latency by path', '/reports/* slow').waitFor();
    await row(page, 'Tasks', 'Vacuum').waitFor();
    assert.doesNotMatch(await page.getByRole('main').innerText(), /hidden|Newsletter/);
    await assertAccessible(page, 'a target');
    await page.getByRole('button', { name: 'Set concurrency' }).click();
    await page.getByLabel('Concurrent requests').fill('7');
    await assertAccessible(page, 'the concurrency dialog');
    await page.getByRole('button', { name: 'Save' }).click();
    await page.getByText('of 7 slots').waitFor();
  });

  test('a path that is down is shown with its cause, and Retry now is accepted', async (t) => {
    const gateway = await openSink(() => ({ status: 502, delayMs: 0 }));
    t.after(() => gateway.close());
    for (let customer = 0; customer < 12; customer += 1) await runTask('Sync', `${gateway.url}/sync/${customer}`);
    const page = await signIn(t, `#/targets/${encodeURIComponent(`${gateway.url}/sync/*`)}`);
    await page
      .getByRole('alert')
      .getByText(/\/sync\/\* since .+ \(HTTP 502\)/)
      .waitFor();
    await page.getByRole('button', { name: 'Retry now' }).click();
    await page.getByText(/^Retry requested .*Retry-After.*"xcron task retry ID RUN"/).waitFor();
  });

  test('a limit shows the run that holds its slot, and a calendar its days and tasks', async (t) => {
    const page = await signIn(t, '#/limits');
    await row(page, 'Limits', /full\s*Vacuum/).waitFor();
    await assertAccessible(page, 'limits');
    await page.getByRole('link', { name: 'warehouse-db' }).click();
    await row(page, 'Slot holders', 'Vacuum').waitFor();
    await row(page, 'Queues', 'concurrency limit').waitFor();
    await row(page, 'Tasks', 'Export').waitFor();
    assert.equal(await row(page, 'Tasks', /./).count(), 2);
    await assertAccessible(page, 'a limit');

    await page.getByRole('link', { name: 'Calendars' }).click();
    await page.getByRole('link', { name: 'holidays' }).click();
    await row(page, 'Tasks', 'Report').waitFor();
    assert.equal(await row(page, 'Tasks', /./).count(), 1);
    await page.getByText(/24 Dec \d+ – \w+ 26 Dec/).waitFor();
    await page
      .locator('section', { hasText: 'Extra workdays' })
      .getByText(/ 8 May/)
      .waitFor();
    assert.deepEqual(await page.locator('.day-name').allInnerTexts(), ['<b>May Day', 'Kite Day (marked "Observance")']);
    await assertAccessible(page, 'a calendar');
  });

  test('the namespace switcher filters the workers', async (t) => {
    const page = await signIn(t, '#/workers');
    await row(page, 'Apps', /billing\/invoices.*no worker connected.*disconnected/).waitFor();
    await page.getByLabel('Show namespace').selectOption('mail');
    await row(page, 'Apps', 'billing/invoices').waitFor({ state: 'detached' });
    await page.getByRole('link', { name: 'mail/sender' }).click();
    await page.getByText('1 run is queued until a worker with this name connects.').waitFor();
    await row(page, 'Tasks', 'Newsletter').waitFor();
    await assertAccessible(page, 'a worker');
  });

  test('a namespace token gets no actions, and a tag token gets an explanation', async (t) => {
    const create = async (fields: object) => (await send<{ token: string }>('POST', 'tokens', fields)).token;
    const page = await signIn(t, '#/limits', await create({ name: 'mail', role: 'editor', namespace: 'mail' }));
    await row(page, 'Limits', 'other namespaces').waitFor();
    await page.getByRole('link', { name: 'Targets' }).click();
    await page.getByRole('link', { name: sink.url }).click();
    await row(page, 'Tasks', 'Export').waitFor();
    await row(page, 'Queues', 'warehouse-db').waitFor();
    assert.doesNotMatch(await page.getByRole('main').innerText(), /Vacuum|reports|Set concurrency|Inspect/);
    const byKey = page.waitForResponse(/[?&]key=Export/);
    await page.keyboard.press('Control+k');
    await page.getByRole('dialog').getByRole('combobox').fill('Export');
    assert.equal((await byKey).status(), 200);

    const tagged = await signIn(t, '#/targets', await create({ name: 'tagged', role: 'viewer', tags: ['reports'] }));
    await tagged.getByText('This page is not available with your token').waitFor();
  });
});
