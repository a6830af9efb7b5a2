import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import { type Browser, errors } from 'playwright-core';
import { createTask, sendJson } from '../harness/client.ts';
import { type NatsCluster, openNatsCluster } from '../harness/nats-cluster.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

/** Tests the dashboard of a cluster of real processes in Chromium. */

let browser: Browser;
let cluster: NatsCluster;
let sink: Sink;
before(async () => {
  // Start sequentially, because a starting browser takes CPU time that the nodes need to keep their leader.
  browser = await openBrowser();
  sink = await openSink();
  cluster = await openNatsCluster(['n1', 'n2', 'n3']);
});
after(async () => {
  await browser?.close();
  await cluster?.close();
  await sink?.close();
});

const EVERY_SECOND = { schedule: '@every 1s' };

test('the cluster page transfers leadership, drains a node, and updates without a reload', async (t) => {
  const { page, pageErrors } = await openPage(t, browser, `${cluster.node('n2').url}/#/cluster`);
  const leaderRow = page.getByRole('row').filter({ has: page.getByText('leader', { exact: true }) });
  await leaderRow.waitFor();
  await page.getByText('live', { exact: true }).waitFor();
  await assertAccessible(page, 'cluster');
  const dialog = page.getByRole('dialog');
  const leader = (await leaderRow.locator('strong').textContent()) ?? '';
  const next = ['n1', 'n2', 'n3'].find((nodeId) => nodeId !== leader) ?? '';
  await page.getByRole('button', { name: `Make leader: ${next}` }).click();
  await dialog.getByText('Writes are delayed by a few tens of milliseconds').waitFor();
  await assertAccessible(page, 'what will happen');
  await dialog.getByRole('button', { name: `Make ${next} the leader` }).click();
  await dialog.getByText(`${next} is the leader.`).waitFor();
  await dialog.getByRole('button', { name: 'Close' }).click();
  await leaderRow.filter({ hasText: next }).waitFor();
  await page.getByText('a leader was elected for term').first().waitFor();

  await page.getByRole('button', { name: `Drain: ${leader}` }).click();
  await dialog.getByRole('button', { name: `Drain ${leader}` }).click();
  await dialog.getByText(`${leader} is drained.`).waitFor();
  await dialog.getByRole('button', { name: 'Close' }).click();
  await page.getByRole('button', { name: `Undrain: ${leader}` }).waitFor();
  await page.getByRole('button', { name: `Remove: ${next}` }).click();
  await page.keyboard.press('Escape');
  await dialog.waitFor({ state: 'hidden' });
  assert.deepEqual(pageErrors, []);
});

test('the dashboard pauses a single task, and pauses and resumes all scheduling', async (t) => {
  const { url } = cluster.node('n1');
  const callback = { url: sink.url };
  const [pausedTask, other] = await Promise.all([
    createTask(url, { ...EVERY_SECOND, name: 'held', callback }),
    createTask(url, { ...EVERY_SECOND, name: 'other', callback }),
  ]);
  const countFires = (taskId: string): number => sink.received.filter((one) => one.taskId === taskId).length;
  const waitForFires = (taskId: string, more: number): Promise<void> => {
    const before = countFires(taskId);
    return until(
      () => countFires(taskId) >= before + more,
      () => `${countFires(taskId)} fires`,
    );
  };
  await waitForFires(pausedTask.taskId, 1);
  const { page, pageErrors } = await openPage(t, browser, `${url}/#/tasks/${pausedTask.taskId}`);
  await page.getByRole('button', { name: 'Pause', exact: true }).click();
  await page.getByText('Paused. No runs start until you resume it.').waitFor();
  const paused = countFires(pausedTask.taskId);
  await waitForFires(other.taskId, 2);
  assert.equal(countFires(pausedTask.taskId), paused);

  await page.getByRole('link', { name: 'Cluster' }).click();
  await page.getByRole('button', { name: 'Pause all scheduling' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByRole('button', { name: 'Pause all scheduling' }).click();
  // Match the whole sentence: the preceding confirmation prompt also contains "nothing is sent", while callbacks are
  // still sent.
  await dialog.getByText('All scheduling is paused: nothing is sent.').waitFor();
  const total = sink.received.length;
  await dialog.getByRole('button', { name: 'Close' }).click();
  await page.getByText('All scheduling is paused', { exact: true }).waitFor();
  assert.equal(await page.getByText(/all scheduling is paused(?!:)/i).count(), 1);
  // Waits until the task would have been due.
  const value = await sendJson<{ readonly next_at: string }>('GET', `${url}/v1/tasks/${other.taskId}`);
  await until(
    () => Date.now() > Date.parse(value.next_at) + 500,
    () => `${value.next_at} does not come`,
  );
  assert.equal(sink.received.length, total);
  await page.getByRole('link', { name: 'Tasks', exact: true }).click();
  await page
    .getByText(/^queued /)
    .first()
    .waitFor();
  await page.getByRole('link', { name: 'other' }).click();
  await page.getByRole('heading', { name: 'other' }).waitFor();
  await page
    .getByText(/during a pause/)
    .first()
    .waitFor();
  await page.getByRole('link', { name: 'Cluster', exact: true }).click();
  await page.getByRole('button', { name: 'Resume all scheduling' }).click();
  await dialog.getByRole('button', { name: 'Resume all scheduling' }).click();
  await dialog.getByText('Scheduling is resumed.').waitFor();
  await waitForFires(other.taskId, 1);
  // The page's statistics come from the same log.
  await dialog.getByRole('button', { name: 'Close' }).click();
  await page.getByText('succeeded: 200').first().waitFor();
  await page.getByRole('link', { name: 'Overview' }).click();
  await page.getByRole('button', { name: 'Table: Activity' }).click();
  await page.getByRole('table', { name: 'Activity' }).waitFor();
  await assertAccessible(page, 'figures');
  assert.deepEqual(pageErrors, []);
});

test('the cluster page shows killed nodes as unresponsive, and finally its own node', async (t) => {
  /**
   * Opening a page occupies a core for a second, which may trigger an election. The test then retries with another
   * node.
   */
  const openFollowerPage = async () => {
    const leader = await cluster.leader();
    const [viewer = '', other = ''] = ['n1', 'n2', 'n3'].filter((nodeId) => nodeId !== leader);
    const { page } = await openPage(t, browser, `${cluster.node(viewer).url}/#/cluster`);
    const row = (nodeId: string) => page.getByRole('row', { name: new RegExp(`^${nodeId} `) });
    try {
      await row(leader).getByText('leader').waitFor({ timeout: 5_000 });
      return { leader, viewer, other, page, row };
    } catch (error) {
      if (!(error instanceof errors.TimeoutError)) throw error;
      return null;
    }
  };
  let watched = await openFollowerPage();
  for (let attempt = 0; attempt < 3 && watched === null; attempt += 1) watched = await openFollowerPage();
  assert.ok(watched !== null, 'no leader lasted long enough to be observed');
  const { leader, viewer, other, page, row } = watched;
  await cluster.kill(leader, 'SIGKILL');
  await row(leader).getByText('unreachable', { exact: true }).waitFor();
  await row(leader)
    .getByText(/^\d+ s ago$/)
    .waitFor();
  await page.getByText(/^n\d is unreachable$/).waitFor();
  assert.notEqual(await cluster.leader(), leader);
  await page.getByRole('row').getByText('leader', { exact: true }).waitFor();
  assert.equal(await page.getByRole('alert').count(), 0, 'one lost node is a warning');
  await cluster.kill(other, 'SIGKILL');
  const age = new RegExp(`^Showing the state of ${viewer} as of \\d\\d:\\d\\d\\.$`);
  const noQuorum = { hasText: 'No quorum: scheduling has stopped' };
  await page.getByRole('alert').filter(noQuorum).waitFor();
  await page.getByText(age).waitFor();
  await page.getByText('no leader', { exact: true }).waitFor();
  const { page: late } = await openPage(t, browser, `${cluster.node(viewer).url}/#/tasks`);
  await late.getByRole('link', { name: 'held' }).waitFor();
  await late.getByRole('alert').filter(noQuorum).waitFor();
  await late.getByText(age).waitFor();
  await assertAccessible(late, 'tasks without a leader');
  await cluster.kill(viewer, 'SIGKILL');
  await page.getByText('The node is unreachable').waitFor();
  const same = await page.getByRole('link', { name: leader, exact: true }).getAttribute('href');
  assert.match(same ?? '', /^http:.+\/#\/cluster$/);
  await page.getByText('reconnecting').waitFor();
  await row(viewer).locator('.badge', { hasText: 'unknown' }).waitFor();
});
