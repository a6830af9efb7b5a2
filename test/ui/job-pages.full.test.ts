import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { hostname } from 'node:os';
import { test } from 'node:test';
import { connect, defineJob } from '../../src/client/client.ts';
import { sendJson } from '../harness/client.ts';
import { openInProcessCluster } from '../harness/nats-cluster.ts';
import { DISTANT_CRON } from '../harness/schedules.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';

const WORKER = `
  import { connect, defineJob, NonRetryableError } from '${import.meta.resolve('../../src/client/client.ts')}';
  const mail = defineJob('mail', {
    run({ data }) {
      if (data === 'bad') throw new NonRetryableError('no address');
      if (data === 'slow') return new Promise(() => {});
    },
  });
  await connect({ url: process.argv[1], namespace: 'eu' }).app('shop', { mail }).work({ concurrency: 4, onError() {} });
`;

test('the Jobs and Workers pages on a follower', async (t) => {
  const cluster = await openInProcessCluster(['n1', 'n2', 'n3']);
  t.after(() => cluster.close());
  const { url } = cluster.node((await cluster.leader()) === 'n1' ? 'n2' : 'n1');
  const worker = spawn(process.execPath, ['--input-type=module', '-e', WORKER, url], { stdio: 'ignore' });
  t.after(() => worker.kill('SIGKILL'));
  const browser = await openBrowser();
  t.after(() => browser.close());

  const define = (name: string) => defineJob(name, { timeout: '30m', run() {} });
  const app = connect({ url, namespace: 'eu' }).app('shop', {
    mail: define('mail'),
    report: define('report'),
    resize: define('resize'),
  });
  await (await app.mail.enqueue('good')).result();
  await assert.rejects((await app.mail.enqueue('bad')).result());
  const slow = await app.mail.enqueue('slow');
  await Promise.all([app.resize.enqueue(), ...Array.from({ length: 300 }, () => app.report.enqueue())]);
  const post = (path: string, body: object) => sendJson('POST', `${url}/v1/${path}`, body);

  const { page, pageErrors } = await openPage(t, browser, `${url}/#/tasks`);
  const rows = (table: string, hasText: string | RegExp = /./) =>
    page.getByRole('table', { name: table }).locator('tbody tr').filter({ hasText });
  const waitForCount = (job: string, column: string, count: number) =>
    rows('Jobs', job).locator(`[data-column="${column}"]`).getByText(String(count), { exact: true }).waitFor();
  const button = (name: string) => page.getByRole('button', { name }).first();

  await t.test('Tasks hides one-time jobs until they are asked for', async () => {
    await page.getByText('No schedules.').waitFor();
    await post('tasks', { name: 'Yearly', schedule: DISTANT_CRON, callback: { url: 'xcron://archive/yearly' } });
    await rows('Tasks', 'Yearly').waitFor();
    assert.equal(await rows('Tasks').count(), 1);
    await assertAccessible(page, 'tasks');
    await page.getByLabel('Kind').selectOption('all');
    await rows('Tasks', 'report').first().waitFor();
  });

  await t.test('Jobs has one row per type, which opens its runs', async () => {
    await page.goto(`${url}/#/jobs`);
    await waitForCount('report no worker polls', 'Queued', 300);
    for (const column of ['Workers', 'Running', 'Failed']) await waitForCount('mail', column, 1);
    await waitForCount('mail', 'Finished', 2);
    assert.equal(await rows('Jobs').count(), 3);
    await assertAccessible(page, 'jobs');
    await page.getByRole('link', { name: 'mail' }).click();
    await rows('Runs', '"good"').waitFor();
    assert.equal(await rows('Runs').count(), 3);
  });

  await t.test('a paused type and an undeclared type have their own wait reasons', async () => {
    await page.goto(`${url}/#/jobs`);
    await button('Pause report').click();
    await rows('Jobs', 'report paused').getByRole('link', { name: 'eu/shop' }).click();
    await rows('Queues', 'report is paused').waitFor();
    await rows('Queues', 'no worker declares resize').waitFor();
    await rows('Processes', `pid ${worker.pid}`).waitFor();
    await assertAccessible(page, 'app');
    assert.doesNotMatch(await page.getByRole('main').innerText(), /circuit breaker|\bdown\b|HTTP|request/i);
    await page.goto(`${url}/#/tasks?health=blocked`);
    await page.getByRole('link', { name: 'List all blocked' }).click();
    await rows('Tasks', 'job type paused').first().waitFor();
  });

  await t.test('a paused app is resumed as a whole, and a type that was paused separately stays paused', async () => {
    await post('cluster/pause-jobs', { namespace: 'eu', app: 'shop' });
    await page.goto(`${url}/#/jobs`);
    await button('Resume app shop').click();
    await button('Resume report').click();
    await button('Pause report').waitFor();
  });

  await t.test('Jobs shows the activity of a type', async () => {
    const cell = (job: string, column: string) => rows('Jobs', job).locator(`[data-column="${column}"]`);
    await cell('mail', 'Rate').locator('svg').waitFor();
    await cell('mail', 'p95')
      .getByText(/\d m?s/)
      .waitFor();
    await cell('mail', 'Failed')
      .getByText(/% of attempts/)
      .waitFor();
    await cell('report', 'Queued').getByText('not draining').waitFor();
  });

  await t.test('the debugger lists failed and running jobs before newer ones', async () => {
    await page.goto(`${url}/debug`);
    for (const name of ['Tasks', 'Runs']) {
      const links = page.getByRole('region', { name, exact: true }).getByRole('link');
      await links
        .first()
        .filter({ hasText: /mail.* failed$/ })
        .waitFor();
      await links.filter({ hasText: /mail.* running$/ }).waitFor();
    }
  });

  await t.test('Cancel queued counts first, and leaves other namespaces and types alone', async () => {
    await connect({ url })
      .app('shop', { report: define('report') })
      .report.enqueue();
    await page.goto(`${url}/#/jobs`);
    const cancel = (hasText: string) =>
      rows('Jobs', hasText).getByRole('button', { name: 'Cancel queued report' }).click();
    await cancel('eu/shop');
    await page.getByText('300 jobs are waiting.').waitFor();
    await assertAccessible(page, 'cancel queued');
    await button('Cancel 300 jobs').click();
    await page.getByText('300 jobs cancelled.').waitFor();
    await page.getByRole('dialog').getByRole('button', { name: 'Close' }).click();
    await rows('Jobs', /report.*eu\/shop/)
      .locator('[data-column="Queued"]')
      .getByText('0', { exact: true })
      .waitFor();
    await waitForCount('resize', 'Queued', 1);
    await button('Cancel queued report').click();
    await page.getByText('1 job is waiting.').waitFor();
  });

  await t.test('Workers shows a process with its job, and that its heartbeats have stopped', async () => {
    await page.goto(`${url}/#/workers`);
    const row = rows('Processes', `${hostname()} pid ${worker.pid}`);
    await row.locator(`a[href="#/tasks/${slow.id}/runs/1"]`, { hasText: 'mail' }).waitFor();
    await row.filter({ hasText: /xcron-typescript\s*connected.*mail.*1 \/ 4/ }).waitFor();
    worker.kill('SIGKILL');
    await row.filter({ hasText: /disconnected.*no heartbeat for/ }).waitFor();
    await assertAccessible(page, 'workers');
  });
  assert.deepEqual(pageErrors, []);
});
