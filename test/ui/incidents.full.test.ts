import assert from 'node:assert/strict';
import { after, before, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { startRestartableNode } from '../embedded/restartable-node.ts';
import { openBrowser, openPage } from './browser.ts';

let browser: Browser;
before(async () => {
  browser = await openBrowser();
});
after(() => browser?.close());

const DUE = '2027-01-01T00:01:00Z';

/** Two tasks of one host get a 500, and two get a 401. */
async function startFailingHost(t: TestContext, attempts: number) {
  const node = await startRestartableNode(t, '2027-01-01T00:00:30Z');
  node.target.respond = ({ path }) => Number(path.slice(2));
  for (const key of ['a500', 'b500', 'a401', 'b401'])
    await node.put(key, { schedule: DUE, retry: { attempts, backoff: '10m' } });
  await node.clock.advance('31s');
  node.target.respond = () => 204;
  return { ...node, ...(await openPage(t, browser, node.url())) };
}

async function readTasks(page: Page, table: string): Promise<readonly string[]> {
  const links = page.getByRole('table', { name: table, exact: true }).locator('.run-table-task');
  await links.first().waitFor();
  return (await links.allInnerTexts()).toSorted();
}

test('each incident of a host links to its own dead letters, and retries or discards only those', async (t) => {
  const { page, pageErrors, target, clock, client } = await startFailingHost(t, 1);
  for (const status of [500, 401])
    for (const link of ['Runs failing', 'Failed runs']) {
      await page.getByRole('link', { name: new RegExp(`^${link}: .+HTTP ${status}`) }).click();
      assert.deepEqual(await readTasks(page, 'Failed runs'), [`a${status}`, `b${status}`]);
      await page.getByRole('link', { name: 'All runs' }).click();
      assert.deepEqual(await readTasks(page, 'Runs'), [`a${status}`, `b${status}`]);
      await page.getByRole('link', { name: 'Overview' }).click();
    }
  for (const [action, status] of [
    ['Discard', 401],
    ['Retry', 500],
  ]) {
    await page.getByRole('button', { name: new RegExp(`^${action}: .+HTTP ${status}`) }).click();
    await page.getByRole('button', { name: `${action} 2 runs` }).click();
    await page.getByRole('button', { name: 'Close' }).click();
  }
  await clock.advance('1s');
  const retried = target.received.slice(4).map(({ path }) => path);
  assert.deepEqual(retried.toSorted(), ['/a500', '/b500']);
  assert.deepEqual(await Array.fromAsync(client().failures()), []);
  assert.deepEqual(pageErrors, []);
});

test('an incident whose runs are still retried links to those runs', async (t) => {
  const { page } = await startFailingHost(t, 3);
  await page.getByRole('link', { name: /^Runs failing: .+HTTP 500/ }).click();
  assert.deepEqual(await readTasks(page, 'Runs'), ['a500', 'b500']);
});

test('the target filter selects the same runs on both lists, and never a longer port', async (t) => {
  const { page, target, url } = await startFailingHost(t, 1);
  for (const [view, table, empty] of [
    ['failed', 'Failed runs', 'No matching failures'],
    ['runs', 'Runs', 'No matching runs'],
  ] as const) {
    await page.goto(`${url()}/#/${view}`);
    await page.getByRole('searchbox', { name: 'Target' }).fill(target.url.slice(0, -1));
    await page.getByText(empty).waitFor();
    await page.getByRole('searchbox', { name: 'Target' }).fill(`${target.url}/a500`);
    assert.deepEqual(await readTasks(page, table), ['a500']);
  }
});

test('a backlog behind a limit is an incident only once it has lasted', async (t) => {
  const { client, clock, put } = await startRestartableNode(t, '2027-01-01T00:00:59Z');
  await client().setLimit('db', { rate: '1/10s' });
  for (const key of 'abcdefgh') await put(key, { schedule: DUE, limit: 'db' });
  await clock.advance('16s');
  assert.deepEqual((await client().health()).incidents, []);
  await clock.advance('20s');
  assert.equal((await client().health()).incidents[0]?.limit, 'db');
});

test('the incident of a paused job type names that type', async (t) => {
  const { client, clock, url } = await startRestartableNode(t, '2027-01-01T00:00:59Z');
  await client().create({
    name: 'shop:charge',
    schedule: DUE,
    callback: { url: 'xcron://shop/charge', body: { job: 'charge', data: 1 } },
  });
  await client().jobType('shop', 'charge').pause();
  await clock.advance('10s');
  const { page } = await openPage(t, browser, url());
  assert.equal(await page.getByRole('link', { name: /^Jobs paused/ }).innerText(), 'Jobs paused: shop:charge');
});

test('an incident never discards the runs of another one that has the same target and reason', async (t) => {
  const { client, clock, url, put } = await startRestartableNode(t, '2027-01-01T00:00:30Z');
  const links = { a: 'dump', b: 'export', c: 'export' };
  for (const key of ['dump', 'export']) await put(key, { schedule: '0 * * * *' });
  for (const [key, upstream] of Object.entries(links)) await put(key, { schedule: '0 * * * *', after: [upstream] });
  for (const key of ['dump', 'export']) await client().cancel({ key });
  await clock.advance('110m');
  const { page } = await openPage(t, browser, url());
  await page.getByRole('link', { name: /^Failed runs: .+2 tasks/ }).waitFor();
  await page
    .getByRole('button', { name: /^Discard: / })
    .first()
    .waitFor();
  assert.equal(await page.getByRole('button', { name: /^Discard: / }).count(), 1);
  await page.getByRole('button', { name: /^Discard: / }).click();
  await page.getByRole('button', { name: 'Discard 1 run' }).click();
  await page.getByText('1 run was discarded.').waitFor();
  const left = await Array.fromAsync(client().failures());
  assert.deepEqual(left.map(({ task }) => task.key).toSorted(), ['b', 'c']);
});
