import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Locator, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { runUrl } from '../../src/ui/route.ts';
import { createTask, readJson, sendJson } from '../harness/client.ts';
import { type NatsCluster, openNatsCluster } from '../harness/nats-cluster.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { startHttpTarget } from '../node/delivery/http/test-servers.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

/** Tests the inspector in a browser, on a three-node cluster. */

const MEMBERS = ['n1', 'n2', 'n3'];

/** Waits until the state is highlighted, and checks that it is visible without scrolling. */
async function waitForState(page: Page, state: string): Promise<void> {
  const lit = page.locator(`.statechart [data-state="${state}"][data-highlighted="true"]`);
  await lit.waitFor();
  const box = await lit.boundingBox();
  const frame = await page.locator('.statechart').boundingBox();
  assert.ok(box !== null && frame !== null);
  assert.ok(box.x >= frame.x && box.x + box.width <= frame.x + frame.width, `${state} is within the diagram's width`);
  assert.ok(box.y >= frame.y && box.y + box.height <= Math.min(900, frame.y + frame.height), `${state} is in view`);
}

async function tabTo(page: Page, target: Locator): Promise<void> {
  await target.waitFor();
  for (let presses = 0; (await target.and(page.locator(':focus')).count()) === 0; presses += 1) {
    assert.ok(presses < 100, `the Tab key reaches ${target}`);
    await page.keyboard.press('Tab');
  }
}

const statusOf = (page: Page, text: RegExp) => page.locator('.actor-status', { hasText: text });
const listed = (page: Page, group: string, name: string | RegExp) =>
  page.getByRole('region', { name: group, exact: true }).getByRole('link', { name });
const selectMachine = (page: Page, machine: string): Promise<void> =>
  page.locator(`.actor-machines a[href$="machine=${machine}"]`).click();
const eventNames = (page: Page): Promise<string[]> => page.locator('.actor-events code').allInnerTexts();

describe('the inspector', () => {
  let browser: Browser;
  let cluster: NatsCluster;
  let sink: Sink;
  let url: string;

  const open = (t: TestContext, hash: string) =>
    openPage(t, browser, `${url}/debug${hash}`, { viewport: { width: 1440, height: 900 } });
  const post = (path: string) => sendJson('POST', url + path);

  before(async () => {
    browser = await openBrowser();
    sink = await openSink(({ path, attempt }) => ({
      status: path === '/flaky' && attempt === 1 ? 500 : 200,
      delayMs: path === '/slow' ? 6_000 : 0,
    }));
    cluster = await openNatsCluster(MEMBERS);
    const leader = await cluster.leader();
    url = cluster.node(MEMBERS.find((node) => node !== leader) ?? '').url;
  });
  after(async () => {
    await browser?.close();
    await cluster?.close();
    await sink?.close();
  });

  test('a task is found among many and followed live, and a finished run is stepped through', async (t) => {
    const task = { schedule: DISTANT_CRON, callback: { url: `${sink.url}/flaky` }, retry: { backoff: '1s' } };
    const { taskId } = await createTask(url, { ...task, name: 'Quarterly report' });
    await Promise.all(Array.from({ length: 200 }, (_, index) => createTask(url, { ...task, name: `Task ${index}` })));
    await post(`/v1/tasks/${taskId}/run`);
    const readState = async () => (await readJson<{ state: string }>(`${url}/v1/tasks/${taskId}/executions/1`)).value;
    await until(
      async () => (await readState()).state === 'succeeded',
      () => 'the run has not succeeded',
    );

    const { page, pageErrors } = await open(t, '');
    await waitForState(page, 'leader');
    await page.getByLabel('Search actors').fill('quarterly');
    await listed(page, 'Tasks', /^Quarterly report/).click();
    await waitForState(page, 'scheduled');
    await post(`/v1/tasks/${taskId}/pause`);
    await waitForState(page, 'paused');
    await page.locator('.actor-events code', { hasText: 'PAUSE' }).waitFor();

    // From here on, only the keyboard is used.
    await tabTo(page, listed(page, 'Runs', /^Quarterly report #1/));
    await page.keyboard.press('Enter');
    await waitForState(page, 'succeeded');
    assert.deepEqual(await eventNames(page), ['REQUEST', 'CLAIM', 'RETRY', 'CLAIM', 'SUCCEED']);
    for (const state of ['succeeded', 'attempting', 'waiting']) {
      await page.keyboard.press('ArrowLeft');
      await waitForState(page, state);
    }
    await page.reload();
    await page.getByRole('option', { name: /RETRY/, selected: true }).waitFor();
    assert.equal(await page.locator('.statechart-arrow[data-taken="true"]').count(), 1);
    await page.getByRole('region', { name: 'Payload' }).getByText('500', { exact: true }).waitFor();
    await page.getByRole('region', { name: 'Context' }).locator('ins').first().waitFor();
    for (const colorScheme of ['light', 'dark'] as const) {
      await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
      await assertAccessible(page, `a run, ${colorScheme}`);
    }
    await tabTo(page, page.getByRole('listbox'));
    for (const key of ['Home', 'ArrowDown', 'ArrowDown']) await page.keyboard.press(key);
    await tabTo(page, page.getByRole('link', { name: 'attempt 1: HTTP 500' }));
    await page.keyboard.press('Enter');
    await waitForState(page, 'responded');

    await page.goto(`${url}/debug#actor=run:${taskId}/2`);
    await page.getByText('This run does not exist').waitFor();
    await page.goto(`${url}/debug#actor=run:x`);
    await page.getByText('This link does not name an actor').waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the events of a node or task are listed only when all of their sources have responded', async (t) => {
    const { taskId } = await createTask(url, { schedule: DISTANT_CRON, callback: { url: sink.url } });
    const cases = [
      { hash: 'node:n1&machine=node', early: /trace\?.*machine=node/, late: /trace\?.*machine=raft-role/ },
      { hash: `task:${taskId}`, early: new RegExp(`tasks/${taskId}/events`), late: /tasks\/\w+\/executions/ },
    ];
    for (const { hash, early, late } of cases) {
      const { page, pageErrors } = await open(t, '#actor=run:x');
      const released = Promise.withResolvers<void>();
      await page.route(late, (route) => released.promise.then(() => route.continue()));
      const [response] = await Promise.all([page.waitForResponse(early), page.goto(`${url}/debug#actor=${hash}`)]);
      await response.finished();
      await page.evaluate('new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))');
      assert.deepEqual(await eventNames(page), [], hash);
      released.resolve();
      await page.locator('.actor-events code').first().waitFor();
      assert.deepEqual(pageErrors, []);
      await page.close();
    }
  });

  test('an attempt in flight is read from the node that sends it', async (t) => {
    const { page, pageErrors } = await open(t, '');
    const { taskId } = await createTask(url, { schedule: DISTANT_CRON, callback: { url: `${sink.url}/slow` } });
    await post(`/v1/tasks/${taskId}/run`);
    await page.goto(`${url}/debug#actor=run:${taskId}/1&machine=attempt`);
    await waitForState(page, 'requesting');
    await waitForState(page, 'responded');
    assert.deepEqual(pageErrors, []);
  });

  test('a target is followed into an outage, in the inspector and in a live trace', async (t) => {
    const target = `http://127.0.0.1:${await reservePort()}`;
    const { page, pageErrors } = await open(t, `#actor=target:${encodeURIComponent(target)}`);
    await waitForState(page, 'up');
    await createTask(url, { schedule: '@every 1s', callback: { url: `${target}/hook` } });
    await waitForState(page, 'down');
    assert.deepEqual(await eventNames(page), ['FALL']);

    await page.getByRole('button', { name: 'Watch the cluster' }).click();
    await page.getByRole('button', { name: `${target} down` }).waitFor();
    await page.getByRole('link', { name: 'Live actors' }).click();
    await listed(page, 'Targets', /down$/).click();
    await waitForState(page, 'down');
    assert.equal(await page.getByRole('dialog').count(), 0, 'the page keeps the trace, so it needs no warning');
    assert.deepEqual(pageErrors, []);
  });

  test('the shutdown of another member is shown after it has stopped', async (t) => {
    const member = MEMBERS.find((node) => cluster.node(node).url !== url) ?? '';
    const { page, pageErrors } = await open(t, `#actor=node:${member}&machine=shutdown`);
    await statusOf(page, /^no actor/).waitFor();
    await cluster.kill(member, 'SIGTERM');
    await statusOf(page, /^unreachable/).waitFor();
    await page.getByRole('option', { name: /→ drainingCallbacks/ }).click();
    await waitForState(page, 'drainingCallbacks');
    await page.keyboard.press('Escape');
    await cluster.start(member);
    await statusOf(page, /^no actor/).waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('the machines of another member are shown, and a dead member is unreachable', async (t) => {
    const leader = await cluster.leader();
    url = cluster.node(MEMBERS.find((node) => node !== leader) ?? '').url;
    const { page, pageErrors } = await open(t, `#actor=node:${leader}`);
    await waitForState(page, 'leader');
    await page
      .locator('.actor-events code', { hasText: /^VOTES_WON$/ })
      .first()
      .waitFor();
    await assertAccessible(page, 'a node');
    await selectMachine(page, 'node');
    await waitForState(page, 'serving');
    await selectMachine(page, 'leader-term');
    await waitForState(page, 'active');
    for (const machine of ['shutdown', 'state-repair', 'state-transfer', 'fencing']) {
      await selectMachine(page, machine);
      await page.getByRole('region', { name: `Diagram of ${machine}` }).waitFor();
      await statusOf(page, /^no actor/).waitFor();
    }

    await selectMachine(page, 'raft-role');
    await cluster.kill(leader, 'SIGKILL');
    await statusOf(page, /^unreachable/).waitFor();
    assert.equal(await page.locator('[data-highlighted="true"]').count(), 0);
    await listed(page, 'Nodes', `${leader} unreachable`).waitFor();
    await listed(page, 'Nodes', `${await cluster.leader()} leader`).click();
    await waitForState(page, 'leader');

    await page.setViewportSize({ width: 390, height: 844 });
    await page.emulateMedia({ colorScheme: 'dark' });
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 390);
    await assertAccessible(page, 'on a phone, in dark mode');
    assert.deepEqual(pageErrors, []);
  });
});

test('a namespace token inspects only its own tasks and targets, and a lost node leaves no state lit', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-inspector-'));
  const rootToken = 'correct-horse-battery-staple';
  const node = await startNodeProcess(folder, { environment: { XCRON_API_TOKEN: rootToken } });
  t.after(async () => {
    await node.kill('SIGKILL');
    removeOwn(folder);
  });
  const post = (path: string, body: object) =>
    sendJson('POST', node.url + path, body, { authorization: `Bearer ${rootToken}` });
  const callback = { url: `http://127.0.0.1:${await reservePort()}/hook` };
  await post('/v1/namespaces/mail/tasks', { name: 'Newsletter', schedule: '@every 1s', callback });
  const other = await post('/v1/tasks', { name: 'Payroll', schedule: DISTANT_CRON, callback });
  const { token } = await post('/v1/tokens', { name: 'mail', role: 'viewer', namespace: 'mail' });

  const browser = await openBrowser();
  t.after(() => browser.close());
  const { page, pageErrors } = await openPage(t, browser, `${node.url}/debug#actor=task:${other.id}`);
  await page.getByLabel('API token').fill(token);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByText('This task does not exist').waitFor();
  await listed(page, 'Tasks', /^mail\/Newsletter/).waitFor();
  assert.equal(await page.getByText('Payroll').count(), 0);
  await listed(page, 'Targets', /down$/).click();
  await waitForState(page, 'down');
  await listed(page, 'Nodes', 'n1 leader').click();
  await waitForState(page, 'leader');
  await node.kill('SIGKILL');
  await statusOf(page, /^no data/).waitFor();
  assert.equal(await page.locator('[data-highlighted="true"]').count(), 0);
  assert.deepEqual(pageErrors, []);
});

test('the inspector explains a hanging attempt, a stopped run and an outage of NATS', async (t) => {
  const browser = await openBrowser();
  t.after(() => browser.close());
  const target = await startHttpTarget(t, () => {});
  const cluster = await openNatsCluster(MEMBERS);
  t.after(() => cluster.close());
  const { url } = cluster.node('n2');
  const { page, pageErrors } = await openPage(t, browser, `${url}/debug`);
  const callback = { url: target.url };
  for (const [fields, timing] of [
    [{ name: 'Automatic' }, /Running for \d+ s\. Timeout: 10 min, extensible\./],
    [{ name: 'Explicit', timeout: '5m' }, /Running for \d+ s\. Timeout: 5 min\./],
  ] as const) {
    const { taskId } = await createTask(url, { schedule: DISTANT_CRON, callback, ...fields });
    await sendJson('POST', `${url}/v1/tasks/${taskId}/run`);
    for (const path of [runUrl(taskId, 1), `debug#actor=task:${taskId}`, `debug#actor=run:${taskId}/1`]) {
      await page.goto(`${url}/${path}`);
      await page.getByText(timing).waitFor();
    }
    await sendJson('POST', `${url}/v1/tasks/${taskId}/executions/1/cancel`);
    await statusOf(page, /Run 1 was stopped by \S/).waitFor();
  }

  await createTask(url, { name: 'Overdue', schedule: '@every 5s', callback });
  await listed(page, 'Tasks', /^Overdue/).click();
  // The next run leaves no room for an extension.
  await statusOf(page, /Timeout: 30 s\./).waitFor();
  await cluster.nats.kill('SIGKILL');
  await page
    .getByRole('alert')
    .filter({ hasText: /No quorum.*n2 reports: .*NATS/ })
    .waitFor();
  await page.reload();
  await statusOf(page, /queued because there is no leader\. n2 reports: .*NATS/).waitFor();
  for (const [name, row] of Object.entries({ Tasks: /^Overdue/, Runs: /^Explicit #1/, Targets: /^127/ })) {
    await listed(page, name, row).waitFor();
    await page.getByRole('region', { name, exact: true }).getByText('Last known state').waitFor();
  }
  assert.equal(await page.getByRole('link', { name: 'Cluster page' }).getAttribute('href'), './#/cluster');
  await assertAccessible(page, 'without a leader');
  await page.goto(`${url}/debug#actor=node:n2&machine=node`);
  await page.getByRole('region', { name: 'Context' }).getByText(/NATS/).waitFor();
  await page.setViewportSize({ width: 390, height: 844 });
  assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 390);
  assert.deepEqual(pageErrors, []);
});
