import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { startCallbackTarget } from '../embedded/callback-target.ts';
import { startRestartableNode } from '../embedded/restartable-node.ts';
import { sendJson } from '../harness/client.ts';
import { until } from '../harness/wait.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';

const browser = await openBrowser();
after(() => browser.close());

const START = '2027-01-01T00:30:00Z';
const ROOT_TOKEN = 'correct-horse-battery-staple';
const IN_UTC = { timezoneId: 'UTC' };
const ONE_ATTEMPT = { schedule: '@manual', retry: { attempts: 1 } };

const panel = (page: Page, name: string) => page.getByRole('region', { name, exact: true });
const textOf = async (page: Page, name: string): Promise<string> => (await panel(page, name).textContent()) ?? '';

async function signIn(page: Page, token: string): Promise<void> {
  await page.getByLabel('API token').fill(token);
  await page.getByRole('button', { name: 'Sign in' }).click();
}

async function retry(page: Page): Promise<void> {
  const response = page.waitForResponse('**/retry');
  await page.getByRole('button', { name: 'Retry', exact: true }).click();
  assert.ok((await response).ok());
}

test('each attempt is shown with the request that it sent', async (t) => {
  const { client, clock, target, url } = await startRestartableNode(t, START);
  target.respond = ({ path }) => (path === '/new' ? 204 : 500);
  const { id } = await client().create({ ...ONE_ATTEMPT, callback: { url: `${target.url}/old`, body: { n: 'one' } } });
  await client().run(id);
  await clock.advance('1s');
  const { page, pageErrors } = await openPage(t, browser, `${url()}/#/tasks/${id}/runs/1`);

  // A change that keeps the callback makes no new request.
  await client().update(id, { name: 'Renamed' });
  await retry(page);
  await clock.advance('1s');
  await panel(page, 'Attempts').getByText('Attempt 2 returned 500').waitFor();
  assert.match(await textOf(page, 'Sent request'), /\/old/);

  await client().update(id, { callback: { url: `${target.url}/new`, body: { n: 'two' } } });
  await retry(page);
  await clock.advance('1s');
  await panel(page, 'Attempts').getByText('Attempt 3 succeeded').waitFor();
  assert.match(await textOf(page, 'Sent request of attempts 1, 2'), /\/old.*"one"/s);
  assert.match(await textOf(page, 'Sent request of attempt 3'), /\/new.*"two"/s);
  assert.deepEqual(
    target.received.map(({ path, body }) => `${path} ${body}`),
    ['/old {"n":"one"}', '/old {"n":"one"}', '/new {"n":"two"}'],
  );
  await assertAccessible(page, 'run');
  assert.deepEqual(pageErrors, []);
});

test('a run that expires after a change shows only the request that was sent', async (t) => {
  const node = await startRestartableNode(t, START);
  node.target.respond = () => 500;
  const { task } = await node.put('old', { schedule: '@manual', give_up_after: '1h', retry: { backoff: '10m' } });
  await node.client().run(task.id);
  await node.clock.advance('1s');
  await node.client().pause(task.id);
  await node.client().update(task.id, { callback: { url: `${node.target.url}/new` } });
  await node.clock.advance('2h');
  await node.client().resume(task.id);
  await node.clock.advance('1s');
  const { page } = await openPage(t, browser, `${node.url()}/#/tasks/${task.id}/runs/1`);
  assert.match(await textOf(page, 'Sent request of attempt 1'), /\/old/);
  assert.equal(await page.getByText('/new').count(), 0);
  assert.deepEqual(
    node.target.received.map(({ path }) => path),
    ['/old'],
  );
});

test('a run that downtime made miss its start deadline gives that reason, and has no sent request', async (t) => {
  const target = await startCallbackTarget();
  const dataDir = mkdtempSync(join(tmpdir(), 'xcron-late-'));
  // A node on a test clock measures no downtime.
  let node = await startNode({ dataDir, token: ROOT_TOKEN });
  t.after(async () => {
    await Promise.all([node.stop(), target.close()]);
    removeOwn(dataDir);
  });
  /** Starts over if the machine is too slow to stop the node before the due time. */
  const stopOverDueTime = async (leadMs: number): Promise<string> => {
    const schedule = new Date(Date.now() + leadMs);
    const { id } = await node.client.create({ schedule, start_within: '1s', callback: { url: target.url } });
    await node.stop();
    const isInTime = Date.now() < schedule.getTime() - 2_000;
    await until(
      () => Date.now() > schedule.getTime() + 2_000,
      () => 'the clock stands still',
    );
    node = await startNode({ dataDir, token: ROOT_TOKEN });
    return isInTime ? id : stopOverDueTime(2 * leadMs);
  };
  const id = await stopOverDueTime(3_000);
  await until(
    async () => (await node.client.execution(id, 1))?.state === 'failed',
    () => 'the run was not missed',
  );
  const { page } = await openPage(t, browser, `${node.url}/#/tasks/${id}/runs/1`);
  await signIn(page, ROOT_TOKEN);
  assert.match(await textOf(page, 'Timeline'), /Queued while xcron was down/);
  assert.doesNotMatch((await page.getByRole('main').textContent()) ?? '', /no reason|sent request/i);
  assert.match(await textOf(page, 'Request'), /The run ended before a request was sent/);
  assert.ok(!target.received.some(({ headers }) => headers['webhook-id']?.includes(id)));
});

test('a backfilled run shows its due time', async (t) => {
  const node = await startRestartableNode(t, START);
  const { task } = await node.put('hourly', { schedule: '0 * * * *', misfire: 'skip' });
  await node.stopUntil('2027-01-01T01:40:00Z');
  await node.clock.advance('1s');
  const { page } = await openPage(t, browser, `${node.url()}/#/missed`, IN_UTC);
  await page.getByRole('button', { name: 'Backfill all' }).click();
  await page.getByRole('button', { name: 'Backfill 1 run' }).click();
  await page.getByText('1 run queued.').waitFor();
  await node.clock.advance('1s');
  await page.goto(`${node.url()}/#/tasks/${task.id}/runs/1`);
  await page.getByText('Due at 2027-01-01 01:00:00 UTC. Backfill requested at 2027-01-01 01:40:01 UTC').waitFor();
  assert.match(await textOf(page, 'Timeline'), /Requested01:40:01/);
  assert.deepEqual(
    node.target.received.map(({ headers }) => headers['webhook-id']),
    [`${task.id}-${Date.parse('2027-01-01T01:00:00Z')}`],
  );
});

test('a manual retry explains its wait, and is not attributed to who started the run', async (t) => {
  const target = await startCallbackTarget();
  t.after(target.close);
  const clock = movableClock(START);
  const { url, client, stop } = await startNode({ clock, token: ROOT_TOKEN });
  t.after(stop);
  const post = (path: string, body: object, token = ROOT_TOKEN) =>
    sendJson('POST', `${url}/v1/${path}`, body, { authorization: `Bearer ${token}` });
  const ana = await post('tokens', { name: 'ana', role: 'editor' });
  const ben = await post('tokens', { name: 'ben', role: 'editor' });
  const { id } = await client.create({ ...ONE_ATTEMPT, callback: { url: target.url } });
  target.respond = () => (target.received.length < 3 ? 500 : 204);
  await post(`tasks/${id}/run`, {}, ana.token);
  const { page } = await openPage(t, browser, `${url}/#/tasks/${id}/runs/1`);
  await signIn(page, ben.token);
  for (const attempt of [1, 2]) {
    await clock.advance('5m');
    await panel(page, 'Attempts').getByText(`Attempt ${attempt} returned 500`).waitFor();
    await retry(page);
  }
  await panel(page, 'Attempts').getByText('Attempt 3 succeeded').waitFor();
  assert.match(await textOf(page, 'Timeline'), /Attempt 1.*a manual retry5 min.*Attempt 2.*a manual retry5 min/);
  await page.getByText(/^Started manually at .* Requested by token ana/).waitFor();
  assert.doesNotMatch(await textOf(page, 'Attempts'), /ana/);
  await page.goto(`${url}/#/runs`);
  await page.getByText('10 min for a manual retry').waitFor();
  assert.equal(target.received.length, 3);
});

test('after a restart, Retry now on the page of a target ends the backoff of its runs', async (t) => {
  const node = await startRestartableNode(t, START);
  node.target.respond = () => 500;
  const { task } = await node.put('sync', { schedule: '@manual' });
  await node.client().run(task.id);
  await node.clock.advance('1s');
  // The backoff is random, and must outlast the rest of the test.
  for (;;) {
    const nextAt = (await node.client().execution(task.id, 1))?.next_attempt_at ?? assert.fail();
    if (Date.parse(nextAt) - node.clock.now().getTime() > 10_000) break;
    await node.clock.advance(nextAt);
  }
  const failures = node.target.received.length;
  await node.stopUntil('1s');
  await node.clock.advance('1s');
  node.target.respond = () => 204;
  const { page } = await openPage(t, browser, `${node.url()}/#/targets/${encodeURIComponent(node.target.url)}`);
  await page.getByText(/^no requests since/).waitFor();
  assert.equal(node.target.received.length, failures);
  await page.getByRole('button', { name: 'Retry now' }).click();
  await page.getByText('Retry requested').waitFor();
  await node.clock.advance('1s');
  assert.equal(node.target.received.length, failures + 1);
});
