import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { MISFIRE_AFTER_MS } from '../../src/tasks/limits.ts';
import { createTask, sendJson, YEARLY_TASK } from '../harness/client.ts';
import { type NatsCluster, openNatsCluster } from '../harness/nats-cluster.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';
import { resize } from '../ui/layout/views.ts';

/**
 * Tests every dashboard page in each viewport size and both themes, by keyboard, on a cluster, and when its node dies.
 */
const EVERY_SECOND = '* * * * * *';

describe('the dashboard, full checks', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-pages-'));
  let browser: Browser;
  let sink: Sink;
  let node: NodeProcess;
  let taskId = '';

  before(async () => {
    // Start sequentially, so that if one fails to start, after() can still stop the others.
    browser = await openBrowser();
    sink = await openSink(({ path }) => ({ status: path === '/bad' ? 500 : 200, delayMs: 0 }));
    node = await startNodeProcess(join(folder, 'd'));
    const failing = { schedule: EVERY_SECOND, callback: { url: `${sink.url}/bad` }, retry: { attempts: 1 } };
    ({ taskId } = await createTask(node.url, {
      ...failing,
      name: 'a name that is as long as names get '.repeat(5).replaceAll(' ', ''),
    }));
    const configure = (method: string, path: string, body: unknown) =>
      fetch(`${node.url}/v1/${path}`, {
        method,
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify(body),
      });
    await configure('POST', 'cluster/set-limit', { name: 'database', concurrency: 2 });
    await configure('PUT', 'calendars/holidays', [`${new Date().getUTCFullYear() + 1}-05-01`]);
    await createTask(node.url, { ...YEARLY_TASK, name: 'paused', tags: ['one', 'two', 'three'] });
    await until(
      () => sink.taskIds.has(taskId),
      () => 'the task does not fire',
    );
  });
  after(async () => {
    await browser?.close();
    await node?.kill('SIGTERM');
    await sink?.close();
    removeOwn(folder);
  });

  test('every dashboard page and dialog fits each viewport and is accessible in both themes', async (t) => {
    // This time zone's name is as long as any.
    const { page, pageErrors } = await openPage(t, browser, node.url, { timezoneId: 'Asia/Kolkata' });
    for (const [name, { path, heading, open }] of Object.entries(listViews(taskId, sink.url)))
      await t.test(name, async () => {
        const address = `${node.url}${path}`;
        // Navigating to the current URL would leave the previous dialog open, so reload instead.
        await (page.url() === address ? page.reload() : page.goto(address));
        await page.getByRole('heading', { name: heading }).first().waitFor();
        await page.locator('.skeleton').first().waitFor({ state: 'detached' });
        await open?.(page);
        await assertLayoutAndAccessibility(page, name);
        await page.keyboard.press('Escape');
        assert.deepEqual(pageErrors, []);
      });
    await t.test('the loading skeletons are accessible', async () => {
      await page.route('**/v1/**', () => {});
      for (const path of ['/', `/#/tasks/${taskId}`, '/#/cluster']) {
        await page.goto('about:blank');
        await page.goto(`${node.url}${path}`);
        await page.locator('.skeleton').first().waitFor();
        await assertAccessible(page, `${path} while it loads`);
      }
    });
  });

  test('a task can be created with the keyboard alone', async (t) => {
    const { page } = await openPage(t, browser, `${node.url}/`);
    await page.getByRole('link', { name: 'New task' }).waitFor();
    await tabTo(page, 'New task');
    await page.keyboard.press('Enter');
    await page.getByLabel('Schedule').waitFor();
    for (const [label, text] of [
      ['Schedule', DISTANT_CRON],
      ['URL', 'http://127.0.0.1:9/'],
      ['Name', 'by keyboard'],
    ] as const) {
      await tabTo(page, label);
      await page.keyboard.type(text);
    }
    await tabTo(page, 'Create the task');
    await page.keyboard.press('Enter');
    await page.getByRole('heading', { name: 'by keyboard' }).waitFor();
  });

  test('the task page skips the next run, and counts and backfills past due times', async (t) => {
    const callback = { url: `${sink.url}/past` };
    const { taskId: hourly } = await createTask(node.url, { schedule: '@hourly', callback });
    const address = `${node.url}/#/tasks/${hourly}`;
    const { page, pageErrors } = await openPage(t, browser, address, { timezoneId: 'UTC' });
    await page.getByRole('button', { name: 'More actions' }).click();
    await page.getByRole('button', { name: 'Skip the next run' }).click();
    await page.getByText('Skipped manually').waitFor();
    const chooseDay = async (): Promise<void> => {
      await page.getByRole('button', { name: 'More actions' }).click();
      await page.getByRole('button', { name: 'Custom run or backfill' }).click();
      await page.getByText('Choose the start and end of the range.').waitFor();
      await page.getByLabel('Backfill from').fill('2026-01-01T00:30');
      await page.getByLabel('Backfill until').fill('2026-01-02T00:30');
    };
    await chooseDay();
    await page.getByText('24 runs.').waitFor();
    await page.getByRole('button', { name: /^Backfill/ }).click();
    await page.getByText('Call the target 24 times?').waitFor();
    await assertAccessible(page, 'manual runs');
    assert.equal(sink.received.filter(({ path }) => path === '/past').length, 0);
    await page.getByRole('button', { name: 'Start 24 runs' }).click();
    await page.getByText('Run 24', { exact: true }).waitFor();
    await chooseDay();
    await page.getByText('24 have run already').waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the task form keeps unsaved input across navigation and merges it with a concurrent edit', async (t) => {
    const { taskId: id } = await createTask(node.url, { ...YEARLY_TASK, name: 'shared', tags: ['old'] });
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/tasks/${id}/edit`);
    await page.getByLabel('Name', { exact: true }).fill('mine');
    await page.getByLabel('Schedule').fill('@weekly');
    await page.getByRole('link', { name: 'Cluster' }).click();
    await page.getByRole('heading', { name: 'Members' }).waitFor();
    await page.goBack();
    await page.getByText('Your draft was restored').waitFor();
    assert.equal(await page.getByLabel('Name', { exact: true }).inputValue(), 'mine');
    await sendJson('PATCH', `${node.url}/v1/tasks/${id}`, { schedule: '@daily', tags: ['new'] });
    const save = page.getByRole('button', { name: 'Save the changes' });
    await save.click();
    await page.getByText('Another user has changed this task').waitFor();
    await assertAccessible(page, 'two editors');
    await page.getByRole('button', { name: 'Use their value' }).click();
    await save.click();
    await page.getByRole('heading', { name: 'mine' }).waitFor();
    const { name, schedule, tags } = (await (await fetch(`${node.url}/v1/tasks/${id}`)).json()) as Record<
      string,
      unknown
    >;
    assert.deepEqual([name, schedule, tags], ['mine', '@daily', ['new']]);
    assert.deepEqual(pageErrors, []);
  });

  test('the run page shows the run’s own body and can retry the run', async (t) => {
    const callback = { url: `${sink.url}/bad`, body: 'usual' };
    const { taskId: id } = await createTask(node.url, { ...YEARLY_TASK, callback, retry: { attempts: 1 } });
    await sendJson('POST', `${node.url}/v1/tasks/${id}/run`, { body: { only: 'once' } });
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/tasks/${id}`);
    await page.getByRole('link', { name: 'Run 1', exact: true }).click();
    await page.getByRole('heading', { name: `Run 1 of ${callback.url}` }).waitFor();
    await page.getByText('"only": "once"').waitFor();
    await page.getByText(/^Started manually at .+ later\.$/).waitFor();
    await page.getByRole('button', { name: 'Retry' }).click();
    await page.getByRole('list', { name: 'Waterfall' }).getByText('Attempt 2').waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the chosen theme persists across pages', async (t) => {
    const { page } = await openPage(t, browser, `${node.url}/`, { colorScheme: 'light' });
    const theme = () => page.evaluate<string>('getComputedStyle(document.documentElement).colorScheme');
    for (let presses = 0; presses < 2; presses += 1) await page.getByRole('button', { name: /^Theme/ }).click();
    assert.equal(await theme(), 'dark');
    await page.goto(`${node.url}/debug`);
    assert.equal(await theme(), 'dark');
  });

  test('a task paused in the dashboard stops firing while other tasks continue', async (t) => {
    const create = async (name: string) =>
      (await createTask(node.url, { name, schedule: EVERY_SECOND, callback: { url: `${sink.url}/${name}` } })).taskId;
    const count = (name: string): number => sink.received.filter(({ path }) => path === `/${name}`).length;
    const id = await create('silent');
    await create('beat');
    await until(
      () => count('silent') > 0,
      () => 'the task does not fire',
    );
    const { page } = await openPage(t, browser, `${node.url}/#/tasks/${id}`);
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByText('Paused. No runs start until you resume it.').waitFor();
    const atPause = count('silent');
    const beats = count('beat');
    await until(
      () => count('beat') > beats + 2,
      () => 'the other task does not fire',
    );
    assert.equal(count('silent'), atPause);
  });

  test('the dashboard reports an unreachable node, keeps its data, and resumes when the node restarts', async (t) => {
    const first = await startNodeProcess(join(folder, 'away'));
    t.after(() => first.kill('SIGKILL'));
    await createTask(first.url, { ...YEARLY_TASK, name: 'before' });
    const { page } = await openPage(t, browser, `${first.url}/#/tasks`);
    await page.getByRole('link', { name: 'before' }).waitFor();
    await createTask(first.url, {
      key: 'frequent',
      name: 'frequent',
      schedule: EVERY_SECOND,
      callback: { url: `${sink.url}/frequent` },
    });
    await page.getByRole('link', { name: 'frequent' }).waitFor();
    await first.kill('SIGKILL');
    const killedAtMs = Date.now();
    await page.getByText('The node is unreachable').waitFor({ timeout: 30_000 });
    await page.getByRole('link', { name: 'before' }).waitFor();
    // The latest misfire is still sent. The margin leaves some missed runs, however quickly the node restarts.
    await until(
      () => Date.now() - killedAtMs > MISFIRE_AFTER_MS + 4_000,
      () => 'the misfire threshold has not passed',
    );
    const restarted = await startNodeProcess(join(folder, 'away'), { flags: ['--http-port', new URL(first.url).port] });
    t.after(() => restarted.kill('SIGTERM'));
    await createTask(restarted.url, { ...YEARLY_TASK, name: 'after' });
    await page.getByRole('link', { name: 'after' }).waitFor({ timeout: 30_000 });
    assert.equal(await page.getByText('The node is unreachable').count(), 0);
    await page.goto(`${restarted.url}/#/missed`);
    const missed = page.getByRole('table', { name: 'Missed runs' });
    await missed.getByRole('link', { name: 'frequent' }).first().waitFor();
    await missed
      .getByText(/^(no node could send it|its node was down)/)
      .first()
      .waitFor();
    await assertAccessible(page, 'missed due times');
    const change = (action: string) => fetch(`${restarted.url}/v1/tasks/key:frequent/${action}`, { method: 'POST' });
    // The list offers no backfill for a paused task, so the pause must come after the click.
    await page.route('**/backfill', (route) => change('pause').then(() => route.continue()), { times: 1 });
    await page.getByRole('button', { name: 'Backfill all' }).click();
    await page.getByText('the task is paused, so the backfill would be refused').waitFor();
    await page.getByRole('button', { name: 'Cancel' }).click();
    assert.ok((await change('resume')).ok);
    await page.reload();
    await page.getByRole('button', { name: 'Backfill all' }).click();
    await page.getByRole('button', { name: /^Backfill \d+ runs?$/ }).click();
    await page.getByText(/^[1-9]\d* runs? queued\.$/).waitFor();
    await page.getByRole('button', { name: 'Close' }).click();
    await page.getByText('No missed runs', { exact: true }).waitFor();
  });

  describe('the dashboard on a cluster', () => {
    let cluster: NatsCluster;
    before(async () => {
      cluster = await openNatsCluster(['n1', 'n2', 'n3']);
    });
    after(() => cluster?.close());

    test('a task created through a follower keeps firing across a failover, and another node’s page shows its runs', async (t) => {
      const leader = await cluster.leader();
      const [at = '', otherFollower = ''] = ['n1', 'n2', 'n3'].filter((nodeId) => nodeId !== leader);
      const { page } = await openPage(t, browser, `${cluster.node(at).url}/#/new`);
      await page.getByLabel('Schedule').fill(EVERY_SECOND);
      await page.getByLabel('URL').fill(`${sink.url}/cluster`);
      await page.getByLabel('Name', { exact: true }).fill('of a cluster');
      await page.getByRole('button', { name: 'Create the task' }).click();
      await page.getByRole('heading', { name: 'of a cluster' }).waitFor();
      const { page: other } = await openPage(t, browser, `${cluster.node(otherFollower).url}/#/tasks`);
      await other.getByRole('link', { name: 'of a cluster' }).click();
      await other.getByRole('cell', { name: 'HTTP 200' }).first().waitFor();
      await cluster.kill(leader, 'SIGKILL');
      const count = (): number => sink.received.filter(({ path }) => path === '/cluster').length;
      const before = count();
      await until(
        () => count() > before + 3,
        () => 'the task does not fire after the failover',
      );
      // The page shows the new leader's runs without a reload.
      const newest = async (): Promise<number> =>
        Number(
          /Run (\d+)/.exec(
            (await other
              .getByText(/^Run \d+$/)
              .first()
              .textContent()) ?? '',
          )?.[1],
        );
      await until(
        async () => (await newest()) > before + 2,
        () => 'the page shows no new runs',
      );
    });
  });
});

interface View {
  readonly path: string;
  readonly heading: string | RegExp;
  /** Opens a dialog or a section of the page. */
  readonly open?: (page: Page) => Promise<void>;
}

function listViews(taskId: string, target: string): Readonly<Record<string, View>> {
  const task = `/#/tasks/${taskId}`;
  const press = async (page: Page, name: string | RegExp): Promise<void> => {
    await page.getByRole('button', { name }).first().click();
  };
  /** Presses a button that opens a dialog. */
  const openDialog = (name: string | RegExp) => async (page: Page) => {
    await press(page, name);
    await page.getByRole('dialog').waitFor();
  };
  const openFromMenu = (name: string) => async (page: Page) => {
    await press(page, 'More actions');
    await openDialog(name)(page);
  };
  const longName = /^a+name/;
  return {
    now: {
      path: '/',
      heading: 'Incidents',
      open: (page) => press(page, 'Table: Activity'),
    },
    shortcuts: { path: '/', heading: 'Overview', open: openDialog('Keyboard shortcuts') },
    search: { path: '/', heading: 'Overview', open: openDialog('Search') },
    tasks: {
      path: '/#/tasks',
      heading: 'Tasks',
      open: (page) => page.getByLabel('Select this page').click(),
    },
    'the menu of a row': { path: '/#/tasks', heading: 'Tasks', open: (page) => press(page, /^Actions/) },
    'cancel selected tasks': {
      path: '/#/tasks',
      heading: 'Tasks',
      async open(page) {
        await page.getByLabel('Select this page').click();
        await openDialog('Cancel')(page);
      },
    },
    failing: { path: '/#/tasks?state=failing', heading: 'Tasks' },
    'no task': { path: '/#/tasks?name=none', heading: 'No matching tasks' },
    new: { path: '/#/new', heading: 'New task' },
    runs: { path: '/#/runs?from=2026-01-01T00:00:00Z', heading: 'Runs' },
    'no run': { path: '/#/runs?tag=none', heading: 'No matching runs' },
    task: { path: task, heading: longName },
    run: {
      path: task,
      heading: longName,
      async open(page) {
        await page
          .getByRole('link', { name: /^Run \d+$/ })
          .first()
          .click();
        await page.getByRole('heading', { name: /^Run \d+ of/ }).waitFor();
      },
    },
    'manual runs': { path: task, heading: longName, open: openFromMenu('Custom run or backfill') },
    'cancel a task': { path: task, heading: longName, open: openFromMenu('Cancel the task') },
    edit: {
      path: `${task}/edit`,
      heading: /^Edit/,
      open: (page) => page.getByText('Advanced: schedule').click(),
    },
    'no such task': { path: '/#/tasks/1', heading: 'Task not found' },
    failures: { path: '/#/failed', heading: 'Failures' },
    'retry failures': { path: '/#/failed', heading: 'Failures', open: openDialog('Retry all') },
    'no failure': { path: '/#/failed?name=none', heading: 'No matching failures' },
    missed: { path: '/#/missed', heading: 'No missed runs' },
    cluster: { path: '/#/cluster', heading: 'Members' },
    'add a node': { path: '/#/cluster', heading: 'Members', open: openDialog('Add a node') },
    'pause all scheduling': { path: '/#/cluster', heading: 'Members', open: openDialog('Pause all scheduling') },
    targets: { path: '/#/targets', heading: 'All targets' },
    target: { path: `/#/targets/${encodeURIComponent(target)}`, heading: 'Latency by path' },
    workers: { path: '/#/workers', heading: 'No apps' },
    jobs: { path: '/#/jobs', heading: 'No jobs' },
    limits: { path: '/#/limits', heading: 'Limits' },
    limit: { path: '/#/limits/database', heading: 'Slot holders' },
    calendars: { path: '/#/calendars', heading: 'Calendars' },
    calendar: { path: '/#/calendars/holidays', heading: /^Excluded days/ },
    nowhere: { path: '/#/nowhere', heading: 'Page not found' },
    inspector: { path: '/debug', heading: 'Context' },
    debugger: { path: '/debug#trace', heading: 'No trace is open' },
    'a trace': {
      path: '/debug#trace',
      heading: 'Debugger',
      async open(page) {
        await press(page, 'Watch the cluster');
        await page.getByRole('listbox').getByRole('option').first().waitFor();
      },
    },
  };
}

const SIZES = [
  { width: 1_440, height: 900 },
  { width: 768, height: 1_024 },
  { width: 390, height: 844 },
] as const;

/**
 * Checks for overflow in every size. Accessible names and roles do not depend on size or theme, so they are checked
 * once; color contrast is checked in both themes and in the smallest size.
 */
async function assertLayoutAndAccessibility(page: Page, where: string): Promise<void> {
  for (const size of SIZES) {
    await resize(page, size.width, size.height);
    const tooWide = await page.evaluate<readonly string[]>(
      `[document.documentElement, ...document.querySelectorAll('main, .table-scroll, dialog[open]')]
        .filter((one) => one.scrollWidth > one.clientWidth)
        .map((one) => one.tagName + ' ' + one.className + ': ' + one.scrollWidth + ' px')`,
    );
    assert.deepEqual(tooWide, [], `${where}, ${size.width} px wide`);
  }
  await page.emulateMedia({ colorScheme: 'dark' });
  await assertAccessible(page, `${where}, dark`, ['color-contrast']);
  await resize(page, SIZES[0].width, SIZES[0].height);
  await page.emulateMedia({ colorScheme: 'light' });
  await assertAccessible(page, where);
}

/** Presses Tab until the element with this name has the focus. */
async function tabTo(page: Page, name: string): Promise<void> {
  const TABS_MAX = 60;
  for (let tabs = 0; tabs < TABS_MAX; tabs += 1) {
    await page.keyboard.press('Tab');
    const focusedName = await page.evaluate<string>(
      'document.activeElement.labels?.[0]?.textContent ?? document.activeElement.textContent',
    );
    if (focusedName.trim() === name) return;
  }
  assert.fail(`the keyboard does not reach "${name}"`);
}
