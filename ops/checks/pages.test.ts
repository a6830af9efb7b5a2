import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { MISFIRE_AFTER_MS } from '../../src/tasks/limits.ts';
import { assertAccessible } from '../../test/ui/accessible.ts';
import { openBrowser, openPage } from '../../test/ui/browser.ts';
import { createTask, YEARLY } from '../../test/whole/client.ts';
import { type NatsCluster, openNatsCluster } from '../../test/whole/nats-cluster.ts';
import { type Serving, serve, until } from '../../test/whole/serving.ts';
import { openSink, type Sink } from '../../test/whole/sink.ts';
import { removeOwn } from '../scripts/remove-own.mjs';

/** All pages in each size and both themes, with the keyboard, on a cluster, and when their node dies. */
const EVERY_SECOND = '* * * * * *';

describe('the pages, at length', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-pages-'));
  let browser: Browser;
  let sink: Sink;
  let node: Serving;
  let taskId = '';

  before(async () => {
    // One after the other. If one of them cannot start, after() still has to know the others to end them.
    browser = await openBrowser();
    sink = await openSink(({ path }) => ({ status: path === '/bad' ? 500 : 200, delayMs: 0 }));
    node = await serve(join(folder, 'd'));
    const doomed = { schedule: EVERY_SECOND, callback: { url: `${sink.url}/bad` }, retry: { attempts: 1 } };
    ({ taskId } = await createTask(node.url, {
      ...doomed,
      name: 'a name that is as long as names get '.repeat(5).replaceAll(' ', ''),
    }));
    await createTask(node.url, { ...YEARLY, name: 'paused', tags: ['one', 'two', 'three'] });
    await until(
      () => sink.taskIds.has(taskId),
      () => 'nothing fires',
    );
  });
  after(async () => {
    await browser?.close();
    await node?.kill('SIGTERM');
    await sink?.close();
    removeOwn(folder);
  });

  test('every page and dialog fits each size, and can be read by all in both themes', async (t) => {
    // The name of this time zone is as long as they get.
    const { page, pageErrors } = await openPage(t, browser, node.url, { timezoneId: 'Asia/Kolkata' });
    for (const [name, { path, heading, open }] of Object.entries(placesOf(taskId)))
      await t.test(name, async () => {
        const address = `${node.url}${path}`;
        // To go where it is already would leave open what was opened there.
        await (page.url() === address ? page.reload() : page.goto(address));
        await page.getByRole('heading', { name: heading }).first().waitFor();
        await page.locator('.skeleton').first().waitFor({ state: 'detached' });
        await open?.(page);
        await assertLooksWell(page, name);
        await page.keyboard.press('Escape');
        assert.deepEqual(pageErrors, []);
      });
    await t.test('while something loads', async () => {
      await page.route('**/v1/**', () => {});
      for (const path of ['/', `/#/tasks/${taskId}`, '/#/cluster']) {
        await page.goto('about:blank');
        await page.goto(`${node.url}${path}`);
        await page.locator('.skeleton').first().waitFor();
        await assertAccessible(page, `${path} while it loads`);
      }
    });
  });

  test('a task is made by the keyboard alone', async (t) => {
    const { page } = await openPage(t, browser, `${node.url}/`);
    await page.getByRole('link', { name: 'New task' }).waitFor();
    await tabTo(page, 'New task');
    await page.keyboard.press('Enter');
    await page.getByLabel('Schedule').waitFor();
    for (const [label, text] of [
      ['Schedule', '0 0 1 1 *'],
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

  test('the next run is skipped, and times in the past are counted and run, from the page of a task', async (t) => {
    const callback = { url: `${sink.url}/past` };
    const { taskId: hourly } = await createTask(node.url, { schedule: '@hourly', callback });
    const address = `${node.url}/#/tasks/${hourly}`;
    const { page, pageErrors } = await openPage(t, browser, address, { timezoneId: 'UTC' });
    await page.getByRole('button', { name: 'Skip the next run' }).click();
    await page.getByText('Skipped by hand').waitFor();
    const chooseDay = async (): Promise<void> => {
      await page.getByRole('button', { name: 'More runs' }).click();
      await page.getByText('Choose when the range begins and ends.').waitFor();
      await page.getByLabel('Run past times from').fill('2026-01-01T00:30');
      await page.getByLabel('Run past times until').fill('2026-01-02T00:30');
    };
    await chooseDay();
    await page.getByText('24 runs.').waitFor();
    await page.getByRole('button', { name: 'Run them' }).click();
    await page.getByText('Call the target 24 times?').waitFor();
    await assertAccessible(page, 'runs by hand');
    assert.equal(sink.received.filter(({ path }) => path === '/past').length, 0);
    await page.getByRole('button', { name: 'Start 24 runs' }).click();
    await page.getByText('Run 24', { exact: true }).waitFor();
    await chooseDay();
    await page.getByText('24 have run already').waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('what was typed outlives a look at another page, and meets what somebody else has saved meanwhile', async (t) => {
    const { taskId: id } = await createTask(node.url, { ...YEARLY, name: 'shared', tags: ['old'] });
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/tasks/${id}/edit`);
    await page.getByLabel('Name').fill('mine');
    await page.getByLabel('Schedule').fill('@weekly');
    await page.getByRole('link', { name: 'Cluster' }).click();
    await page.getByRole('heading', { name: 'Members' }).waitFor();
    await page.goBack();
    await page.getByText('This is what you had typed').waitFor();
    assert.equal(await page.getByLabel('Name').inputValue(), 'mine');
    await fetch(`${node.url}/v1/tasks/${id}`, {
      method: 'PATCH',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ schedule: '@daily', tags: ['new'] }),
    });
    const save = page.getByRole('button', { name: 'Save the changes' });
    await save.click();
    await page.getByText('Somebody else has changed this task').waitFor();
    await assertAccessible(page, 'two editors');
    await page.getByRole('button', { name: 'Take the other one' }).click();
    await save.click();
    await page.getByRole('heading', { name: 'mine' }).waitFor();
    const { name, schedule, tags } = (await (await fetch(`${node.url}/v1/tasks/${id}`)).json()) as Record<
      string,
      unknown
    >;
    assert.deepEqual([name, schedule, tags], ['mine', '@daily', ['new']]);
    assert.deepEqual(pageErrors, []);
  });

  test('a run has a page with the body that it alone was sent, and can be tried again there', async (t) => {
    const callback = { url: `${sink.url}/bad`, body: 'usual' };
    const { taskId: id } = await createTask(node.url, { ...YEARLY, callback, retry: { attempts: 1 } });
    const headers = { 'content-type': 'application/json' };
    await fetch(`${node.url}/v1/tasks/${id}/run`, { method: 'POST', headers, body: '{"body": {"only": "once"}}' });
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/tasks/${id}`);
    await page.getByRole('link', { name: 'Run 1', exact: true }).click();
    await page.getByRole('heading', { name: `Run 1 of ${id}` }).waitFor();
    await page.getByText('"only": "once"').waitFor();
    await page.getByText(/^Started by hand at .+ later\.$/).waitFor();
    await page.getByRole('button', { name: 'Retry' }).click();
    await page.getByText('Attempt 2').waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the theme that is chosen stays', async (t) => {
    const { page } = await openPage(t, browser, `${node.url}/`, { colorScheme: 'light' });
    const theme = () => page.evaluate<string>('getComputedStyle(document.documentElement).colorScheme');
    for (let presses = 0; presses < 2; presses += 1) await page.getByRole('button', { name: /^Theme/ }).click();
    assert.equal(await theme(), 'dark');
    await page.goto(`${node.url}/debug`);
    assert.equal(await theme(), 'dark');
  });

  test('a paused task is silent, while others go on', async (t) => {
    const make = async (name: string) =>
      (await createTask(node.url, { name, schedule: EVERY_SECOND, callback: { url: `${sink.url}/${name}` } })).taskId;
    const count = (name: string): number => sink.received.filter(({ path }) => path === `/${name}`).length;
    const id = await make('silent');
    await make('beat');
    await until(
      () => count('silent') > 0,
      () => 'it does not fire',
    );
    const { page } = await openPage(t, browser, `${node.url}/#/tasks/${id}`);
    await page.getByRole('button', { name: 'Pause' }).click();
    await page.getByText('Paused. No callbacks are sent until you resume it.').waitFor();
    const [atPause, beats] = [count('silent'), count('beat')];
    await until(
      () => count('beat') > beats + 2,
      () => 'nothing else fires',
    );
    assert.equal(count('silent'), atPause);
  });

  test('a node that goes away is said, what was shown stays, and the page goes on when it is back', async (t) => {
    const first = await serve(join(folder, 'away'));
    t.after(() => first.kill('SIGKILL'));
    await createTask(first.url, { ...YEARLY, name: 'before' });
    const { page } = await openPage(t, browser, `${first.url}/#/tasks`);
    await page.getByRole('link', { name: 'before' }).waitFor();
    await createTask(first.url, {
      name: 'frequent',
      schedule: EVERY_SECOND,
      callback: { url: `${sink.url}/frequent` },
    });
    await page.getByRole('link', { name: 'frequent' }).waitFor();
    await first.kill('SIGKILL');
    const killedAtMs = Date.now();
    await page.getByText('The node does not answer').waitFor({ timeout: 30_000 });
    await page.getByRole('link', { name: 'before' }).waitFor();
    await until(
      () => Date.now() - killedAtMs > MISFIRE_AFTER_MS + 2_000,
      () => 'time does not pass',
    );
    const again = await serve(join(folder, 'away'), { flags: ['--http-port', new URL(first.url).port] });
    t.after(() => again.kill('SIGTERM'));
    await createTask(again.url, { ...YEARLY, name: 'after' });
    await page.getByRole('link', { name: 'after' }).waitFor({ timeout: 30_000 });
    assert.equal(await page.getByText('The node does not answer').count(), 0);
    await page.goto(`${again.url}/#/missed`);
    const missed = page.getByRole('list', { name: 'Missed due times' });
    await missed.getByRole('link', { name: 'frequent' }).first().waitFor();
    await missed
      .getByText(/: (no node could send it|its node was off)/)
      .first()
      .waitFor();
    await assertAccessible(page, 'what was missed');
  });

  describe('on a cluster', () => {
    let cluster: NatsCluster;
    before(async () => {
      cluster = await openNatsCluster(['n1', 'n2', 'n3']);
    });
    after(() => cluster?.close());

    test('a task made at a follower fires, and is seen to fire at another node, through the loss of the leader', async (t) => {
      const leader = await cluster.leader();
      const [at = '', beside = ''] = ['n1', 'n2', 'n3'].filter((nodeId) => nodeId !== leader);
      const { page } = await openPage(t, browser, `${cluster.node(at).url}/#/new`);
      await page.getByLabel('Schedule').fill(EVERY_SECOND);
      await page.getByLabel('URL').fill(`${sink.url}/cluster`);
      await page.getByLabel('Name').fill('of a cluster');
      await page.getByRole('button', { name: 'Create the task' }).click();
      await page.getByRole('heading', { name: 'of a cluster' }).waitFor();
      const { page: other } = await openPage(t, browser, `${cluster.node(beside).url}/#/tasks`);
      await other.getByRole('link', { name: 'of a cluster' }).click();
      await other.getByText('succeeded with 200').first().waitFor();
      await cluster.kill(leader, 'SIGKILL');
      const count = (): number => sink.received.filter(({ path }) => path === '/cluster').length;
      const before = count();
      await until(
        () => count() > before + 3,
        () => 'nothing fires without the leader',
      );
      // The page shows what the new leader sent, without a reload.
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
        () => 'the page does not go on',
      );
    });
  });
});

interface Place {
  readonly path: string;
  readonly heading: string | RegExp;
  /** Opens a dialog on the page, or a part of it. */
  readonly open?: (page: Page) => Promise<void>;
}

function placesOf(taskId: string): Readonly<Record<string, Place>> {
  const task = `/#/tasks/${taskId}`;
  const press = async (page: Page, name: string | RegExp): Promise<void> => {
    await page.getByRole('button', { name }).first().click();
  };
  /** Presses a button that opens a dialog. */
  const asking = (name: string | RegExp) => async (page: Page) => {
    await press(page, name);
    await page.getByRole('dialog').waitFor();
  };
  const longName = /^a+name/;
  return {
    now: {
      path: '/',
      heading: /failing$/,
      open: (page) => page.getByText('Show as a table').click(),
    },
    shortcuts: { path: '/', heading: 'Now', open: asking('Keyboard shortcuts') },
    search: { path: '/', heading: 'Now', open: asking('Search') },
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
        await asking('Cancel')(page);
      },
    },
    failing: { path: '/#/tasks?state=failing', heading: 'Tasks' },
    'no task': { path: '/#/tasks?name=none', heading: 'No matching tasks' },
    new: { path: '/#/new', heading: 'New task' },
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
    'runs by hand': { path: task, heading: longName, open: asking('More runs') },
    'cancel a task': { path: task, heading: longName, open: asking('Cancel the task') },
    edit: {
      path: `${task}/edit`,
      heading: /^Change/,
      open: (page) => page.getByText('More about the schedule').click(),
    },
    'no such task': { path: '/#/tasks/1', heading: 'There is no such task' },
    failures: { path: '/#/failed', heading: 'Failures' },
    'retry failures': { path: '/#/failed', heading: 'Failures', open: asking('Retry all') },
    'no failure': { path: '/#/failed?name=none', heading: 'No matching failures' },
    missed: { path: '/#/missed', heading: 'Nothing was missed' },
    cluster: { path: '/#/cluster', heading: 'Members' },
    'add a node': { path: '/#/cluster', heading: 'Members', open: asking('Add a node') },
    'pause all scheduling': { path: '/#/cluster', heading: 'Members', open: asking('Pause all scheduling') },
    nowhere: { path: '/#/nowhere', heading: 'Page not found' },
    debugger: { path: '/debug', heading: 'No trace is open' },
    'a trace': {
      path: '/debug',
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

/** What is wrong with names and roles is so in each size and theme. Colours are looked at in both, and in the smallest size. */
async function assertLooksWell(page: Page, where: string): Promise<void> {
  for (const size of SIZES) {
    await page.setViewportSize(size);
    const tooWide = await page.evaluate<readonly string[]>(
      `[document.documentElement, ...document.querySelectorAll('main, .table-scroll, dialog[open]')]
        .filter((one) => one.scrollWidth > one.clientWidth)
        .map((one) => one.tagName + ' ' + one.className + ': ' + one.scrollWidth + ' px')`,
    );
    assert.deepEqual(tooWide, [], `${where}, ${size.width} px wide`);
  }
  await page.emulateMedia({ colorScheme: 'dark' });
  await assertAccessible(page, `${where}, dark`, ['color-contrast']);
  await page.setViewportSize(SIZES[0]);
  await page.emulateMedia({ colorScheme: 'light' });
  await assertAccessible(page, where);
}

/** Presses Tab until the element with this name has the focus. */
async function tabTo(page: Page, name: string): Promise<void> {
  const TABS_MAX = 60;
  for (let tabs = 0; tabs < TABS_MAX; tabs += 1) {
    await page.keyboard.press('Tab');
    const called = await page.evaluate<string>(
      'document.activeElement.labels?.[0]?.textContent ?? document.activeElement.textContent',
    );
    if (called.trim() === name) return;
  }
  assert.fail(`the keyboard does not reach "${name}"`);
}
