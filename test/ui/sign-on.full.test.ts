import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, request as sendRequest } from 'node:http';
import { after, before, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { type EmbeddedNode, startNode } from '../../src/embedded/embedded.ts';
import { sendJson } from '../harness/client.ts';
import { portOf } from '../harness/ports.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import {
  MOCK_AUDIENCE,
  type MockIdentityProvider,
  startMockIdentityProvider,
} from '../support/mock-identity-provider.ts';
import { openBrowser, openPage } from './browser.ts';

/** Tests the dashboard of a person. The check `sign-on` uses a real proxy and provider. */

const API_TOKEN = 'correct-horse-battery-staple';
const GRANTS = [
  'billing=editor:billing',
  'search=editor:search',
  'mail=viewer:mail',
  'support=viewer',
  'platform=admin',
];

let browser: Browser;
let provider: MockIdentityProvider;
let node: EmbeddedNode;
let sink: Sink;

before(async () => {
  browser = await openBrowser();
  provider = await startMockIdentityProvider();
  sink = await openSink();
  node = await startNode({
    dataDir: null,
    token: API_TOKEN,
    settings: { oidc_issuer: provider.issuer, oidc_audience: MOCK_AUDIENCE, oidc_grants: GRANTS },
  });
});
after(async () => {
  await browser?.close();
  await node?.stop();
  await sink?.close();
  await provider?.close();
});

const post = <T>(path: string, body: object): Promise<T> =>
  sendJson<T>('POST', `${node.url}/v1/${path}`, body, { authorization: `Bearer ${API_TOKEN}` });

async function createTask(namespace: string, name: string): Promise<string> {
  const task = { name, schedule: NEVER_DUE, callback: { url: sink.url } };
  return (await post<{ readonly id: string }>(`namespaces/${namespace}/tasks`, task)).id;
}

/** Opens the dashboard behind a login proxy, which forwards `login.idToken` or, if that is null, responds with a 401. */
async function openAs(t: TestContext, groups: readonly string[], link: string) {
  const login: { idToken: string | null } = { idToken: provider.issue({ groups }) };
  const writtenNamespaces: unknown[] = [];
  const proxy = createServer((request, response) => {
    if (login.idToken === null) return void response.writeHead(401).end();
    const { method, url } = request;
    if (method !== 'GET') writtenNamespaces.push(request.headers['xcron-namespace']);
    const headers = { ...request.headers, authorization: `Bearer ${login.idToken}` };
    const forwarded = sendRequest(node.url + url, { method, headers, agent: false }, (upstream) =>
      upstream.pipe(response.writeHead(upstream.statusCode ?? 502, upstream.headers)),
    );
    request.pipe(forwarded).on('error', () => response.destroy());
    response.on('close', () => forwarded.destroy());
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  t.after(() => proxy.close().closeAllConnections());
  const url = `http://127.0.0.1:${portOf(proxy)}/`;
  return { ...(await openPage(t, browser, url + link)), url, login, writtenNamespaces };
}

const switcherOf = (page: Page) => page.getByLabel('Show namespace');
const waitForText = (page: Page, text: string): Promise<void> => page.getByText(text, { exact: true }).waitFor();
const waitForHeading = (page: Page, name: string | RegExp): Promise<void> =>
  page.getByRole('heading', { name, level: 1 }).waitFor();

test('the switcher offers a person’s teams, and each has its own tasks and role', async (t) => {
  await createTask('billing', 'invoices');
  await createTask('mail', 'newsletter');
  const { page, pageErrors, writtenNamespaces } = await openAs(t, ['mail', 'billing'], '#/tasks');
  await waitForText(page, 'editor in billing');
  assert.deepEqual(await switcherOf(page).locator('option').allInnerTexts(), ['billing', 'mail']);
  await page.getByRole('link', { name: 'invoices' }).click();
  await page.getByRole('button', { name: 'Pause', exact: true }).click();
  await page.getByRole('button', { name: 'Resume', exact: true }).waitFor();
  assert.deepEqual(new Set(writtenNamespaces), new Set(['billing']));

  await switcherOf(page).selectOption('mail');
  await waitForText(page, 'viewer in mail');
  await page.getByRole('link', { name: 'newsletter' }).waitFor();
  assert.equal(await page.getByRole('link', { name: /invoices|New task/ }).count(), 0);
  assert.deepEqual(pageErrors, []);
});

test('a link to a task or run leads into any team, in a new tab and in an open one', async (t) => {
  const reindex = await createTask('search', 'reindex');
  const digest = await createTask('mail', 'digest');
  await post(`tasks/${reindex}/run`, {});
  const { page, pageErrors, url } = await openAs(t, ['billing', 'search', 'mail'], `#/tasks/${reindex}/runs/1`);
  await waitForText(page, 'editor in search');
  await waitForHeading(page, /run #?1/i);
  await page.goto(`${url}#/tasks/${digest}`);
  await waitForHeading(page, 'digest');
  assert.equal(await switcherOf(page).inputValue(), 'mail');

  await page.goto(`${url}#/tasks/${await createTask('sales', 'leads')}`);
  await waitForHeading(page, 'Task not found');
  assert.equal(await switcherOf(page).inputValue(), 'mail');
  assert.deepEqual(pageErrors, []);
});

test('a person who may view everything and edit one team follows a link out of that team', async (t) => {
  const { page, url } = await openAs(t, ['support', 'billing'], '#/tasks');
  await waitForText(page, 'viewer');
  await switcherOf(page).selectOption('billing');
  await waitForText(page, 'editor in billing');
  await page.goto(`${url}#/tasks/${await createTask('sales', 'forecast')}`);
  await waitForHeading(page, 'forecast');
  assert.equal(await switcherOf(page).inputValue(), '');
});

test('the dashboard restarts when a person loses its namespace, and says so when she has none left', async (t) => {
  const { page, login } = await openAs(t, ['billing', 'search'], `#/tasks/${await createTask('search', 'crawl')}`);
  await waitForHeading(page, 'crawl');
  // Disables the poll of the role, so that only the rejected requests can reveal the loss.
  await page.addInitScript(`{ const { setTimeout: real } = window;
    window.setTimeout = (run, ms) => (ms >= 60_000 ? 0 : real(run, ms)); }`);
  await page.reload();
  await waitForText(page, 'editor in search');
  login.idToken = provider.issue({ groups: ['billing'] });
  await waitForText(page, 'editor in billing');
  await waitForHeading(page, 'Overview');
  assert.equal(await switcherOf(page).count(), 0);

  login.idToken = provider.issue({ groups: ['sales'] });
  await waitForText(page, 'You have no role in this cluster');
  await waitForText(page, 'no access');
});

for (const rejecter of ['proxy', 'node']) {
  test(`a session that the ${rejecter} rejects is not "live", although its event stream is open`, async (t) => {
    const { page, login } = await openAs(t, ['billing'], '#/tasks');
    await waitForText(page, 'live');
    login.idToken = rejecter === 'proxy' ? null : provider.issue({ groups: ['billing'], exp: 1 });
    await waitForText(page, 'signed out');
    await page.getByText('Reload this page to sign in again').first().waitFor();
    await page.getByRole('button', { name: 'Sign in again' }).waitFor();
    assert.equal(await page.getByText('live', { exact: true }).count(), 0);

    // The person signs in again in another tab.
    login.idToken = provider.issue({ groups: ['billing'] });
    await waitForText(page, 'live');
  });
}

test('an admin who has selected a namespace can create a task without one', async (t) => {
  await createTask('legal', 'contracts');
  const { page } = await openAs(t, ['platform'], '#/tasks');
  await switcherOf(page).selectOption('legal');
  await page.getByRole('link', { name: 'New task' }).first().click();
  await page.getByLabel('URL', { exact: true }).fill(sink.url);
  await page.getByLabel('Name', { exact: true }).fill('shared');
  await page.getByLabel('Schedule').fill(NEVER_DUE);
  await page.getByLabel('Namespace', { exact: true }).fill('');
  const response = page.waitForResponse((one) => one.request().method() === 'POST' && one.url().endsWith('/v1/tasks'));
  await page.getByRole('button', { name: 'Create the task' }).click();
  assert.equal((await response).status(), 201);
});

test('an API token outranks the login, and switches namespaces without a restart', async (t) => {
  await createTask('sales', 'quotes');
  const { page } = await openAs(t, ['billing', 'search'], '#/tasks');
  await page.evaluate(`sessionStorage.setItem('xcron-token', '${API_TOKEN}')`);
  await page.reload();
  await page.evaluate('window.isSamePage = true');
  await switcherOf(page).selectOption('sales');
  await page.getByRole('link', { name: 'quotes' }).waitFor();
  assert.equal(await page.evaluate('window.isSamePage'), true);
});
