import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser } from 'playwright-core';
import { assertAccessible } from '../../accessibility.ts';
import { openBrowser, openPage } from '../../browser.ts';
import { startChainNode } from '../../chain-node.ts';

const PASSWORD = 'hunter2';

describe('the input of the task editor', () => {
  let browser: Browser;
  before(async () => {
    browser = await openBrowser();
  });
  after(() => browser?.close());

  /** Opens the form for a new task, with a valid schedule and URL. */
  async function openEditor(t: TestContext) {
    const node = await startChainNode(t, { dump: [] });
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/new`);
    t.after(() => assert.deepEqual(pageErrors, []));
    const field = (label: string) => page.getByLabel(label, { exact: true });
    const submit = () => page.locator('button[type="submit"]').click();
    const targetUrl = (await node.client.get('key:dump')).callback.url;
    await field('Schedule').fill('@manual');
    await field('URL').fill(targetUrl);
    return {
      ...node,
      page,
      field,
      submit,
      targetUrl,
      readStorage: () => page.evaluate(() => JSON.stringify([{ ...sessionStorage }, { ...localStorage }])),
      /** Returns the request that the target has received. */
      async saveAndRun() {
        await submit();
        await page.getByRole('button', { name: 'Run now' }).click();
        await page.getByText(/^Run started/).waitFor();
        await node.clock.advance('1s');
        assert.equal(node.requests.length, 1);
        return node.requests.pop() ?? assert.fail();
      },
    };
  }

  test('a body reopens and arrives as it was typed', async (t) => {
    const { page, field, saveAndRun } = await openEditor(t);
    for (const body of ['a=1&b=2', 'a=1&b=2&c=3', '[INFO] hello', '"quoted"', '{"n": 1.0}']) {
      await field('Body').fill(body);
      assert.equal((await saveAndRun()).body, body);
      await page.goto(`${page.url()}/edit`);
      assert.equal(await field('Body').inputValue(), body);
    }
  });

  test('a draft survives a reload, without its credentials', async (t) => {
    const { page, field, targetUrl, calls, readStorage, saveAndRun } = await openEditor(t);
    await field('Name').fill('report');
    for (const [label, secret, harmless] of [
      ['URL', `${targetUrl}?token=${PASSWORD}`, targetUrl],
      ['URL', `${targetUrl}/${PASSWORD}0123456789`, targetUrl],
      ['URL', `http://me:${PASSWORD}@`, targetUrl],
      ['Body', `note=${PASSWORD}`, 'a=1'],
      ['Send alerts to', `${targetUrl}/${PASSWORD}`, ''],
      ['Headers', PASSWORD, 'x-team: billing'],
    ] as const) {
      await field(label).fill(secret);
      assert.doesNotMatch(await readStorage(), new RegExp(PASSWORD));
      await field(label).fill(harmless);
    }
    await field('Headers').fill(`authorization: ${PASSWORD}`);
    await page.getByRole('link', { name: 'Back' }).click();
    await page.getByRole('heading', { name: 'New task' }).waitFor({ state: 'detached' });
    await page.goBack();
    assert.equal(await field('Headers').inputValue(), `authorization: ${PASSWORD}`);
    assert.doesNotMatch(await readStorage(), new RegExp(PASSWORD));

    await page.reload();
    await page.getByText('so enter this again: Headers, Body.').waitFor();
    await assertAccessible(page, 'a restored draft');
    assert.equal(await field('Name').inputValue(), 'report');
    await field('Body').fill('a=1');
    await field('Headers').fill(`authorization: ${PASSWORD}`);
    const { body, headers } = await saveAndRun();
    assert.deepEqual([body, headers.authorization], ['a=1', PASSWORD]);
    assert.doesNotMatch(await readStorage(), /report/);

    await page.goto(`${page.url()}/edit`);
    await field('URL').fill(new URL('/other', targetUrl).href);
    assert.doesNotMatch(await readStorage(), new RegExp(PASSWORD));
    await page.reload();
    const edited = await saveAndRun();
    assert.deepEqual([calls.at(-1), edited.body, edited.headers.authorization], ['other', 'a=1', PASSWORD]);
  });

  test('after a lost response and a reload, a save creates no second task unasked', async (t) => {
    const { page, field, submit, client } = await openEditor(t);
    await field('Body').fill('a=1');
    await page.route('**/v1/tasks', (route) => route.fetch().then(() => route.abort()), { times: 1 });
    await Promise.all([page.waitForEvent('requestfailed', (request) => request.url().endsWith('/v1/tasks')), submit()]);
    await page.reload();
    await field('Body').fill('a=2');
    await submit();
    await page.getByText('An earlier save has already created a task').waitFor();
    await page.reload();
    await field('Body').fill('a=1');
    await submit();
    await page.waitForURL(/#\/tasks\/\d+$/);
    assert.equal((await Array.fromAsync(client.list())).length, 2);
  });

  test('all wrong fields are marked at once, and an error stays until its own field changes', async (t) => {
    const { page, field, submit, targetUrl } = await openEditor(t);
    const errors = page.locator('.field-problem');
    const wrong = { URL: 'example', Attempts: '0', 'Initial backoff': '3d', 'Timeout per attempt': '10' };
    for (const [label, value] of Object.entries(wrong)) await field(label).fill(value);
    await submit();
    await errors.first().waitFor();
    assert.deepEqual(await errors.allTextContents(), [
      'must be a whole URL, such as https://example.com/hook',
      'must be a whole number from 1 to 100',
      'must be from 0s to 24h',
      'must be a duration such as 30s or 2m',
    ]);

    const better = {
      URL: `${targetUrl}?a=\${secret:unknown}`,
      Attempts: '1',
      'Initial backoff': '1s',
      'Timeout per attempt': '',
    };
    for (const [label, value] of Object.entries(better)) await field(label).fill(value);
    await submit();
    await page
      .getByRole('alert')
      .getByText(/^URL: /)
      .waitFor();
    await field('Name').fill('report');
    await page.locator('.request').getByText('report').first().waitFor();
    assert.equal(await field('URL').getAttribute('aria-invalid'), 'true');
    await field('URL').fill(targetUrl);
    await page.getByRole('alert').waitFor({ state: 'detached' });
    assert.equal(await errors.count(), 0);
  });

  test('a variable that would not be replaced gets advice in the form’s words, before and after a save', async (t) => {
    const { page, field, submit, saveAndRun } = await openEditor(t);
    const advice = 'in the body would be sent literally: choose “are replaced everywhere”';
    await field('Body').fill(`day=\${run.date}`);
    await page.getByText(advice).waitFor();
    await submit();
    await page.getByRole('alert').getByText(advice).waitFor();
    assert.doesNotMatch(await page.locator('.editor-fields').innerText(), /--variables|"variables"/);
    await field('Variables').selectOption('all');
    assert.equal((await saveAndRun()).body, 'day=2027-01-01');
  });
});
