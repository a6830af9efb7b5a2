import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser } from 'playwright-core';
import { openBrowser, openPage } from '../browser.ts';
import { startChainNode } from '../chain-node.ts';

describe('the page of a task', () => {
  let browser: Browser;
  before(async () => {
    browser = await openBrowser();
  });
  after(() => browser?.close());

  /** Opens the page of a task that is due at 02:00, at midnight before 1 January 2027. */
  async function openTask(t: TestContext) {
    const node = await startChainNode(t, { dump: [] });
    const { page, pageErrors } = await openPage(t, browser, node.pageOf('dump'));
    t.after(() => assert.deepEqual(pageErrors, []));
    return { ...node, page };
  }

  test('a custom run starts from the body that a manual run would send', async (t) => {
    const { page, client, clock, requests } = await openTask(t);
    const field = page.getByLabel('Body for a manual run');
    const run = page.getByRole('button', { name: 'Run with this body' });
    const { id } = await client.get('key:dump');
    for (const [variables, body, shown] of [
      ['all', `day=\${run.date-1d}&id=\${run.id}`, `day=2026-12-31&id=${id}-run-1`],
      ['all', { from: `\${run.previous.unix:number}` }, `{"from":${Date.UTC(2026, 11, 31, 2) / 1_000}}`],
      ['url', `day=\${run.date}`, `day=\${run.date}`],
    ] as const) {
      await client.update('key:dump', { variables, callback: { body } });
      await page.reload();
      await page.getByRole('button', { name: 'More actions' }).click();
      await page.getByRole('button', { name: 'Custom run' }).click();
      assert.equal(await field.inputValue(), shown);
      if (variables === 'all') {
        await field.fill(`\${run.year}`);
        await run.and(page.locator(':disabled')).waitFor();
        await field.fill(shown);
      }
      await run.click();
      await page.getByText('Run started.').waitFor();
      await clock.advance('1s');
      assert.deepEqual(
        requests.splice(0).map((request) => request.body),
        [shown],
      );
    }
  });

  test('a second custom run after a reload has its own values', async (t) => {
    const { page, client, clock, requests } = await openTask(t);
    const { id } = await client.update('key:dump', { variables: 'all', callback: { body: `id=\${run.id}` } });
    await page.reload();
    for (const run of [1, 2]) {
      await page.getByRole('button', { name: 'More actions' }).click();
      await page.getByRole('button', { name: 'Custom run' }).click();
      const response = page.waitForResponse('**/run');
      await page.getByRole('button', { name: 'Run with this body' }).click();
      await response;
      await clock.advance('1s');
      assert.equal(requests.pop()?.body, `id=${id}-run-${run}`);
    }
    await page.goto(`${page.url()}/runs/2`);
    assert.equal(await page.getByRole('region', { name: 'Sent request' }).locator('pre').innerText(), `id=${id}-run-2`);
  });

  test('it says whether an alert has no recipient, is still to come, or was sent', async (t) => {
    const { page, client, clock, statuses, calls } = await openTask(t);
    const { callback } = await client.update('key:dump', { alert_after: 3 });
    statuses.set('dump', 400);
    await clock.advance('121m');
    await page.getByText('Nobody is alerted').waitFor();
    await page.getByText('3 (1 so far)').waitFor();
    assert.equal(await page.getByText('The task alerts at').count(), 0);

    await page.getByRole('link', { name: 'Set up an alert' }).click();
    await page.getByLabel('Send alerts to').and(page.locator(':focus')).fill(`${callback.url}-alert`);
    await page.getByRole('button', { name: 'Save the changes' }).click();
    await page.getByText('The task alerts at 3').waitFor();

    await clock.advance('6d');
    await page.getByText('3 (7 so far)').waitFor();
    await page.getByText('The alert was sent').waitFor();
    assert.equal(await page.getByText(/The task alerts at|Nobody is alerted/).count(), 0);
    assert.deepEqual(calls, Array<string>(7).fill('dump').toSpliced(3, 0, 'dump-alert'));

    statuses.clear();
    await clock.advance('24h');
    await page.getByText('The alert was sent').waitFor({ state: 'detached' });
  });
});
