import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';
import { NIGHTLY_CHAIN, startChainNode } from './chain-node.ts';

const KEYS = Object.keys(NIGHTLY_CHAIN);

const panelOf = (page: Page) => page.getByRole('region', { name: 'Chain' });
const press = (page: Page, name: string) => page.getByRole('button', { name, exact: true }).click();
const pressInPanel = (page: Page, name: string) => panelOf(page).getByRole('button', { name, exact: true }).click();
const mainButton = (page: Page, name: string) => page.locator('.page-header .button-main', { hasText: name });

const waitForStep = (page: Page, key: string, state: string) =>
  panelOf(page)
    .getByRole('listitem')
    .filter({ has: page.getByRole('link', { name: key, exact: true }) })
    .getByText(state, { exact: true })
    .waitFor();

async function readList(page: Page, name: string): Promise<readonly string[]> {
  const list = page.getByRole('dialog').getByRole('list', { name });
  await list.waitFor();
  return list.getByRole('listitem').allTextContents();
}

async function start(page: Page): Promise<void> {
  await press(page, 'Start');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
}

function assertRanInOrder(calls: readonly string[]): void {
  assert.deepEqual(calls.with(1, 'both').with(2, 'both'), ['dump', 'both', 'both', 'prune', 'summary']);
  assert.deepEqual(calls.slice(1, 3).toSorted(), ['upload', 'verify']);
}

/** The dump of the first night fails. Its target then recovers. */
async function startBlockedChain(t: TestContext, skipped?: string) {
  const node = await startChainNode(t);
  if (skipped !== undefined) await node.client.skip({ key: skipped });
  node.statuses.set('dump', 400);
  await node.clock.advance('121m');
  node.statuses.clear();
  node.calls.length = 0;
  return node;
}

describe('a chain in the dashboard', () => {
  let browser: Browser;
  before(async () => {
    browser = await openBrowser();
  });
  after(() => browser?.close());

  test('a trial names the steps that it leaves out, runs the others in order, and is refused while it lasts', async (t) => {
    const { url, client, clock, statuses, calls, ids, pageOf } = await startChainNode(t);
    await client.pause('key:verify');
    const { page, pageErrors } = await openPage(t, browser, pageOf('dump'));
    await pressInPanel(page, 'Run the chain …');
    assert.deepEqual(await readList(page, 'Steps to start'), ['dump', 'upload']);
    const leftOut = await readList(page, 'Steps that are left out');
    assert.equal(leftOut.length, 3);
    assert.match(leftOut.join('\n'), /^verify.+paused.*\nprune.+verify.*\nsummary.+prune/);
    await assertAccessible(page, 'the dialog of a trial');
    await press(page, 'Go back');

    await client.resume('key:verify');
    statuses.set('dump', 503);
    await pressInPanel(page, 'Run the chain …');
    assert.deepEqual(await readList(page, 'Steps to start'), KEYS);
    await start(page);
    await clock.advance('1ms');
    await waitForStep(page, 'prune', 'waiting for upstream');
    await pressInPanel(page, 'Run the chain …');
    await page.getByRole('dialog').getByRole('alert').getByText('The chain has unfinished runs').waitFor();
    assert.equal(await page.getByRole('button', { name: 'Start' }).count(), 0);

    await page.goto(`${pageOf('prune')}/runs/1`);
    await page.getByText('This run starts when these runs have succeeded').waitFor();
    await page.goto(`${pageOf('dump')}/runs/1`);
    await page.getByRole('heading', { name: 'Run 1 of dump' }).waitFor();
    await page.getByText(/^Trial of the chain requested at/).waitFor();
    assert.equal(await page.getByText(/^(Upstream runs|Waiting for upstream tasks)$/).count(), 0);
    await page.goto(`${url}/debug#actor=run:${ids.get('upload')}/1`);
    await page.getByText('belongs to a trial of the chain, and waits for upstream task dump').first().waitFor();

    statuses.clear();
    calls.length = 0;
    await clock.advance('30m');
    assertRanInOrder(calls);
    await page.goto(pageOf('upload'));
    await waitForStep(page, 'summary', 'succeeded');
    await pressInPanel(page, 'Run the chain from here …');
    assert.deepEqual(await readList(page, 'Steps to start'), ['upload', 'prune', 'summary']);
    assert.deepEqual(pageErrors, []);
  });

  test('the main button of a blocked task repairs the night, and the dead letter shows that', async (t) => {
    const { url, clock, calls, ids, pageOf } = await startBlockedChain(t, 'summary');
    const { page, pageErrors } = await openPage(t, browser, pageOf('prune'));
    await waitForStep(page, 'dump', 'failed');
    await waitForStep(page, 'prune', 'blocked');
    await mainButton(page, 'Repair …').waitFor();
    await assertAccessible(page, 'the page of a blocked task');
    assert.equal(await page.getByRole('button', { name: /^Run (now|out of order)/ }).count(), 0);
    await press(page, 'More actions');
    await page.getByRole('button', { name: 'Run out of order' }).waitFor();
    await page.keyboard.press('Escape');

    await mainButton(page, 'Repair …').click();
    assert.deepEqual(await readList(page, 'Steps to start'), ['dump', 'summary']);
    await start(page);
    await clock.advance('1m');
    assertRanInOrder(calls);

    await page.goto(`${pageOf('dump')}/runs/1`);
    await page.getByText('Failed, and replaced by a backfill.').waitFor();
    assert.equal(await page.getByRole('button', { name: /^Retry/ }).count(), 0);
    await page.goto(`${url}/debug#actor=run:${ids.get('dump')}/1`);
    await page.getByText('Run 1 failed, and a backfill replaced it').first().waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('on a phone, the steps form a list, and an earlier night is repaired from the panel', async (t) => {
    const { clock, calls, pageOf } = await startBlockedChain(t);
    await clock.advance('24h');
    calls.length = 0;
    const options = { viewport: { width: 390, height: 800 }, timezoneId: 'UTC' };
    const { page, pageErrors } = await openPage(t, browser, pageOf('summary'), options);
    await waitForStep(page, 'summary', 'succeeded');
    for (const step of await panelOf(page).getByRole('listitem').all()) {
      const box = await step.boundingBox();
      assert.ok(box !== null && box.x >= 0 && box.x + box.width <= options.viewport.width);
    }
    assert.equal(await page.getByRole('button', { name: 'Repair …' }).count(), 0);
    await panelOf(page).getByLabel('Time').selectOption({ label: '2027-01-01 02:00:00' });
    await waitForStep(page, 'summary', 'missed');
    await pressInPanel(page, 'Repair …');
    assert.deepEqual(await readList(page, 'Steps to start'), KEYS);
    await start(page);
    await clock.advance('1m');
    assertRanInOrder(calls);
    await waitForStep(page, 'summary', 'succeeded');
    assert.deepEqual(pageErrors, []);
  });

  test('the main button retries a first step in backoff, and each step runs once', async (t) => {
    const { client, clock, statuses, calls, pageOf } = await startChainNode(t);
    await client.update('key:dump', { retry: { attempts: 5, backoff: '6h', backoff_max: '6h' } });
    statuses.set('dump', 500);
    await clock.advance('121m');
    statuses.clear();
    calls.length = 0;
    const { page } = await openPage(t, browser, pageOf('dump'));
    await mainButton(page, 'Retry run 1').waitFor();
    assert.equal(await page.getByRole('button', { name: 'Run now' }).count(), 0);
    await mainButton(page, 'Retry run 1').click();
    await page.getByText('Retry requested.').waitFor();
    await clock.advance('20h');
    assertRanInOrder(calls);
    await mainButton(page, 'Run now').waitFor();
  });

  test('the main button of a failed trial runs the chain from its failed step', async (t) => {
    const { client, clock, statuses, calls, pageOf } = await startChainNode(t);
    statuses.set('prune', 400);
    await client.run('key:dump', { chain: true });
    await clock.advance('1m');
    statuses.clear();
    calls.length = 0;
    const { page } = await openPage(t, browser, pageOf('prune'));
    await mainButton(page, 'Run the chain from here …').click();
    await start(page);
    await clock.advance('1m');
    assert.deepEqual(calls, ['prune', 'summary']);
  });

  test('a first step that is cancelled and restored after a successful night needs no repair', async (t) => {
    const { clock, calls, pageOf } = await startChainNode(t);
    await clock.advance('121m');
    const { page } = await openPage(t, browser, pageOf('dump'));
    await press(page, 'More actions');
    await press(page, 'Cancel the task');
    const dialog = page.getByRole('dialog');
    await dialog.getByText(/run after this one: (upload, verify|verify, upload)$/).waitFor();
    await dialog.getByRole('button', { name: 'Cancel the task' }).click();
    await press(page, 'Restore');
    await page.waitForURL((url) => url.href !== pageOf('dump'));
    for (const key of KEYS) await waitForStep(page, key, 'succeeded');
    await mainButton(page, 'Run now').waitFor();
    assert.equal(await page.getByRole('button', { name: /^Repair/ }).count(), 0);
    await clock.advance('20h');
    assertRanInOrder(calls);
    calls.length = 0;
    await clock.advance('4h');
    assertRanInOrder(calls);
  });

  test('a step without a key has its name, and a new key names the tasks that lose their upstream task', async (t) => {
    const { client, clock, calls, pageOf } = await startChainNode(t, { dump: [] });
    const { url } = (await client.get('key:dump')).callback;
    await client.create({ name: 'Send the report', after: ['dump'], callback: { url: `${url}-report` } });
    await client.create({ after: ['dump'], callback: { url: `${url}-copy` } });
    const { page } = await openPage(t, browser, pageOf('dump'));
    await pressInPanel(page, 'Run the chain …');
    for (const place of [page.getByRole('dialog'), panelOf(page)])
      for (const name of ['Send the report', 'dump-copy']) await place.getByText(name).waitFor();
    await start(page);
    await clock.advance('1m');
    assert.deepEqual(calls.toSorted(), ['dump', 'dump-copy', 'dump-report']);
    await page.goto(`${pageOf('dump')}/edit`);
    await page.getByLabel('Key', { exact: true }).fill('export');
    await page.getByText(/run after this one: .*Send the report/).waitFor();
  });

  test('a running first step has no main button, and once it is stopped and paused, that sends it again', async (t) => {
    const { url, client, clock, statuses, calls, pageOf } = await startChainNode(t);
    await client.update('key:dump', { completion: 'report', timeout: '1h' });
    statuses.set('dump', 202);
    await clock.advance('121m');
    const { page } = await openPage(t, browser, pageOf('dump'));
    await waitForStep(page, 'prune', 'waiting for upstream');
    assert.equal(await mainButton(page, '').count(), 0);
    await fetch(`${url}/v1/tasks/key:dump/executions/1/cancel`, { method: 'POST' });
    await client.update('key:dump', { completion: 'response' });
    await client.pause('key:dump');
    statuses.clear();
    calls.length = 0;
    await mainButton(page, 'Send again …').click();
    await page.getByRole('dialog').getByText('Check the target of dump first').waitFor();
    await page.getByRole('dialog').getByText('it is resumed first').waitFor();
    await start(page);
    await clock.advance('1m');
    assertRanInOrder(calls);
  });

  test('the Missed list loses the times that it has backfilled', async (t) => {
    const { url, client, clock, statuses, calls } = await startChainNode(t, { dump: [], upload: ['dump'] });
    statuses.set('dump', 400);
    await clock.advance('121m');
    statuses.clear();
    await clock.advance('24h');
    await client.retry(await client.execution('key:dump', 1));
    await clock.advance('1m');
    calls.length = 0;
    const { page } = await openPage(t, browser, `${url}/#/missed`);
    await press(page, 'Backfill all');
    await press(page, 'Backfill 1 run');
    await page.getByText('No missed runs', { exact: true }).waitFor();
    await clock.advance('1m');
    assert.deepEqual(calls, ['upload']);
  });

  test('the dialog of a repair names both a step that is left out, and the omitted times of another', async (t) => {
    const { client, clock, statuses, pageOf } = await startChainNode(t, { dump: [], upload: ['dump'] });
    const { callback } = await client.get('key:upload');
    const timing = { timezone: 'UTC', callback: { url: callback.url } };
    await client.create({ key: 'rates', schedule: '0 3,5 * * *', ...timing });
    await client.create({ key: 'report', schedule: '0 4,6 * * *', after: ['dump', 'rates'], ...timing });
    await client.skip('key:rates');
    await client.pause('key:upload');
    await client.pause('key:report');
    statuses.set('dump', 400);
    await clock.advance('7h');
    await client.resume('key:report');
    const { page } = await openPage(t, browser, pageOf('dump'));
    await mainButton(page, 'Repair …').click();
    assert.deepEqual(await readList(page, 'Steps that are left out'), ['upload is paused']);
    assert.equal(await page.getByText('Resume each paused step to let it run.').count(), 1);
    assert.deepEqual(await readList(page, 'Steps to start'), ['dump', 'report']);
    assert.equal(await page.getByText(/^1 of the runs of report cannot start, because no success of rates/).count(), 1);
  });

  test('a viewer sees the chain, and no action', async (t) => {
    const { url, pageOf } = await startBlockedChain(t);
    const { page } = await openPage(t, browser, `${url}/livez`);
    await page.route('**/v1/whoami', async (route) => {
      const user = await (await route.fetch()).json();
      await route.fulfill({ json: { ...user, role: 'viewer' } });
    });
    await page.goto(pageOf('prune'));
    await page.getByText('viewer', { exact: true }).waitFor();
    await waitForStep(page, 'prune', 'blocked');
    assert.equal(await page.getByRole('button', { name: /^(Repair|Run|Retry|More actions)/ }).count(), 0);
  });
});
