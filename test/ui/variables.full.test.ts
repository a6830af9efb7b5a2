import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { VARIABLE_NAMES } from '../../src/tasks/variables/references.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';
import { startChainNode } from './chain-node.ts';

const YESTERDAY = `\${run.date-1d}`;

/** Starts a node on 1 January 2027, on which `upload` runs after `dump` at 02:00, and opens the page of `dump`. */
async function start(t: TestContext) {
  const browser = await openBrowser();
  t.after(() => browser.close());
  const node = await startChainNode(t, { dump: [], upload: ['dump'] });
  const dump = (await node.client.get('key:dump')) ?? assert.fail();
  const { page, pageErrors } = await openPage(t, browser, node.pageOf('dump'));
  return {
    ...node,
    page,
    pageErrors,
    dumpUrl: dump.callback.url,
    button: (name: string) => page.getByRole('button', { name, exact: true }),
  };
}

test('the editor names the variables and keeps them as typed, and the pages show their values', async (t) => {
  const { page, pageErrors, pageOf, client, clock, calls, dumpUrl, button } = await start(t);
  const url = `${dumpUrl}/\${run.year}?day=${YESTERDAY}`;
  const urlField = page.getByLabel('URL', { exact: true });
  await page.goto(`${pageOf('dump')}/edit`);
  await urlField.fill(`${dumpUrl}?day=\${run.dat}`);
  await page.getByLabel('Variables').selectOption('url');
  await button('Save the changes').click();
  await page.locator('.field-problem', { hasText: 'did you mean' }).waitFor();
  const hint = await page.locator('.field-hint', { hasText: 'run.unix_ms' }).innerText();
  const names = [...hint.matchAll(/\{run\.(\w+)\}/g)].map(([, name]) => name);
  assert.deepEqual(names, VARIABLE_NAMES);
  await assertAccessible(page, 'the editor with variables');

  await urlField.fill(url);
  await page.getByLabel('Headers', { exact: true }).fill(`x-day: ${YESTERDAY}`);
  await page.getByLabel('Body').fill(`{"at": "\${run.unix:number}"}`);
  await page.getByLabel('Variables').selectOption('all');
  await page.getByRole('region', { name: 'Next values' }).getByText(`${YESTERDAY} = 2026-12-31`).waitFor();
  await button('Save the changes').click();
  await page.getByRole('definition').getByText(url).waitFor();
  await page.getByRole('list', { name: 'Upcoming runs' }).getByText(`${YESTERDAY} = 2026-12-31`).waitFor();
  assert.equal((await client.get('key:dump'))?.callback.url, url);

  await clock.advance('121m');
  assert.equal(calls[0], 'dump/2027?day=2026-12-31');
  await page.goto(`${pageOf('dump')}/runs/1`);
  const sent = page.getByRole('region', { name: 'Sent request' });
  await sent.getByText(`${dumpUrl}/2027?day=2026-12-31`).waitFor();
  await sent.getByText('x-day: 2026-12-31').waitFor();
  await sent.getByText(`"at": ${Date.UTC(2027, 0, 1, 2) / 1_000}`).waitFor();
  await page.goto(`${pageOf('dump')}/edit`);
  assert.equal(await urlField.inputValue(), url);
  assert.equal(await page.getByLabel('Variables').inputValue(), 'all');
  assert.deepEqual(pageErrors, []);
});

test('the editor saves a literal variable only on request, also in a copy', async (t) => {
  const { page, pageErrors, pageOf, client, dumpUrl, button } = await start(t);
  const url = `${dumpUrl}?day=${YESTERDAY}`;
  const confirmAndSave = async (save: string): Promise<void> => {
    await button(save).click();
    await page.locator('.field-problem', { hasText: 'would be sent literally' }).waitFor();
    await button('Send the text as it is').click();
    await button(save).click();
    await page.getByRole('definition').getByText(url).waitFor();
  };
  await page.goto(`${pageOf('dump')}/edit`);
  await page.getByLabel('URL', { exact: true }).fill(url);
  await confirmAndSave('Save the changes');
  assert.equal((await client.get('key:dump'))?.variables, 'off');
  await page.getByLabel('More actions').click();
  await page.getByText('Duplicate').click();
  await confirmAndSave('Create the task');
  assert.deepEqual(pageErrors, []);
});

test('the editor sets and clears the alert threshold, and the task’s page counts towards it', async (t) => {
  const { page, pageErrors, pageOf, client, clock, statuses, button, dumpUrl } = await start(t);
  await client.update('key:dump', { on_failure: { url: `${dumpUrl}-alert` } });
  const save = async (threshold: string): Promise<void> => {
    await page.goto(`${pageOf('dump')}/edit`);
    await page
      .getByRole('group', { name: 'Alerts' })
      .getByLabel(/^Alert after/)
      .fill(threshold);
    await button('Save the changes').click();
  };
  await save('101');
  await page.getByRole('group', { name: 'Alerts' }).locator('.field-problem', { hasText: '100' }).waitFor();
  await save('3');
  await page.getByRole('region', { name: 'Task details' }).waitFor();
  statuses.set('dump', 400);
  await clock.advance('121m');
  await page.getByText('1 of 3').waitFor();
  await clock.advance('24h');
  await page.getByText('2 of 3').waitFor();
  await clock.advance('24h');
  await page.getByText('3 (3 so far)').waitFor();
  assert.equal(await page.getByText(/\d of 3/).count(), 0);
  await save('');
  await page.getByRole('region', { name: 'Task details' }).waitFor();
  assert.equal((await client.get('key:dump'))?.alert_after, null);
  assert.deepEqual(pageErrors, []);
});

test('the advice for a missed upstream run with variables is a repair, which sends the missed day', async (t) => {
  const { page, pageErrors, pageOf, client, clock, calls, dumpUrl, button } = await start(t);
  await client.update('key:dump', { variables: 'url', callback: { url: `${dumpUrl}?day=${YESTERDAY}` } });
  await client.pause('key:dump');
  await clock.advance('4h');
  await client.resume('key:dump');
  await page.goto(pageOf('upload'));
  await button('Repair …').click();
  await button('Start').click();
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await clock.advance('1m');
  assert.deepEqual(calls, ['dump?day=2026-12-31', 'upload']);
  assert.deepEqual(pageErrors, []);
});

test('after a failure with variables, Run now is in the menu, and Retry remains after it', async (t) => {
  const { page, pageErrors, client, clock, calls, statuses, dumpUrl, button } = await start(t);
  await client.update('key:dump', { variables: 'url', callback: { url: `${dumpUrl}?at=\${run.hour}` } });
  statuses.set('dump?at=02', 400);
  await clock.advance('3h');
  await button('Retry run 1').waitFor();
  assert.equal(await button('Run now').isVisible(), false);
  await page.getByLabel('More actions').click();
  await button('Run now').click();
  await page.getByText('To repair an earlier time, retry or backfill its run.').waitFor();
  await clock.advance('1m');
  await page.getByRole('link', { name: 'Run 2', exact: true }).waitFor();
  statuses.clear();
  await button('Retry run 1').click();
  await page.getByText('Retry requested.').waitFor();
  await clock.advance('1m');
  assert.deepEqual(calls, ['dump?at=02', 'dump?at=03', 'dump?at=02', 'upload']);
  assert.deepEqual(pageErrors, []);
});
