import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { sendJson } from '../harness/client.ts';
import { startMockRelay } from '../harness/mock-relay.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { assertAccessible } from './accessibility.ts';
import { openBrowser, openPage } from './browser.ts';

const TOKEN = 'correct-horse-battery-staple';
const WARNING = 'Nobody is alerted when this task fails';

const sendTest = async (page: Page, recipient: string, outcome: string): Promise<void> => {
  await page.getByLabel('Send alerts to').fill(recipient);
  await page.getByRole('button', { name: 'Send a test' }).click();
  await page.getByRole('group', { name: 'Alerts' }).getByText(outcome).waitFor();
};

describe('alerts in the dashboard', () => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-ui-'));
  const service = createServer(({ headers }, response) =>
    headers['x-key'] === '1' ? response.end('ok') : response.writeHead(400).end('the key is missing'),
  );
  let serviceUrl: string;
  let browser: Browser;
  let plain: NodeProcess;
  let withDefault: NodeProcess;

  before(async () => {
    await once(service.listen(0, '127.0.0.1'), 'listening');
    serviceUrl = `http://127.0.0.1:${(service.address() as AddressInfo).port}`;
    browser = await openBrowser();
    const environment = { XCRON_API_TOKEN: TOKEN };
    plain = await startNodeProcess(join(folder, 'plain'), { environment });
    withDefault = await startNodeProcess(join(folder, 'default'), {
      environment: { ...environment, XCRON_ON_FAILURE_URL: `${serviceUrl}/node-secret` },
    });
  });
  after(async () => {
    await browser?.close();
    await Promise.all([plain?.kill('SIGTERM'), withDefault?.kill('SIGTERM')]);
    service.close();
    removeOwn(folder);
  });

  /** Lets a task fail, follows the link of its alert, signs in with a scoped token and opens the task. */
  async function openFailingTask(t: TestContext, node: NodeProcess, role: string, fields: object = {}): Promise<Page> {
    const post = (path: string, body: object) =>
      sendJson('POST', `${node.url}/v1/${path}`, body, { authorization: `Bearer ${TOKEN}` });
    const task = { name: 'export', schedule: NEVER_DUE, callback: { url: serviceUrl }, retry: { attempts: 1 } };
    const { id } = await post('namespaces/shop/tasks', { ...task, ...fields });
    await post(`tasks/${id}/run`, {});
    const { token } = await post('tokens', { name: role, role, namespace: 'shop' });
    const { page, pageErrors } = await openPage(t, browser, `${node.url}/#/tasks/${id}/runs/1`);
    t.after(() => assert.deepEqual(pageErrors, []));
    await page.getByLabel('API token').fill(String(token));
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.locator('.attempt').getByText('the key is missing').waitFor();
    await page.goto(`${node.url}/#/tasks/${id}`);
    return page;
  }

  test('a viewer is warned that nobody is alerted', async (t) => {
    const page = await openFailingTask(t, plain, 'viewer');
    await page.getByText(WARNING).waitFor();
    assert.equal(await page.getByRole('link', { name: 'Set up an alert' }).count(), 0);
  });

  test('the node’s default is named without its URL, and can be turned off', async (t) => {
    const page = await openFailingTask(t, withDefault, 'editor');
    await page.getByText('the node’s default recipient', { exact: true }).waitFor();
    assert.doesNotMatch(await page.content(), /node-secret|Nobody is alerted/);
    await page.goto(`${page.url()}/edit`);
    assert.ok(await page.getByRole('button', { name: 'Send a test' }).isDisabled());
    await page.getByLabel('Send alerts to').fill('none');
    await page.getByRole('button', { name: 'Save the changes' }).click();
    await page.getByRole('link', { name: 'Set up an alert' }).waitFor();
  });

  test('the editor tests unsaved values, and saving keeps the headers and options', async (t) => {
    const on_failure = { url: `${serviceUrl}/old`, headers: { 'x-key': '1' }, recovered: true };
    const page = await openFailingTask(t, plain, 'editor', { on_failure });
    await page.goto(`${page.url()}/edit`);
    await page.getByLabel('Alert format').selectOption('chat');
    await sendTest(page, on_failure.url, 'The test was delivered');
    await sendTest(page, 'ops@example.com', '--smtp-url');
    await page.getByLabel('Send alerts to').fill(on_failure.url);
    await page.getByLabel('Alert format').selectOption('wecom');
    await sendTest(page, on_failure.url, 'The test was not delivered');
    await page.getByLabel('Alert format').selectOption('chat');
    await sendTest(page, `${serviceUrl}/new`, 'The test was delivered');
    await assertAccessible(page, 'alerts');
    await page.getByRole('button', { name: 'Save the changes' }).click();
    await page.getByText(`${serviceUrl}/newchat format · headers: x-key · also on recovery`).waitFor();
  });

  test('a test mail shows the reply of the relay, whose page leads to the mails', async (t) => {
    const relay = await startMockRelay(t, {
      reply: (line) => (line.includes('gone@') ? '550 no such user' : undefined),
    });
    const environment = {
      XCRON_API_TOKEN: TOKEN,
      XCRON_SMTP_URL: `smtp://127.0.0.1:${relay.port}?tls=off`,
      XCRON_MAIL_FROM: 'xcron@example.com',
      XCRON_MAIL_ALLOW: 'example.com',
    };
    const node = await startNodeProcess(join(folder, 'mail'), { environment });
    t.after(() => node.kill('SIGTERM'));
    const page = await openFailingTask(t, node, 'editor', { on_failure: { url: 'mailto:ops@example.com' } });
    await page.goto(`${page.url()}/edit`);
    await sendTest(page, 'ops@example.org', '--mail-allow');
    await sendTest(page, 'gone@example.com', '550 no such user');
    await sendTest(page, 'ops@example.com, dev@example.com', 'The test was delivered');
    assert.ok(relay.commands.includes('RCPT TO:<dev@example.com>'));
    const editUrl = page.url();
    await page.goto(`${node.url}/#/targets/${encodeURIComponent('smtp://relay')}`);
    await page.getByRole('main').getByRole('link', { name: 'Runs', exact: true }).click();
    await page.getByText('SMTP 250').first().waitFor();
    await page.getByRole('link', { name: 'failure of export' }).first().click();
    await page.locator('.mail-text').getByText('the key is missing').waitFor();
    await page.getByText('SMTP 250').first().waitFor();

    relay.server.close();
    await page.goto(editUrl);
    await sendTest(page, 'ops@example.com', 'The test was not delivered');
  });
});
