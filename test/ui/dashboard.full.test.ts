import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { startCallbackTarget } from '../embedded/callback-target.ts';
import { createTask, sendJson, YEARLY_TASK } from '../harness/client.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';

/**
 * Browser tests of the dashboard, with a real Chromium and a real node. Most such tests run only in `npm run verify`.
 */

const TOKEN = 'correct-horse-battery-staple';

describe('the dashboard in a browser', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-ui-'));
  let browser: Browser;
  let open: NodeProcess;
  let locked: NodeProcess;

  before(async () => {
    const environment = { XCRON_API_TOKEN: TOKEN, XCRON_HTTP_BASE_PATH: '/scheduler' };
    // The browser starts first, because it uses both CPU cores and would starve nodes that start at the same time.
    browser = await openBrowser();
    [open, locked] = await Promise.all([
      startNodeProcess(join(folder, 'open')),
      startNodeProcess(join(folder, 'locked'), { environment }),
    ]);
  });
  after(async () => {
    await browser?.close();
    await Promise.all([open?.kill('SIGTERM'), locked?.kill('SIGTERM')]);
    removeOwn(folder);
  });

  test('the overview page lists a failing task and links to its failure cause and a retry', async (t) => {
    const sink = await openSink(({ path }) => ({ status: path === '/bad' ? 503 : 200, delayMs: 0 }));
    t.after(() => sink.close());
    const callback = { url: `${sink.url}/bad` };
    // Programs often create tasks with a key and no name.
    const { taskId } = await createTask(open.url, { ...YEARLY_TASK, key: 'doomed', callback, retry: { attempts: 1 } });
    await sendJson('POST', `${open.url}/v1/tasks/${taskId}/run`);
    const { page, pageErrors } = await openPage(t, browser, `${open.url}/`, { timezoneId: 'Asia/Kolkata' });
    await page.getByRole('link', { name: /^Runs failing: .+ \(HTTP 503\)$/ }).waitFor();
    await page.getByRole('figure').waitFor();
    await assertAccessible(page, 'now');
    assert.equal(await page.title(), 'Overview · xcron');
    await page.getByRole('link', { name: 'Failures since yesterday' }).click();
    await page.getByRole('heading', { name: 'Failures by cause' }).waitFor();
    // A single cause is expanded automatically.
    await page.getByRole('link', { name: 'doomed' }).waitFor();
    await page.getByText('1 task, 1 run').waitFor();
    await assertAccessible(page, 'failures');
    await page.getByLabel('Failed', { exact: true }).selectOption('Custom range');
    const end = page.getByLabel(/^Until/);
    await end.fill('2020-01-01T05:30');
    await page.getByText('No matching failures').waitFor();
    await page.getByRole('button', { name: 'show UTC' }).click();
    assert.equal(await end.inputValue(), '2020-01-01T00:00', 'it is the same instant');
    await page.getByLabel('From (UTC)').fill('2021-01-01T00:00');
    await page.getByText('must be later than the start time').waitFor();
    await end.fill('');
    await page.getByRole('button', { name: 'Retry: doomed' }).click();
    await page.getByRole('heading', { name: 'Retry 1 run of 1 task?' }).waitFor();
    assert.equal(sink.received.length, 1, 'nothing is sent before the confirmation');
    await assertAccessible(page, 'the retry dialog');
    await page.getByRole('button', { name: 'Retry 1 run' }).click();
    await page.getByText('1 run was retried.').waitFor();
    await page.getByRole('button', { name: 'Close' }).click();
    await until(
      () => sink.received.length === 2,
      () => `${sink.received.length} callbacks`,
    );
    await page.getByRole('link', { name: 'Missed' }).click();
    await page.getByText('No missed runs').waitFor();
    await assertAccessible(page, 'missed');
    assert.deepEqual(pageErrors, []);
  });

  test('the dashboard shows a down target with its backlog, and Retry now probes it', async (t) => {
    let status = 502;
    const sink = await openSink(() => ({ status, delayMs: 0 }));
    t.after(() => sink.close());
    const reminder = { schedule: new Date().toISOString(), callback: { url: `${sink.url}/reminders` } };
    const [first] = await Promise.all(Array.from({ length: 12 }, () => createTask(open.url, reminder)));
    const { page, pageErrors } = await openPage(t, browser, `${open.url}/`);
    await page.getByRole('link', { name: /^Target down: .+ \(HTTP 502\)$/ }).waitFor();
    await assertAccessible(page, 'a target that is down');
    await page.goto(`${open.url}/#/tasks`);
    await page.getByText('waiting for its target: 502').first().waitFor();
    await page.goto(`${open.url}/#/tasks/${first?.taskId}`);
    await page.getByText('Queued runs will be sent').waitFor();
    await page
      .getByText(/^Next attempt/)
      .first()
      .waitFor();
    await assertAccessible(page, 'a task whose target is down');
    // The target recovers only with the click, because a scheduled probe would otherwise remove the button first.
    await page.route('**/v1/**', (route) => {
      if (route.request().method() === 'POST') status = 200;
      return route.continue();
    });
    await page.getByRole('button', { name: /^Retry now/ }).click();
    await page.getByRole('cell', { name: 'HTTP 200' }).waitFor();
    await page.getByText('Queued runs will be sent').waitFor({ state: 'hidden' });
    assert.deepEqual(pageErrors, []);
  });

  test('the page of an unnamed task is enough to find and fix a wrong method', async (t) => {
    const target = await startCallbackTarget();
    target.respond = ({ method }) => (method === 'GET' ? 200 : 405);
    t.after(() => target.close());
    const callback = { url: `${target.url}/cron/a1b2?token=abc` };
    const { taskId } = await createTask(open.url, { schedule: YEARLY_TASK.schedule, callback });
    await sendJson('POST', `${open.url}/v1/tasks/${taskId}/run`);
    const { page, pageErrors } = await openPage(t, browser, `${open.url}/#/runs?task=${taskId}`);
    const label = `${target.url}/cron/*`;
    await page.getByRole('link', { name: label, exact: true }).click();
    await page.getByRole('heading', { name: label, exact: true, level: 1 }).waitFor();
    const cause = page.getByText('Run 1 used a method that the target does not accept');
    await cause.waitFor();
    await assertAccessible(page, 'a task with a diagnosis');
    await page.getByRole('link', { name: 'Edit' }).click();
    await page.getByLabel('Method').selectOption('GET');
    await page.getByRole('button', { name: 'Save the changes' }).click();
    await page.getByRole('button', { name: 'Retry run 1' }).click();
    await page.getByRole('region', { name: 'Latest attempt' }).getByText('succeeded with 200').waitFor();
    assert.equal(await cause.count(), 0);
    await page.getByRole('link', { name: 'Edit' }).waitFor({ state: 'hidden' });
    assert.deepEqual(pageErrors, []);
  });

  test('the task list updates live and makes no requests to other hosts', async (t) => {
    await createTask(open.url, { ...YEARLY_TASK, name: 'yearly report' });
    await createTask(open.url, { ...YEARLY_TASK, name: 'x'.repeat(200) });
    const { page, pageErrors } = await openPage(t, browser, `${open.url}/#/tasks`);
    // Disables the polls, which come every 10 s, so that only a live event can update the list.
    await page.addInitScript(`{ const { setTimeout: real } = window;
      window.setTimeout = (run, ms, ...rest) => (ms >= 10_000 ? 0 : real(run, ms, ...rest)); }`);
    await page.reload();
    await page.getByRole('link', { name: 'yearly report' }).waitFor();
    await page.getByText('live', { exact: true }).waitFor();
    await createTask(open.url, { ...YEARLY_TASK, name: 'created live' });
    await page.getByRole('link', { name: 'created live' }).waitFor();
    await assertAccessible(page, 'tasks');
    assert.equal(await page.title(), 'Tasks · xcron');
    const overflows = await page.locator('.table-scroll').evaluateAll((elements) => {
      const tables = elements as unknown as { scrollWidth: number; clientWidth: number }[];
      return tables.map(({ scrollWidth, clientWidth }) => scrollWidth - clientWidth);
    });
    assert.equal(Math.max(...overflows), 0, 'no column is pushed out of sight');
    await page.getByRole('link', { name: 'created live' }).click();
    await page.getByRole('heading', { name: 'created live', level: 1 }).waitFor();
    assert.equal(await page.title(), 'created live · xcron');
    await page.getByRole('link', { name: 'Debugger' }).click();
    await page.getByRole('heading', { name: 'Debugger', level: 1 }).waitFor();
    await assertAccessible(page, 'debugger');
    assert.deepEqual(pageErrors, []);
  });

  test('a task created in the form can be run manually, paused, edited and cancelled', async (t) => {
    const sink = await openSink();
    t.after(() => sink.close());
    const { page, pageErrors } = await openPage(t, browser, `${open.url}/#/new`);
    const press = (name: string) => page.getByRole('button', { name, exact: true }).click();
    await press('Create the task');
    await page.getByText('enter the URL to call').waitFor();
    await page.getByLabel('Schedule').fill('0 0 30 2 *');
    await page.getByText('never fires').waitFor();
    await page.getByLabel('Schedule').fill('* '.repeat(3_000));
    await page.getByText('at most 512 characters').waitFor();
    // Daylight saving time starts on a Sunday in March.
    await page.getByLabel('Schedule').fill('30 2 * 3 0');
    await page.getByLabel('Time zone').fill('Europe/Berlin');
    await page.locator('.time-note').waitFor();
    await page.getByRole('list', { name: 'Upcoming runs' }).getByRole('listitem').nth(4).waitFor();
    await page.getByLabel('URL').fill(`${sink.url}/made`);
    await page.getByLabel('Body').fill('{"n": 1.0}');
    await page.getByLabel('Name', { exact: true }).fill('made in the form');
    await assertAccessible(page, 'new task');
    await press('Create the task');
    await page.getByRole('heading', { name: 'made in the form' }).waitFor();
    await page.getByRole('heading', { name: 'No runs' }).waitFor();
    await page.getByText('"n": 1.0').waitFor();

    await press('Run now');
    await page.getByRole('cell', { name: 'HTTP 200' }).waitFor();
    assert.equal(sink.received[0]?.body, '{"n": 1.0}');
    await page.context().setOffline(true);
    await press('Pause');
    await page.getByText('This action may or may not have been executed').waitFor();
    await press('Dismiss');
    await page.getByText('This action may or may not have been executed').waitFor({ state: 'hidden' });
    await page.context().setOffline(false);
    await press('Pause');
    await page.getByRole('button', { name: 'Resume' }).waitFor();
    await page.getByRole('link', { name: 'Edit' }).click();
    await page.getByLabel('Name', { exact: true }).fill('changed in the form');
    await press('Save the changes');
    await page.getByRole('heading', { name: 'changed in the form' }).waitFor();
    await assertAccessible(page, 'a task');

    await press('More actions');
    await press('Cancel the task');
    await page.getByRole('dialog').locator('bdi', { hasText: 'changed in the form' }).waitFor();
    await assertAccessible(page, 'a dialog');
    await page.keyboard.press('Escape');
    await press('More actions');
    await press('Cancel the task');
    await page.getByRole('dialog').getByRole('button', { name: 'Cancel the task' }).click();
    await page.getByText('cancelled', { exact: true }).waitFor();
    const cancelledUrl = page.url();
    await press('Restore');
    await page.getByRole('button', { name: 'Resume' }).waitFor();
    assert.notEqual(page.url(), cancelledUrl);
    assert.equal(sink.received.length, 1);
    assert.deepEqual(pageErrors, []);
  });

  test('back navigation from a task restores the list’s page and scroll position', async (t) => {
    const many = Array.from({ length: 51 }, (_, at) => ({ ...YEARLY_TASK, name: `many ${at}`, tags: ['many'] }));
    const [oldest = YEARLY_TASK, ...others] = many;
    await createTask(open.url, oldest);
    await Promise.all(others.map((task) => createTask(open.url, task)));
    const { page, pageErrors } = await openPage(t, browser, `${open.url}/#/tasks?tag=many`);
    const scrolled = () => page.evaluate<number>('scrollY');
    await page.getByRole('link', { name: 'many 5', exact: true }).click();
    await page.getByRole('heading', { name: 'many 5', level: 1 }).waitFor();
    assert.equal(await scrolled(), 0);
    await page.goBack();
    await page.getByRole('link', { name: 'many 5', exact: true }).waitFor();
    assert.ok((await scrolled()) > 500, 'the list is where it was left');
    await page.getByRole('button', { name: 'Older →' }).click();
    await page.getByRole('link', { name: 'many 0' }).click();
    await page.getByRole('heading', { name: 'many 0', level: 1 }).waitFor();
    await page.goBack();
    await page.getByRole('link', { name: 'many 0' }).waitFor();
    await page.getByRole('button', { name: '← Newer' }).click();
    await page.getByRole('link', { name: 'many 0' }).waitFor({ state: 'hidden' });
    assert.deepEqual(pageErrors, []);
  });

  test('bulk pause, the UTC toggle and keyboard shortcuts work on the task list', async (t) => {
    await Promise.all(
      Array.from({ length: 10 }, (_, at) =>
        createTask(open.url, { ...YEARLY_TASK, name: `bulk ${at}`, tags: ['bulk'] }),
      ),
    );
    const { page, pageErrors } = await openPage(t, browser, `${open.url}/#/tasks`);
    await page.getByRole('link', { name: 'bulk', exact: true }).first().click();
    await page.getByRole('link', { name: 'many 50' }).waitFor({ state: 'hidden' });
    await page.getByLabel('Select this page').click();
    await page.getByText('10 selected').waitFor();
    await assertAccessible(page, 'selected tasks');
    await page.getByRole('button', { name: 'Pause', exact: true }).click();
    await page.getByText('10 tasks paused.').waitFor();
    // The state filter has one more "paused" option. The list reloads after the action, which can be slow on a busy
    // machine.
    const paused = page.getByText('paused', { exact: true });
    await until(
      async () => (await paused.count()) === 10 + 1,
      async () => `${await paused.count()} times "paused"`,
    );
    await page.getByRole('button', { name: 'Actions: bulk 3' }).click();
    await page.getByRole('button', { name: 'Resume', exact: true }).click();
    await page.getByText('1 task resumed.').waitFor();

    await page.keyboard.press('u');
    await page.getByRole('button', { name: 'UTC: show local time' }).waitFor();
    await page.keyboard.press('?');
    await page.getByRole('dialog').getByText('Search for tasks').waitFor();
    await assertAccessible(page, 'shortcuts');
    await page.keyboard.press('Escape');
    await page.keyboard.press('g');
    await page.keyboard.press('f');
    await page.getByRole('heading', { name: 'Failures' }).waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the global search opens on every page and finds actions, and tasks by key, URL or ID', async (t) => {
    const callback = { url: 'http://127.0.0.1:9/paid-invoices' };
    const { taskId } = await createTask(open.url, { ...YEARLY_TASK, name: 'searched', key: 'job-3', callback });
    const { page, pageErrors } = await openPage(t, browser, `${open.url}/#/cluster`);
    await page.getByRole('heading', { name: 'Members' }).waitFor();
    const field = page.getByRole('combobox', { name: 'Name, key, URL' });
    for (const text of ['job-3', 'PAID-inv', taskId]) {
      await page.keyboard.press('/');
      await field.fill(text);
      // For the first text, Enter is pressed before the results arrive, and must wait for them.
      if (text !== 'job-3') {
        await page.getByRole('option', { name: /^searched/, selected: true }).waitFor();
        await assertAccessible(page, 'search');
      }
      await page.keyboard.press('Enter');
      await page.getByRole('heading', { name: 'searched', level: 1 }).waitFor();
      await page.goBack();
      await page.getByRole('heading', { name: 'Members' }).waitFor();
    }
    await page.goto(`${open.url}/#/tasks?name=job-3`);
    await page.getByLabel('Name').focus();
    await page.keyboard.press('Control+k');
    await field.fill('pause all');
    await page.getByRole('option', { name: 'Pause all scheduling' }).click();
    await page.getByRole('heading', { name: 'Pause all scheduling?' }).waitFor();
    await page.goto(`${open.url}/debug`);
    await page.getByRole('heading', { name: 'Debugger', level: 1 }).waitFor();
    await page.getByRole('button', { name: 'Search', exact: true }).click();
    await field.fill('job-3');
    await page.getByRole('option', { name: /^searched/ }).click();
    await page.getByRole('heading', { name: 'searched', level: 1 }).waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('under a base path, sign-in rejects a wrong token and shares the right one across tabs', async (t) => {
    const { page, pageErrors } = await openPage(t, browser, `${locked.url.replace(/\/scheduler$/, '')}/scheduler`);
    await page.getByText('This node requires a token').waitFor();
    await assertAccessible(page, 'sign in');
    await page.getByLabel('API token').fill('wrong');
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByText('The token was rejected').waitFor();
    assert.equal(await page.getByRole('button', { name: 'Sign out' }).count(), 0);
    await page.getByLabel('API token').fill(TOKEN);
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByText('No tasks yet').waitFor();
    await page.getByText('live', { exact: true }).waitFor();
    await page.getByRole('link', { name: 'Debugger' }).click();
    await page.getByRole('link', { name: 'Tasks', exact: true }).click();
    await page.getByText('No tasks yet').waitFor();
    const tab = await page.context().newPage();
    await tab.goto(`${locked.url}/#/tasks`);
    await tab.getByText('No tasks yet').waitFor();
    assert.deepEqual(await page.context().cookies(), []);
    assert.doesNotMatch(await tab.evaluate<string>('JSON.stringify(localStorage)'), new RegExp(TOKEN));
    await page.getByRole('button', { name: 'Sign out' }).click();
    await tab.getByText('You are signed out').waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the dashboard hides the actions that the user’s role does not allow', async (t) => {
    const post = (path: string, body: object) =>
      sendJson('POST', `${locked.url}/v1/${path}`, body, { authorization: `Bearer ${TOKEN}` });
    const { id } = await post('tasks', { ...YEARLY_TASK, name: 'view only' });
    const offered = async (role: string, address: string, shown: string): Promise<readonly string[]> => {
      const { token } = await post('tokens', { name: `${role}-${address.length}`, role });
      const { page } = await openPage(t, browser, `${locked.url}/${address}`);
      await page.getByLabel('API token').fill(token);
      await page.getByRole('button', { name: 'Sign in' }).click();
      await page.getByText(shown).first().waitFor();
      if (role !== 'viewer')
        await page
          .getByRole('button', { name: /^Pause|^Add a node/ })
          .first()
          .waitFor();
      if (role === 'editor') await page.getByRole('button', { name: 'More actions' }).click();
      const acts = /^(?:Run now|Cancel|Drain|Remove|Add a node|Pause all|Actions)|^Select /;
      const buttons = await page.getByRole('button', { name: acts }).allTextContents();
      const others = await page.getByRole('link', { name: /^(?:New task|Edit|Duplicate)$/ }).allTextContents();
      return [...buttons, ...others];
    };
    const task = ['Run now', 'Cancel the task', 'Edit', 'Duplicate'];
    assert.deepEqual(await offered('editor', `#/tasks/${id}`, 'view only'), task);
    assert.ok((await offered('operator', '#/cluster', 'Members')).length > 3);
    for (const [address, shown] of [
      [`#/tasks/${id}`, 'view only'],
      ['#/tasks', 'view only'],
      ['#/cluster', 'Members'],
      ['#/new', 'Your token is not allowed to change tasks'],
    ] as const)
      assert.deepEqual(await offered('viewer', address, shown), []);
  });
});
