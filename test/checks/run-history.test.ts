import assert from 'node:assert/strict';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser } from 'playwright-core';
import { createTask, readJson, sendJson } from '../harness/client.ts';
import { type NatsCluster, openNatsCluster } from '../harness/nats-cluster.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

/** Tests the debugger's explanations and stored history in a browser, on a three-node cluster. */

const MEMBERS = ['n1', 'n2', 'n3'];

describe('the history of tasks and runs', () => {
  let browser: Browser;
  let cluster: NatsCluster;
  let sink: Sink;

  const urlOf = (path = ''): string => cluster.node('n1').url + path;
  const open = (t: TestContext, actor: string, colorScheme: 'light' | 'dark' = 'light') =>
    openPage(t, browser, urlOf(`/debug#actor=${actor}`), { viewport: { width: 1440, height: 900 }, colorScheme });
  const post = (path: string, body = {}) => sendJson('POST', urlOf(path), body);

  before(async () => {
    browser = await openBrowser();
    sink = await openSink(({ path, attempt }) => ({ status: path === '/flaky' && attempt < 3 ? 500 : 200 }));
    cluster = await openNatsCluster(MEMBERS);
    await cluster.leader();
  });
  after(async () => {
    await browser?.close();
    await cluster?.close();
    await sink?.close();
  });

  test('a task behind a rate limit names the limit and links to it', async (t) => {
    await post('/v1/cluster/set-limit', { name: 'mail', rate: '1/h' });
    const { taskId } = await createTask(urlOf(), { schedule: '@every 1s', limit: 'mail', callback: { url: sink.url } });
    const { page, pageErrors } = await open(t, `task:${taskId}`);
    await page.locator('.actor-status', { hasText: 'is queued behind rate limit mail' }).waitFor();
    await assertAccessible(page, 'a blocked task');
    await page.getByRole('link', { name: 'Limit mail' }).click();
    await page.getByRole('heading', { name: 'mail' }).waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('a task leads to its run, and to the worker that is not connected', async (t) => {
    const { taskId } = await createTask(urlOf(), { schedule: DISTANT_CRON, callback: { url: 'xcron://app/send' } });
    await post(`/v1/tasks/${taskId}/run`);
    const { page, pageErrors } = await open(t, `task:${taskId}`);
    const status = page.locator('.actor-status');
    await status.getByRole('link', { name: 'Run 1' }).click();
    await page.getByRole('heading', { name: 'Run 1 of' }).waitFor();
    await status.getByRole('link', { name: 'Worker xcron://app' }).click();
    await status.filter({ hasText: /No process is connected|waits for a process to connect/ }).waitFor();
    assert.deepEqual(pageErrors, []);
  });

  test('a run that failed twice is stepped through after all nodes have restarted', async (t) => {
    const callback = { url: `${sink.url}/flaky`, headers: { 'x-api-key': 's3cret' } };
    const { taskId } = await createTask(urlOf(), { schedule: DISTANT_CRON, callback, retry: { backoff: '1s' } });
    await post(`/v1/tasks/${taskId}/run`);
    await until(
      async () =>
        (await readJson<{ state: string }>(urlOf(`/v1/tasks/${taskId}/executions/1`))).value.state === 'succeeded',
      () => 'the run has not succeeded',
    );
    await Promise.all(MEMBERS.map((node) => cluster.kill(node, 'SIGKILL')));
    await Promise.all(MEMBERS.map((node) => cluster.start(node)));

    const { page, pageErrors } = await open(t, `run:${taskId}/1`, 'dark');
    await page.getByRole('option', { name: /REQUEST/ }).click();
    await page.getByText('after event 1').waitFor();
    const steps = [
      ['attempting', /x-api-key\s+hidden/],
      ['waiting', /status\s+500.*failures\s+0 → 1/s],
      ['attempting', /attempt\s+1 → 2/],
      ['waiting', /failures\s+1 → 2/],
      ['attempting', /attempt\s+2 → 3/],
      ['succeeded', /status\s+200.*open → succeeded/s],
    ] as const;
    for (const [state, fields] of steps) {
      await page.keyboard.press('ArrowRight');
      await page.locator(`.statechart [data-state="${state}"][data-highlighted="true"]`).waitFor();
      assert.match(await page.getByRole('region', { name: 'Fields' }).innerText(), fields);
    }
    await assertAccessible(page, 'a past event of a run');
    assert.deepEqual(pageErrors, []);
  });
});
