import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { connect } from '../../src/client/client.ts';
import { createTask } from '../harness/client.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { assertAccessible } from '../ui/accessibility.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

const WORKER = `
  import { connect, defineJob, SnoozeError } from '${new URL('../../src/client/client.ts', import.meta.url)}';
  const [, url, app] = process.argv;
  const handlers = {
    returns: ({ data }) => ({ greeted: data.who }),
    throws({ log }) { log('<b>read row 6</b>'); throw new TypeError('no address', { cause: new RangeError('row 7') }); },
    snoozes() { throw new SnoozeError('10m'); },
    hangs: () => new Promise(() => {}),
    reports: (run) => new Promise(() => {
      run.progress(40, '<b>400 rows</b>');
      process.on('SIGUSR2', () => run.progress(70));
    }),
  };
  await connect({ url }).app(app, { greet: defineJob('greet', { run: handlers[app] }) }).work();
`;

describe('the task page and the run page of a job', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-job-pages-'));
  let browser: Browser;
  let node: NodeProcess;
  before(async () => {
    browser = await openBrowser();
    node = await startNodeProcess(join(folder, 'd'));
  });
  after(async () => {
    await browser?.close();
    await node?.kill('SIGTERM');
    removeOwn(folder);
  });

  async function openJob(t: TestContext, app: string) {
    const worker = spawn(process.execPath, ['--input-type=module', '-e', WORKER, node.url, app], { stdio: 'ignore' });
    t.after(() => worker.kill('SIGKILL'));
    const { taskId } = await createTask(node.url, {
      name: `${app}:greet`,
      schedule: new Date().toISOString(),
      callback: { url: `xcron://${app}/greet`, body: { job: 'greet', data: { who: 'Ada' } } },
      retry: { attempts: 1 },
      timeout: '30m',
    });
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/tasks/${taskId}`);
    t.after(() => assert.deepEqual(pageErrors, []));
    return { page, worker };
  }

  /** Starts on the task page, and ends on the run page. */
  async function assertOnBothPages(page: Page, texts: readonly string[]): Promise<void> {
    for (const heading of ['Task details', 'Timeline']) {
      if (heading === 'Timeline') await page.getByRole('link', { name: 'Run 1', exact: true }).click();
      await page.getByRole('heading', { name: heading }).waitFor();
      for (const text of ['"who": "Ada"', ...texts]) await page.getByText(text).first().waitFor();
      assert.doesNotMatch(await page.getByRole('main').innerText(), /HTTP|POST|webhook|[Rr]equest|[Rr]esponse|Body/);
      await assertAccessible(page, heading);
    }
  }
  const press = (page: Page, name: string) => page.getByRole('button', { name }).last().click();

  test('show the result, also of a run with another input', async (t) => {
    const { page } = await openJob(t, 'returns');
    await assertOnBothPages(page, ['"greeted": "Ada"']);
    await page.goBack();
    await press(page, 'More actions');
    await press(page, 'Custom run');
    await page.getByLabel('Payload for a manual run').fill('{"who": "Grace"}');
    await press(page, 'Run with this input');
    await page.getByText('"greeted": "Grace"').waitFor();
  });

  test('show the error with its cause, and retry and discard the run', async (t) => {
    const { page } = await openJob(t, 'throws');
    await assertOnBothPages(page, ['failed with TypeError', 'Caused by: RangeError: row 7', '<b>read row 6</b>']);
    await page.goBack();
    await page.getByRole('heading', { name: 'Task details' }).waitFor();
    await press(page, 'Retry');
    await page.getByText('Attempt 2 failed with').waitFor();
    await page.getByRole('link', { name: 'Open run 1' }).click();
    await page.getByRole('heading', { name: 'Timeline' }).waitFor();
    await press(page, 'Discard');
    await page.getByRole('dialog').getByRole('button', { name: 'Discard' }).click();
    await page.getByRole('heading', { name: 'No stored runs' }).waitFor();
    assert.equal(await page.getByRole('region', { name: 'Health' }).count(), 0);
  });

  test('show a snooze as a wait, not as an error', async (t) => {
    const { page } = await openJob(t, 'snoozes');
    await assertOnBothPages(page, ['snoozed by its handler']);
    assert.doesNotMatch(await page.getByRole('main').innerText(), /[Bb]ackoff|Error|waiting to retry/);
  });

  test('follow the progress of a handler', async (t) => {
    const { page, worker } = await openJob(t, 'reports');
    await assertOnBothPages(page, ['40 %', '<b>400 rows</b>']);
    worker.kill('SIGUSR2');
    await page.getByText('70 %').waitFor();
  });

  test('the debugger tells the jobs of one type apart, and shows its whole first chart on a laptop', async (t) => {
    const { id } = await connect({ url: node.url }).enqueue({ app: 'shop', job: 'export' });
    await connect({ url: node.url }).enqueue({ app: 'shop', job: 'export', key: 'acme' });
    const { page } = await openPage(t, browser, `${node.url}/debug`, { viewport: { width: 1440, height: 750 } });
    const tasks = page.getByRole('region', { name: 'Tasks', exact: true });
    await page.locator('.statechart [data-state="leader"]').waitFor();
    const hidden = await page.locator('.statechart').evaluate((frame) => ({
      width: frame.scrollWidth - frame.clientWidth,
      height: frame.scrollHeight - frame.clientHeight + Math.max(0, frame.getBoundingClientRect().bottom - innerHeight),
    }));
    assert.deepEqual(hidden, { width: 0, height: 0 });
    await page.getByRole('searchbox', { name: 'Search actors' }).fill('shop:export');
    for (const detail of ['acme', `…${id.slice(-5)}`])
      await tasks.getByRole('link', { name: `shop:export ${detail}` }).waitFor();
  });

  test('warn when the heartbeats stop, also under a leader that never saw the worker', async (t) => {
    const { page, worker } = await openJob(t, 'hangs');
    await page.getByText(`(pid ${worker.pid})`).waitFor();
    worker.kill('SIGKILL');
    await assertOnBothPages(page, ['No heartbeat for']);
    const { hash } = new URL(page.url());
    await page.close();
    await node.kill('SIGTERM');
    node = await startNodeProcess(join(folder, 'd'));
    const restarted = await openPage(t, browser, `${node.url}/${hash}`);
    await restarted.page.getByText('No connected worker reports run 1').waitFor();
  });
});
