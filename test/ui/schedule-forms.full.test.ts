import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect, defineJob } from '../../src/client/client.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';
import { startChainNode } from './chain-node.ts';

/** Starts a node on Friday, 1 January 2027, on which `upload` runs after `dump`, and opens the page of `dump`. */
async function start(t: TestContext) {
  const browser = await openBrowser();
  t.after(() => browser.close());
  const node = await startChainNode(t, { dump: [], upload: ['dump'] });
  const { page, pageErrors } = await openPage(t, browser, node.pageOf('dump'));
  return { ...node, page, pageErrors, button: (name: string) => page.getByRole('button', { name, exact: true }) };
}

test('the editor creates a task with joined expressions, and the list breaks lines only between them', async (t) => {
  const { page, pageErrors, url, client, button } = await start(t);
  await page.goto(`${url}/#/new`);
  await button('weekdays at 9:00, Saturdays at 11:00').click();
  await page.getByText('At 09:00 on Monday to Friday; At 11:00 on Saturday').waitFor();
  await page.getByLabel('URL', { exact: true }).fill((await client.get('key:dump'))?.callback.url ?? '');
  await page.locator('button[type=submit]').first().click();
  await page.getByRole('link', { name: 'Inspect' }).waitFor();
  await page.getByRole('list', { name: 'Upcoming runs' }).getByText('2027-01-02 11:00:00').waitFor();
  await page.goto(`${url}/#/tasks`);
  const schedule = page.getByRole('cell').locator('code', { hasText: '0 9 * * 1-5; 0 11 * * 6' });
  const topOf = async (field: string) => (await schedule.getByText(field, { exact: true }).boundingBox())?.y;
  assert.equal(await topOf('6'), await topOf('11'));
  assert.deepEqual(pageErrors, []);
});

test('the editor makes a chain manual, which then runs only from its page', async (t) => {
  const { page, pageErrors, url, pageOf, clock, calls, button } = await start(t);
  await page.goto(`${pageOf('dump')}/edit`);
  await button('only by hand').click();
  await page.getByText('Only when started by hand').waitFor();
  await button('Save the changes').click();
  await button('Run now').click();
  await page.getByText('Attempt 1 succeeded').waitFor();
  await clock.advance('48h');
  assert.deepEqual(calls, ['dump']);
  await button('Run the chain …').click();
  await page.getByRole('dialog').locator('.button-main').click();
  await page.getByRole('region', { name: 'Chain' }).getByText('succeeded').nth(1).waitFor();
  assert.deepEqual(calls, ['dump', 'dump', 'upload']);
  await assertAccessible(page, 'the page of a manual task');
  await page.goto(`${url}/#/tasks`);
  await page.getByText('by hand', { exact: true }).nth(1).waitFor();
  assert.deepEqual(pageErrors, []);
});

test('a manual job runs with its default or a custom payload, and offers no backfill', async (t) => {
  const { page, pageErrors, url, client, button } = await start(t);
  const received: unknown[] = [];
  const refund = defineJob('refund', { schedule: '@manual', data: 0, run: ({ data }) => void received.push(data) });
  const app = connect({ url }).app('shop', { refund });
  await app.sync();
  const worker = await app.work({ onError() {} });
  t.after(() => worker.stop());
  await page.goto(`${url}/#/tasks/${(await client.get('key:shop:refund'))?.id}`);
  await page.getByRole('heading', { name: 'shop:refund' }).waitFor();
  await button('Run now').click();
  await page.getByRole('row', { name: /Run 1 .*succeeded/ }).waitFor();
  await button('More actions').click();
  await page.getByRole('button', { name: 'Custom run' }).click();
  await page.getByLabel('Payload for a manual run').fill('42');
  assert.doesNotMatch(await page.getByRole('dialog').innerText(), /backfill/i);
  await button('Run with this input').click();
  await page.getByRole('row', { name: /Run 2 .*succeeded/ }).waitFor();
  assert.deepEqual(received, [0, 42]);
  assert.deepEqual(pageErrors, []);
});
