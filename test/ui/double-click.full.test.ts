import assert from 'node:assert/strict';
import { after, type TestContext, test } from 'node:test';
import type { Locator, Page } from 'playwright-core';
import { BULK_BATCH_SIZE } from '../../src/ui/api/client.ts';
import { startRestartableNode } from '../embedded/restartable-node.ts';
import { openBrowser, openPage } from './browser.ts';

const browser = await openBrowser();
after(() => browser.close());

const button = (page: Page, name: string | RegExp) => page.getByRole('button', { name, exact: true });

/** Clicks again as soon as `successor` is shown. The page's timers stand still, so the machine's speed does not matter. */
async function doubleClick(control: Locator, successor: Locator): Promise<void> {
  const page = control.page();
  await control.hover();
  const { x, y, width, height } = (await control.boundingBox()) ?? assert.fail();
  const click = () => page.mouse.click(x + width - 15, y + height / 2);
  const setTimer = await page.evaluateHandle('setTimeout');
  await page.evaluate('window.setTimeout = () => 0');
  await click();
  await successor.waitFor();
  await click();
  await page.evaluate((original) => Object.assign(globalThis, { setTimeout: original }) && null, setTimer);
}

/** Holds the page's next requests to the path, until the returned function is called. */
async function holdRequests(page: Page, path: string): Promise<() => void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  await page.route(`**/${path}`, (route) => promise.then(() => route.continue()));
  return resolve;
}

/** Opens the dialog that backfills three tasks, each of which has missed two runs. */
async function openBackfill(t: TestContext) {
  const node = await startRestartableNode(t, '2027-01-01T00:30:00Z');
  for (const key of ['a', 'b', 'c']) await node.put(key, { schedule: '0 * * * *', misfire: 'skip' });
  await node.stopUntil('2027-01-01T02:30:00Z');
  await node.clock.advance('1s');
  const { page } = await openPage(t, browser, `${node.url()}/#/missed`);
  await button(page, 'Backfill all').click();
  const confirm = button(page, 'Backfill 6 runs');
  await confirm.waitFor();
  return { node, page, confirm, release: await holdRequests(page, 'backfill') };
}

test('a double click on the confirm button of a backfill sends every run', async (t) => {
  const { node, page, confirm, release } = await openBackfill(t);
  await doubleClick(confirm, button(page, 'Stop'));
  release();
  await page.getByText('6 runs queued.').waitFor();
  await node.clock.advance('1m');
  assert.deepEqual(node.target.received.map(({ path }) => path).sort(), ['/a', '/a', '/b', '/b', '/c', '/c']);
});

const STOPS: Readonly<Record<string, (page: Page) => Promise<unknown>>> = {
  'its button': (page) => button(page, 'Stop').click(),
  Escape: (page) => page.keyboard.press('Escape'),
  navigation: (page) => page.evaluate("new Promise((go) => { onhashchange = () => go(); location.hash = '#/tasks'; })"),
};

for (const [name, stop] of Object.entries(STOPS))
  test(`a backfill that is stopped by ${name} says how far it got`, async (t) => {
    const { node, page, confirm, release } = await openBackfill(t);
    await confirm.click();
    await stop(page);
    release();
    await page.getByText('Stopped: 2 runs queued.').waitFor();
    await node.clock.advance('1m');
    assert.equal(node.target.received.length, 2);
    await button(page, 'Close').click();
    await page.getByRole('dialog').waitFor({ state: 'detached' });
  });

const FAILURES = BULK_BATCH_SIZE + 1;

/** Opens the dialog that retries or discards the dead letters of two batches. */
async function openFailures(t: TestContext, verb: string) {
  const node = await startRestartableNode(t, '2027-01-01T00:00:00Z');
  node.target.respond = () => 400;
  const task = { schedule: '2027-01-01T00:01:00Z', callback: { url: node.target.url } };
  await node.client().putAll(Array.from({ length: FAILURES }, (_, at) => ({ ...task, key: `task-${at}` })));
  await node.clock.advance('2m');
  node.target.respond = () => 204;
  const { page } = await openPage(t, browser, `${node.url()}/#/failed`);
  await button(page, `${verb} all`).click();
  const release = await holdRequests(page, `dead-letters/${verb.toLowerCase()}`);
  return { node, page, confirm: button(page, `${verb} ${FAILURES} runs`), release };
}

for (const [verb, past, resent] of [
  ['Retry', 'retried', 1],
  ['Discard', 'discarded', 0],
] as const) {
  test(`a double click on ${verb} reaches the runs of all batches`, async (t) => {
    const { node, page, confirm, release } = await openFailures(t, verb);
    await doubleClick(confirm, button(page, 'Stop'));
    release();
    await page.getByText(`${FAILURES} runs were ${past}.`).waitFor();
    await node.clock.advance('1m');
    assert.equal(node.target.received.length, FAILURES + resent * FAILURES);
    assert.deepEqual(await Array.fromAsync(node.client().failures()), []);
  });

  test(`a stopped ${verb} ends after its batch, and says how far it got`, async (t) => {
    const { node, page, confirm, release } = await openFailures(t, verb);
    await confirm.click();
    await button(page, 'Stop').click();
    release();
    await page.getByText(`Stopped: ${BULK_BATCH_SIZE} runs were ${past}.`).waitFor();
    await node.clock.advance('1m');
    assert.equal(node.target.received.length, FAILURES + resent * BULK_BATCH_SIZE);
    assert.equal((await Array.fromAsync(node.client().failures())).length, 1);
  });
}

test('a double click on Pause leaves a job type paused, and a later click resumes it', async (t) => {
  const node = await startRestartableNode(t, '2027-01-01T00:00:00Z');
  await node.client().enqueue({ app: 'shop', job: 'mail' });
  const { page } = await openPage(t, browser, `${node.url()}/#/jobs`);
  const writes: string[] = [];
  page.on('request', (request) => request.method() === 'POST' && writes.push(new URL(request.url()).pathname));
  await doubleClick(button(page, 'Pause mail'), button(page, 'Resume mail'));
  await page.reload();
  await button(page, 'Resume mail').click();
  await button(page, 'Pause mail').click();
  await button(page, 'Resume mail').waitFor();
  assert.deepEqual(
    writes,
    ['pause', 'resume', 'pause'].map((verb) => `/v1/cluster/${verb}-jobs`),
  );
});
