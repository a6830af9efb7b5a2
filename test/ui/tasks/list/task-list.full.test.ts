import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import type { Page } from 'playwright-core';
import { defineJob } from '../../../../src/client/client.ts';
import { movableClock, startNode } from '../../../../src/embedded/embedded.ts';
import { runCliInProcess } from '../../../cli/cli-harness.ts';
import { startCallbackTarget } from '../../../embedded/callback-target.ts';
import { until } from '../../../harness/wait.ts';
import { assertAccessible } from '../../accessibility.ts';
import { openBrowser, openPage } from '../../browser.ts';

const browser = await openBrowser();
after(() => browser.close());

async function startScene(t: TestContext) {
  const clock = movableClock('2027-01-01T00:00:00Z');
  const target = await startCallbackTarget();
  const { url, client, stop } = await startNode({ clock });
  t.after(async () => {
    await stop();
    await target.close();
  });
  return {
    url,
    client,
    clock,
    target,
    create: (name: string, schedule = '0 9 * * *', fields: object = {}) =>
      client.create({ name, schedule, callback: { url: `${target.url}/${name}` }, ...fields }),
    async open(path: string, options = {}): Promise<Page> {
      const { page, pageErrors } = await openPage(t, browser, `${url}/#/${path}`, options);
      t.after(() => assert.deepEqual(pageErrors, []));
      return page;
    },
    cli: async (...args: readonly string[]) => (await runCliInProcess(args, { XCRON_SERVER: url })).out,
    listPaths: () => target.received.map(({ path }) => path).sort(),
  };
}

async function expectRows(page: Page, expected: readonly string[]): Promise<void> {
  const read = async () => (await page.locator('[aria-busy=false] .task-name bdi').allTextContents()).join();
  await until(async () => (await read()) === expected.join(), read);
}

const selectionBar = (page: Page) => page.getByRole('region', { name: 'Selected tasks' });

async function runSelected(page: Page): Promise<void> {
  await selectionBar(page).getByRole('button', { name: 'Run now' }).click();
}

async function search(page: Page, text: string, count: number): Promise<readonly string[]> {
  await page.getByRole('heading', { level: 1 }).waitFor();
  await page.keyboard.press('Control+k');
  await page.getByRole('dialog').getByRole('combobox').fill(text);
  await page.getByText(new RegExp(`^${count} results?$`)).waitFor();
  const results = await page.getByRole('listbox').getByRole('option').allTextContents();
  await page.keyboard.press('Escape');
  return results;
}

test('sorting by the next run keeps the tasks that have none, and puts them last', async (t) => {
  const { client, clock, create, open, listPaths } = await startScene(t);
  await client.pause((await create('paused')).id);
  await create('late', '0 9 * * *');
  await create('manual', '@manual');
  await create('early', '0 8 * * *');
  await client.cancel((await create('cancelled')).id);
  const page = await open('tasks');
  await page.getByRole('button', { name: 'Next' }).click();
  await expectRows(page, ['early', 'late', 'paused', 'manual', 'cancelled']);
  for (const filter of ['state=paused', 'health=paused']) {
    await page.evaluate(`location.hash = '#/tasks?state=cancelled&order=next'`);
    await expectRows(page, ['cancelled']);
    await page.evaluate(`location.hash = '#/tasks?${filter}&order=next'`);
    await expectRows(page, ['paused']);
  }
  await page.getByLabel('Select this page').click();
  await selectionBar(page).getByRole('button', { name: 'Resume' }).click();
  await page.getByText('1 task resumed.').waitFor();
  await clock.advance('10h');
  assert.deepEqual(listPaths(), ['/early', '/late', '/paused']);
});

test('the pages of the order next_all have each task once', async (t) => {
  const { url, client, create } = await startScene(t);
  const names = ['a', 'b', 'c', 'd', 'e', 'f', 'g'];
  for (const [at, name] of names.entries()) {
    const { id } = await create(name, `0 ${9 - at} * * *`);
    if (at % 2 === 0) await client.pause(id);
  }
  for (const limit of [1, 2, 3, 4]) {
    const listed: string[] = [];
    for (let cursor: string | null = ''; cursor !== null;) {
      const response = await fetch(`${url}/v1/tasks?order=next_all&limit=${limit}${cursor && `&cursor=${cursor}`}`);
      const page = (await response.json()) as { items: { name: string }[]; next_cursor: string | null };
      listed.push(...page.items.map(({ name }) => name));
      cursor = page.next_cursor;
    }
    assert.deepEqual(listed, ['f', 'd', 'b', 'a', 'c', 'e', 'g']);
  }
});

test('a cancelled task is not healthy, is restored from its row, and differs from its copy', async (t) => {
  const { client, clock, create, open, cli, listPaths } = await startScene(t);
  await create('other', '@manual');
  await client.cancel((await create('invoices')).id);
  await client.cancel((await create('reminder', '2027-02-01T00:00:00Z')).id);
  assert.doesNotMatch(await cli('task', 'list', '--state', 'cancelled'), /healthy/);
  const page = await open('');
  await page.getByRole('link', { name: 'Healthy 1 of 1 schedule' }).click();
  await expectRows(page, ['other']);
  await page.getByRole('link', { name: /^All tasks/ }).click();
  await page.getByRole('button', { name: 'Actions: reminder' }).click();
  assert.equal(await page.getByRole('button', { name: 'Restore' }).count(), 0);
  await page.keyboard.press('Escape');
  await page.getByRole('button', { name: 'Actions: invoices' }).click();
  await page.getByRole('button', { name: 'Restore' }).click();
  await page.getByText('1 task restored.').waitFor();
  const results = await search(page, 'invoices', 2);
  assert.deepEqual(
    results.map((text) => text.includes('cancelled')),
    [false, true],
  );
  await clock.advance('10h');
  assert.deepEqual(listPaths(), ['/invoices']);
});

test('the schedules of one job type are named by their keys, and a payload search shows its match', async (t) => {
  const { client, clock, target, open, cli } = await startScene(t);
  const createJob = (schedule: string, data: object, key: string) =>
    client.create({
      name: 'shop:digest',
      key: `shop:digest:${key}`,
      schedule,
      callback: { url: target.url, body: { job: 'digest', data } },
    });
  for (const customer of ['acme', 'globex']) await createJob('0 9 * * *', { customer }, customer);
  for (const order of [90417, 90418]) await createJob('2027-02-01T00:00:00Z', { order }, String(order));
  assert.deepEqual((await cli('task', 'list', '--all')).match(/shop:\S+/g)?.sort(), [
    'shop:digest',
    'shop:digest',
    'shop:digest:acme',
    'shop:digest:globex',
  ]);
  const page = await open('');
  await page.getByRole('region', { name: 'Next runs' }).getByText('shop:digest:acme').first().waitFor();
  const results = await search(page, '"order": 9041', 2);
  assert.deepEqual(results.join().match(/"order":\d+/g), ['"order":90418', '"order":90417']);
  await page.getByRole('link', { name: /^Healthy/ }).click();
  await expectRows(page, ['shop:digest:globex', 'shop:digest:acme']);
  await page.getByLabel('Select shop:digest:acme').click();
  await runSelected(page);
  await page.getByText('1 task started.').waitFor();
  await clock.advance('1m');
  assert.deepEqual(
    target.received.map(({ body }) => JSON.parse(body).data),
    [{ customer: 'acme' }],
  );
  await page.getByLabel('Payload').fill('"order": 90417');
  await expectRows(page, ['shop:digest']);
  await page.getByRole('table', { name: 'Tasks' }).getByText('"order":90417').waitFor();
  await assertAccessible(page, 'payload matches');
});

test('a selection spans pages, allows exceptions, and reports the tasks that an action skips', async (t) => {
  const { client, clock, create, open, listPaths } = await startScene(t);
  const tasks = await Promise.all(Array.from({ length: 260 }, (_, at) => create(`t${at}`, '@manual')));
  const page = await open('tasks');
  await page.getByLabel('Select this page').click();
  const [first = ''] = await page.locator('.task-name bdi').allTextContents();
  await page.getByRole('button', { name: 'Older' }).click();
  await page.getByLabel(`Select ${first}`, { exact: true }).waitFor({ state: 'detached' });
  for (const count of [100, 50]) {
    await page.getByLabel('Select this page').click();
    await page.getByText(`${count} selected`).waitFor();
  }
  await page.getByRole('button', { name: 'Select all that match' }).click();
  await page.getByText('260 selected').waitFor();
  const [omitted = '', ...others] = await page.locator('.task-name bdi').allTextContents();
  const paused = others.slice(0, 2);
  await page.getByLabel(`Select ${omitted}`, { exact: true }).click();
  for (const { id, name } of tasks) if (paused.includes(name ?? '')) await client.pause(id);
  await create('later', '@manual');
  await runSelected(page);
  await page.getByText('This includes 210 tasks that this page does not show.').waitFor();
  await page.getByRole('button', { name: 'Run now 259 tasks' }).click();
  await page.getByText('257 tasks started. 2 tasks were paused or finished.').waitFor();
  await clock.advance('1m');
  const expected = tasks.filter(({ name }) => ![omitted, ...paused].includes(name ?? ''));
  assert.deepEqual(listPaths(), expected.map(({ name }) => `/${name}`).sort());
});

test('a job type that has only schedules is no one-time work', async (t) => {
  const { client, open } = await startScene(t);
  const jobs = client.app('shop', { mail: defineJob('mail', { run() {} }), ship: defineJob('ship', { run() {} }) });
  await client.create({ name: 'cron:dump', schedule: '@daily', callback: { url: 'xcron://cron/dump' } });
  await jobs.mail.enqueue();
  const page = await open('');
  const rows = page.getByRole('region', { name: 'One-time work' }).getByRole('link', { name: /:/ });
  await rows.getByText('shop:mail').waitFor();
  assert.deepEqual(await rows.allTextContents(), ['shop:mail']);
  // The node has scanned the tasks above, and counts the following ones as they are created.
  await client.create({ name: 'cron:load', schedule: '@daily', callback: { url: 'xcron://cron/load' } });
  await jobs.ship.enqueue();
  await page.reload();
  await rows.getByText('shop:ship').waitFor();
  assert.deepEqual(await rows.allTextContents(), ['shop:mail', 'shop:ship']);
});

test('resource pages use the display time zone, and keep the command that creates a resource', async (t) => {
  const { url, create, open, cli } = await startScene(t);
  await cli('cluster', 'set-limit', 'db', '--concurrency', '2');
  const headers = { 'content-type': 'application/json' };
  assert.ok((await fetch(`${url}/v1/calendars/days`, { method: 'PUT', headers, body: '["2099-01-01"]' })).ok);
  await create('reminder', '2027-02-01T00:00:00Z', { limit: 'db' });
  const page = await open('limits', { timezoneId: 'Asia/Tokyo' });
  await page.getByRole('table', { name: 'Limits' }).waitFor();
  await page.getByText('xcron cluster set-limit').waitFor();
  await page.getByRole('link', { name: 'db', exact: true }).click();
  await page.getByRole('table', { name: 'Tasks' }).getByText('2027-02-01 09:00').waitFor();
  await page.goto(`${url}/#/calendars`);
  await page.getByRole('table', { name: 'Calendars' }).waitFor();
  await page.getByText('xcron calendar set').waitFor();
});
