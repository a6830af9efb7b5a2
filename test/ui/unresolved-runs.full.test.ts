import assert from 'node:assert/strict';
import { after, before, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { startRestartableNode } from '../embedded/restartable-node.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';

let browser: Browser;
before(async () => {
  browser = await openBrowser();
});
after(() => browser?.close());

const press = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true }).click();
const follow = (page: Page, name: string) => page.getByRole('link', { name, exact: true }).click();
const readCells = async (page: Page, table: string, column: number): Promise<readonly string[]> => {
  await page.getByRole('table', { name: table }).waitFor();
  return page.getByRole('table', { name: table }).locator(`tbody td:nth-child(${column})`).allInnerTexts();
};

async function confirm(page: Page, name: string): Promise<void> {
  await page.getByRole('dialog').getByRole('button', { name, exact: true }).click();
  await press(page, 'Close');
}

async function startNode(t: TestContext) {
  const node = await startRestartableNode(t, '2027-01-01T00:00:30Z');
  return {
    ...node,
    async open(hash: string) {
      const watched = await openPage(t, browser, 'about:blank', { timezoneId: 'UTC' });
      await watched.page.clock.setFixedTime(node.clock.now());
      await watched.page.goto(`${node.url()}/${hash}`);
      return watched.page;
    },
    /** Returns the path and the due time of each request so far. */
    async listCalls(): Promise<readonly string[]> {
      await node.clock.advance('1s');
      const calls = node.target.received.map(
        ({ path, headers }) => `${path} ${headers['xcron-scheduled-at']?.slice(11, 19)}`,
      );
      return calls.toSorted();
    },
  };
}

test('a time that has missed its start_within is in one list, and is sent once', async (t) => {
  const node = await startNode(t);
  await node.put('sync', { schedule: '0 * * * * *', start_within: '2s', delivery: 'at_most_once' });
  await node.stopUntil('2027-01-01T00:02:30Z');
  await node.clock.advance('1s');
  const page = await node.open('#/missed');
  assert.deepEqual(await readCells(page, 'Missed runs', 2), ['2027-01-01 00:01:00 UTC']);
  await press(page, 'Backfill all');
  await confirm(page, 'Backfill 1 run');
  await follow(page, 'Failures');
  await press(page, 'Retry all');
  await page.getByRole('dialog').getByRole('checkbox').check();
  await confirm(page, 'Retry 1 run');
  assert.deepEqual(await node.listCalls(), ['/sync 00:01:00', '/sync 00:02:00']);
  await page.reload();
  await page.getByText('No failures', { exact: true }).waitFor();
  await follow(page, 'Missed');
  await page.getByText('No missed runs', { exact: true }).waitFor();
});

test('the overview counts and links missed runs, and its backfill removes them from every list', async (t) => {
  const node = await startNode(t);
  await node.put('sync', { schedule: '0 * * * *', misfire: 'skip' });
  const { task: once } = await node.put('once', { schedule: '2027-01-01T00:10:00Z', misfire: 'skip' });
  await node.stopUntil('2027-01-01T03:30:00Z');
  await node.clock.advance('1s');
  await node.client().backfill({ key: 'sync' }, { from: '2027-01-01T02:00:00Z', to: '2027-01-01T02:00:01Z' });
  await node.clock.advance('1s');

  const page = await node.open(`#/tasks/${once.id}`);
  await page.getByText('The task has ended, and was never sent').waitFor();
  assert.deepEqual(await page.getByRole('main').locator('.badge').allInnerTexts(), ['not sent']);
  await page.goto(`${node.url()}/#/tasks?name=once`);
  await page.getByRole('cell', { name: 'not sent', exact: true }).waitFor();
  await page.goto(`${node.url()}/#/runs`);
  await page.getByLabel('State').selectOption('Missed');
  await page.getByRole('table', { name: 'Missed runs' }).waitFor();

  await page.goto(`${node.url()}/#/`);
  await page.getByText('never sent', { exact: true }).waitFor();
  await assertAccessible(page, 'the overview with missed runs');
  await follow(page, '3 missed runs');
  assert.deepEqual(await readCells(page, 'Missed runs', 2), [
    '2027-01-01 00:10:00 UTC',
    '2027-01-01 01:00:00–03:00:00 UTC',
  ]);
  assert.deepEqual(await readCells(page, 'Missed runs', 3), ['1', '2']);
  await assertAccessible(page, 'missed runs');

  await page.goBack();
  await press(page, 'Backfill');
  await confirm(page, 'Backfill 3 runs');
  await page.getByRole('region', { name: 'Missed and unknown runs' }).waitFor({ state: 'detached' });
  assert.deepEqual(await node.listCalls(), ['/once 00:10:00', '/sync 01:00:00', '/sync 02:00:00', '/sync 03:00:00']);
  await page.goto(`${node.url()}/#/missed`);
  await page.reload();
  await page.getByText('No missed runs', { exact: true }).waitFor();
});

test('an unknown run is listed with advice until it is sent again or discarded, even after a later success', async (t) => {
  const node = await startNode(t);
  const fields = { delivery: 'at_most_once' } as const;
  const { task: sync } = await node.put('sync', { ...fields, schedule: '0 * * * *' });
  await node.put('once', { ...fields, schedule: '2027-01-01T01:00:00Z' });
  await node.put('done', { ...fields, schedule: '2027-01-01T01:00:00Z' });
  node.target.respond = () => 'close';
  await node.clock.advance('1h');
  node.target.respond = () => 204;

  const page = await node.open(`#/tasks/${sync.id}`);
  const status = await page.getByRole('region', { name: 'Health' }).innerText();
  assert.match(status, /the outcome of the latest attempt .+ is unknown\.\s+.+check the target first/);
  await assertAccessible(page, 'a task with an unknown run');
  await page.goto(`${node.url()}/#/`);
  await page.getByRole('link', { name: /^Outcome unknown: / }).click();
  assert.equal((await readCells(page, 'Unknown outcomes', 1)).length, 3);

  await node.clock.advance('1h');
  await page.goto(`${node.url()}/#/`);
  await follow(page, '3 unknown runs');
  await page.getByRole('region', { name: 'Unknown outcomes' }).getByText('check the target first').waitFor();
  await assertAccessible(page, 'unknown outcomes');
  for (const [action, key] of [
    ['Send again', 'sync'],
    ['Send again', 'once'],
    ['Discard', 'done'],
  ] as const) {
    const button = page.getByRole('button', { name: new RegExp(`^${action}: run 1 of .?${key}`) });
    await button.click();
    await press(page, action);
    await button.waitFor({ state: 'detached' });
  }
  assert.deepEqual(await node.listCalls(), [
    '/done 01:00:00',
    '/once 01:00:00',
    '/once 01:00:00',
    '/sync 01:00:00',
    '/sync 01:00:00',
    '/sync 02:00:00',
  ]);
  await page.goto(`${node.url()}/#/`);
  await page.getByText('No incidents').waitFor();
  await page.getByText('run discarded or no longer stored').waitFor();
});

test('an unknown run that a backfill has repeated is not sent a third time', async (t) => {
  const node = await startNode(t);
  await node.put('sync', { delivery: 'at_most_once', schedule: '0 * * * *' });
  node.target.respond = () => 'close';
  await node.clock.advance('1h');
  node.target.respond = () => 204;
  const range = { from: '2027-01-01T01:00:00Z', to: '2027-01-01T01:00:01Z' };
  await node.client().backfill({ key: 'sync' }, { ...range, again: true });
  await node.clock.advance('1s');
  const page = await node.open('#/failed');
  await press(page, /^Send again: /);
  await press(page, 'Send again');
  await page.getByText('Run 2 has already repeated this run').waitFor();
  assert.deepEqual(await node.listCalls(), ['/sync 01:00:00', '/sync 01:00:00']);
});

test('no page calls an unknown run failed, or blames a node for a connection that the target closed', async (t) => {
  const node = await startNode(t);
  const { task } = await node.put('sync', { delivery: 'at_most_once', schedule: '0 * * * *' });
  node.target.respond = () => 'close';
  await node.clock.advance('1h');
  const page = await node.open('');
  for (const [path, text] of [
    ['#/tasks', /^outcome unknown$/],
    ['#/runs', /^the target closed the connection$/],
    [`#/tasks/${task.id}/runs/1`, /Attempt 1 has an unknown outcome: the target closed the connection/],
    [`debug#actor=task:${task.id}`, /because the outcome of the latest attempt at .+ is unknown/],
    [`debug#actor=run:${task.id}/1`, /attempt 1 has an unknown outcome \(the target closed the connection\)/],
  ] as const) {
    await page.goto(`${node.url()}/${path}`);
    await page.getByText(text).first().waitFor();
  }
});

test('an unknown run of a task with jitter is sent again once, from its own page', async (t) => {
  const node = await startNode(t);
  const { task } = await node.put('sync', { delivery: 'at_most_once', schedule: '0 * * * *', jitter: '10m' });
  node.target.respond = () => 'close';
  await node.clock.advance('2027-01-01T01:30:00Z');
  node.target.respond = () => 204;
  const before = await node.listCalls();
  const page = await node.open(`#/tasks/${task.id}/runs/1`);
  await press(page, /^Send again: /);
  await press(page, 'Send again');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  assert.deepEqual(await node.listCalls(), [...before, before.at(-1)].toSorted());
});
