import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { startRestartableNode } from '../embedded/restartable-node.ts';
import { until } from '../harness/wait.ts';
import { openBrowser, openPage } from './browser.ts';

/** A reload or a shared link shows the same view of the debugger and the sandbox. */

const START = '2027-01-01T00:00:00Z';
const DAILY = { schedule: '0 2 * * *', timezone: 'UTC' };

const selectedEvent = (page: Page) => page.getByRole('option', { selected: true });
const sentences = (page: Page) => page.getByRole('list', { name: 'What happens' }).getByRole('listitem');
const show = (page: Page, name: string | RegExp): Promise<void> =>
  page.getByRole('navigation', { name: 'Actors' }).getByRole('button', { name }).first().click();

describe('links to the debugger and the sandbox', () => {
  let browser: Browser;
  before(async () => {
    browser = await openBrowser();
  });
  after(() => browser?.close());

  const share = async (t: TestContext, page: Page): Promise<Page> => (await openPage(t, browser, page.url())).page;

  test('a live trace keeps its actor, machine and event, and names a task that is older than it', async (t) => {
    const node = await startRestartableNode(t, START);
    await node.put('digest', DAILY);
    const { page, pageErrors } = await openPage(t, browser, `${node.url()}/debug#trace`);
    await page.getByRole('button', { name: 'Watch the cluster' }).click();
    await page.getByRole('button', { name: 'n1 leader' }).waitFor();
    await (await share(t, page)).getByRole('button', { name: 'n1 leader' }).waitFor();

    await node.clock.advance('2h');
    await page
      .getByRole('option', { name: /attempt 1 of #1 digest: / })
      .first()
      .waitFor();
    await show(page, /^#1 digest /);
    await page.getByRole('option').first().click();
    await page.getByLabel('Actions and guards').check();
    const selected = await selectedEvent(page).textContent();
    const shared = await share(t, page);
    await shared.getByRole('heading', { name: '#1 digest' }).waitFor();
    assert.equal(await selectedEvent(shared).textContent(), selected);
    assert.ok(await shared.getByLabel('Actions and guards').isChecked());
    assert.equal(node.target.received.length, 1);

    await page.evaluate(`location.hash = '#from=${START}&to=2027-01-01T03:00:00Z'`);
    await page.getByRole('button', { name: 'Back', exact: true }).click();
    await page.getByRole('heading', { name: '#1 digest' }).waitFor();
    await page.evaluate(`location.hash = '#from=${START}&to=2027-01-01T03:00:00Z'`);
    await page.getByRole('button', { name: 'Open the replay' }).click();
    await page.getByText(/^At this time/).waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('a replay keeps its step, view, filter and event, and a live link to an old event opens it', async (t) => {
    const node = await startRestartableNode(t, START);
    const range = 'from=2027-01-01T00:59:55+01:00&to=2027-01-01T01:00:05+01:00';
    const { page, pageErrors } = await openPage(t, browser, `${node.url()}/debug#${range}`);
    await page.getByRole('button', { name: 'Next step' }).click();
    await sentences(page).nth(1).waitFor();
    await show(page, 'Messages');
    await page.getByLabel('Filter events').fill('→ leader');
    await page.getByRole('option').filter({ hasNotText: '→ leader' }).first().waitFor({ state: 'detached' });
    await page.getByRole('option').first().click();
    const selected = await selectedEvent(page).textContent();

    const shared = await share(t, page);
    assert.equal(await shared.getByLabel('Filter events').inputValue(), '→ leader');
    assert.equal(await selectedEvent(shared).textContent(), selected);
    await show(shared, 'Replay');
    await sentences(shared).nth(1).waitFor();
    assert.equal(await sentences(shared).count(), 2);

    await node.stopUntil('1h');
    const line = /line=[^&]+/.exec(page.url())?.[0];
    await shared.goto(`${node.url()}/debug#live&${line}`);
    await shared.waitForURL(/from=/);
    assert.equal(await selectedEvent(shared).textContent(), selected);
    assert.deepEqual(pageErrors, []);
  });

  test('a selection reaches the URL after the browser has refused a change of it', async (t) => {
    const node = await startRestartableNode(t, START);
    const { page } = await openPage(t, browser, `${node.url()}/debug#actors`);
    await page.evaluate('history.replaceState = () => { throw new Error("too many calls"); }; 0');
    await page.getByLabel('Search actors').fill('no such actor');
    await page.getByText('No match.').first().waitFor();
    await page.evaluate('delete history.replaceState');
    await page.waitForURL(/search=no%20such%20actor/);
  });

  test('a fragment without fields is written once', async (t) => {
    const node = await startRestartableNode(t, START);
    const { page } = await openPage(t, browser, 'about:blank');
    await page.clock.install();
    await page.goto(`${node.url()}/debug`);
    await page.getByLabel('Search actors').fill('n1');
    await page.getByLabel('Search actors').fill('');
    await page.evaluate('globalThis.writes = 0; history.replaceState = () => { writes += 1; }; 0');
    await page.clock.runFor(3_000);
    assert.equal(await page.evaluate('writes'), 0);
  });

  test('an outage explains a missed run, and the link to its end outlives it', async (t) => {
    const node = await startRestartableNode(t, START);
    node.target.respond = () => 503;
    const { id } = (await node.put('sync', { schedule: '* * * * *' })).task;
    await node.clock.advance('10m');
    const runs = await Array.fromAsync(node.client().executions(id));
    const missed = runs.find(({ state }) => state === 'skipped') ?? assert.fail('no run was missed');
    const { page, pageErrors } = await openPage(t, browser, `${node.url()}/debug#actor=run:${id}/${missed.run}`);
    await page.getByText(`Run ${missed.run} was missed: its target was down.`).waitFor();

    const status = page.locator('.actor-status strong');
    const assertDown = async (url: string): Promise<void> => {
      await page.goto(`${node.url()}/debug#actor=target:${url}`);
      await page.getByRole('heading', { name: url, exact: true }).waitFor();
      await status.getByText('down').waitFor();
    };
    for (const path of ['/sync?x=1', '/sync']) await assertDown(`${node.target.url}${path}`);
    node.target.respond = () => 204;
    const failures = node.target.received.length;
    await node.clock.advance('10m');
    await until(
      () => node.target.received.length > failures,
      () => 'the target has received nothing',
    );
    await status.getByText('up').waitFor();
    for (const event of await page.getByRole('option').all()) {
      await event.click();
      const shared = await share(t, page);
      const summary = (one: Page) => selectedEvent(one).locator('time').getAttribute('datetime');
      assert.equal(await summary(shared), await summary(page));
      assert.equal(await shared.locator('.actor-status strong').textContent(), await status.textContent());
    }
    await node.target.close();
    await node.clock.advance('10m');
    for (const path of ['/', '/other']) await assertDown(`${node.target.url}${path}`);
    assert.deepEqual(pageErrors, []);
  });

  test('the sandbox keeps its step, its actions and the view of its debugger', async (t) => {
    const node = await startRestartableNode(t, START);
    const { page, pageErrors } = await openPage(t, browser, `${node.url()}/sandbox`);
    const next = page.getByRole('button', { name: 'Next step' });
    await next.click();
    await page.getByRole('region', { name: 'n2', exact: true }).getByRole('button', { name: 'Stop this node' }).click();
    await next.click();
    await page.getByText('Details: state machines').click();
    await show(page, /^n1 /);
    await page.getByRole('option').first().click();
    const shown = [await sentences(page).allTextContents(), await selectedEvent(page).textContent()];
    await page.reload();
    await selectedEvent(page).waitFor();
    assert.deepEqual([await sentences(page).allTextContents(), await selectedEvent(page).textContent()], shown);
    assert.deepEqual(pageErrors, []);
  });

  test('both tasks of the slow disk scenario arrive before it ends', async (t) => {
    const node = await startRestartableNode(t, START);
    const { page } = await openPage(t, browser, `${node.url()}/sandbox#slow-disk`);
    while (await page.getByRole('button', { name: 'Play' }).isEnabled())
      await page.getByRole('button', { name: 'Next step' }).press('Enter');
    assert.match((await page.getByRole('region', { name: 'Target' }).textContent()) ?? '', /2 requests received/);
  });

  test('the Cluster page shows the current log level after a reload', async (t) => {
    const node = await startRestartableNode(t, START);
    const { page } = await openPage(t, browser, `${node.url()}/#/cluster`);
    await page.getByLabel('Log level').selectOption('error');
    await page.getByRole('button', { name: 'Set the level' }).click();
    await page.getByRole('button', { name: 'Set to error' }).click();
    await page.getByText('The log level of n1 is error.').waitFor();
    await page.reload();
    assert.equal(await page.getByLabel('Log level').inputValue(), 'error');
  });
});
