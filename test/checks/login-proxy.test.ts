import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { NGINX, programOf } from '../../ops/tools/system-tools.ts';
import { killOnExit, untrackChild } from '../harness/child-cleanup.ts';
import { sendJson } from '../harness/client.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { waitFor } from '../harness/wait.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { ROOT } from '../support/project-files.ts';
import { openBrowser, openPage } from '../ui/browser.ts';

/** Tests the web UI in Chromium behind nginx with Basic authentication, configured as in docs/security.md. */

const TOKEN = 'correct-horse-battery-staple';
const WITH_TOKEN = { XCRON_API_TOKEN: TOKEN };
const LOGIN = { username: 'ada', password: 'analytical' };
const [, LOCATION = ''] = /```nginx\n(.*?)```/s.exec(readFileSync(join(ROOT, 'docs/security.md'), 'utf8')) ?? [];

/** Chromium sends no `Sec-Fetch-Site` to such a name over plain HTTP, unlike to a loopback address. */
const SITE = 'example.test';

const folder = mkdtempSync(join(tmpdir(), 'xcron-login-proxy-'));
let browser: Browser;
let sink: Sink;

before(async () => {
  browser = await openBrowser(SITE);
  sink = await openSink();
});
after(async () => {
  await browser?.close();
  await sink?.close();
  removeOwn(folder);
});

/** A file named after a status makes nginx respond as if a single sign-on session had expired. */
const formatConfig = (directory: string, port: number, location: string, isSecure: boolean): string => `
daemon off;
master_process off;
pid nginx.pid;
events {}
http {
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
  log_format statuses '$status $request_uri';
  access_log access.log statuses;
  server {
    listen 127.0.0.1:${port}${isSecure ? ' ssl; ssl_certificate cert.pem; ssl_certificate_key key.pem' : ''};
    if (-f ${directory}/302) { return 302 /login?from=$uri; }
    if (-f ${directory}/401) { return 401; }
    ${location.replace('/etc/nginx', directory)}
  }
}`;

async function deploy(
  t: TestContext,
  environment: Record<string, string>,
  location = LOCATION,
  site = 'http://127.0.0.1',
) {
  const directory = mkdtempSync(join(folder, 'proxy-'));
  const node = await startNodeProcess(mkdtempSync(join(folder, 'node-')), { environment });
  t.after(() => node.kill('SIGKILL'));
  const port = await reservePort();
  const [head, tail] = location.split('http://127.0.0.1:8000');
  assert.ok(tail, 'the manual proxies to the default address');
  const isSecure = site.startsWith('https:');
  writeFileSync(join(directory, 'nginx.conf'), formatConfig(directory, port, head + node.url + tail, isSecure));
  const { cert, key } = createSelfSigned(`xcron.${SITE}`);
  writeFileSync(join(directory, 'cert.pem'), cert);
  writeFileSync(join(directory, 'key.pem'), key);
  writeFileSync(join(directory, 'htpasswd'), `${LOGIN.username}:{PLAIN}${LOGIN.password}\n`);
  const nginx = spawn(programOf(NGINX), ['-p', directory, '-c', 'nginx.conf', '-e', 'nginx.log'], { stdio: 'ignore' });
  await once(nginx, 'spawn');
  const exited = once(nginx, 'exit');
  killOnExit(Number(nginx.pid));
  t.after(async () => {
    nginx.kill('SIGKILL');
    await exited;
    untrackChild(Number(nginx.pid));
  });
  const read = (name: string): string => readFileSync(join(directory, name), 'utf8');
  await waitFor(
    () => existsSync(join(directory, 'nginx.pid')),
    () => `nginx did not start: ${read('nginx.log')}`,
  );
  const post = (path: string, body: object) =>
    sendJson('POST', `${node.url}/v1/${path}`, body, { authorization: `Bearer ${TOKEN}` });
  const url = `${site}:${port}/scheduler/`;
  return {
    url,
    post,
    createTask: (name: string) => post('tasks', { name, schedule: NEVER_DUE, callback: { url: sink.url } }),
    open: (path: string) => openPage(t, browser, url + path, { httpCredentials: LOGIN, ignoreHTTPSErrors: true }),
    readAccessLog: () => read('access.log'),
    expireLogin: (status: string) => writeFileSync(join(directory, status), ''),
  };
}

async function signIn(page: Page, token: string): Promise<void> {
  await page.getByLabel('API token').fill(token);
  await page.getByRole('button', { name: 'Sign in' }).click();
}

async function renameTask(page: Page): Promise<void> {
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByRole('link', { name: 'Edit' }).click();
  await page.getByLabel('Name', { exact: true }).fill('renamed');
  await page.getByRole('button', { name: 'Save the changes' }).click();
  await page.getByRole('heading', { name: 'renamed' }).waitFor();
}

test('a user follows the link of an alert, signs in, sees live events and edits a task, with one proxy login', async (t) => {
  const { url, post, createTask, open, readAccessLog } = await deploy(t, WITH_TOKEN);
  const { token } = await post('tokens', { name: 'ada', role: 'editor' });
  const { id } = await createTask('report');
  await post(`tasks/${id}/run`, {});
  const link = `#/tasks/${id}/runs/1`;
  const { page, pageErrors } = await open(link);
  await signIn(page, 'wrong');
  await page.getByText('The token was rejected').waitFor();
  await signIn(page, token);
  await page.getByRole('heading', { name: /run #?1/i }).waitFor();
  assert.equal(page.url(), url + link);

  // Disables the polls, which come every 10 s, so that only a live event can update the list.
  await page.evaluate(`{ const { setTimeout: real } = window;
    window.setTimeout = (run, ms) => (ms >= 10_000 ? 0 : real(run, ms)); location.hash = '#/tasks'; }`);
  await page.getByRole('row', { name: 'report' }).waitFor();
  await page.getByText('live', { exact: true }).waitFor();
  await createTask('created live');
  await page.getByRole('link', { name: 'created live' }).click();
  await renameTask(page);
  // Playwright answers every challenge silently, but a user would have to type the password each time.
  assert.deepEqual(readAccessLog().match(/^401 .*/gm), ['401 /scheduler/']);
  assert.deepEqual(pageErrors, []);
});

for (const [name, environment, location] of [
  ['the proxy inserts a token', WITH_TOKEN, LOCATION.replace('""', `"Bearer ${TOKEN}"`)],
  ['the node has no token', {}, LOCATION],
  ['a node without a token gets the Basic credentials', {}, LOCATION.replace('""', '$http_authorization')],
] as const) {
  test(`the proxy login suffices if ${name}`, async (t) => {
    const { createTask, open } = await deploy(t, environment, location);
    const { id } = await createTask('report');
    const { page, pageErrors } = await open(`#/tasks/${id}`);
    await renameTask(page);
    assert.deepEqual(pageErrors, []);
  });
}

/** Starts a server of empty pages, and returns its port. */
async function serveOtherPages(t: TestContext): Promise<number> {
  const server = createServer((_request, response) => response.writeHead(200, { 'content-type': 'text/html' }).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  return (server.address() as AddressInfo).port;
}

for (const scheme of ['http', 'https'])
  for (const keepsHost of [true, false])
    test(`over ${scheme}, ${keepsHost ? 'with' : 'without'} the browser's Host, only the dashboard and a trusted origin can post`, async (t) => {
      const port = await serveOtherPages(t);
      const trusted = `http://admin.${SITE}:${port}`;
      const sibling = `http://wiki.${SITE}:${port}`;
      // A login by cookie is the same for the node: the proxy adds the token to every request of the browser.
      const location = LOCATION.replace(/auth_basic.*/g, '')
        .replace('$http_host', keepsHost ? '$http_host' : '$proxy_host')
        .replace('""', `"Bearer ${TOKEN}"; add_header Access-Control-Allow-Origin ${trusted} always`);
      const environment = { ...WITH_TOKEN, XCRON_HTTP_TRUSTED_ORIGINS: trusted };
      const { url, createTask, open, readAccessLog } = await deploy(
        t,
        environment,
        location,
        `${scheme}://xcron.${SITE}`,
      );
      const { id } = await createTask('report');
      const { page } = await open(`#/tasks/${id}`);
      const other = await page.context().newPage();
      await other.goto(sibling);
      for (const path of [`v1/tasks/${id}/pause`, 'v1/cluster/pause']) {
        await other.evaluate(`fetch('${url}${path}', { method: 'POST', mode: 'no-cors' }).then(() => {})`);
        await waitFor(() => readAccessLog().includes(path), readAccessLog);
        assert.ok(readAccessLog().includes(`403 /scheduler/${path}`), readAccessLog());
      }

      await renameTask(page);
      await page.getByRole('button', { name: 'Pause', exact: true }).click();
      await page.getByRole('button', { name: 'Resume', exact: true }).waitFor();
      await other.goto(trusted);
      const resume = `fetch('${url}v1/tasks/${id}/resume', { method: 'POST' }).then(({ status }) => status)`;
      assert.equal(await other.evaluate(resume), 200);
    });

for (const status of ['302', '401']) {
  test(`after a ${status} from the proxy, the dashboard and the debugger ask for a reload and keep their state`, async (t) => {
    const { url, createTask, open, expireLogin, readAccessLog } = await deploy(t, WITH_TOKEN);
    const { id } = await createTask('report');
    const { page } = await open(`#/tasks/${id}`);
    await signIn(page, TOKEN);
    await page.getByRole('button', { name: 'More actions' }).click();
    await page.getByRole('link', { name: 'Edit' }).click();
    await page.getByLabel('Name', { exact: true }).fill('unsaved');
    const debug = await page.context().newPage();
    await debug.goto(`${url}debug`);
    await debug.getByText('report').first().waitFor();
    expireLogin(status);
    await page.getByRole('button', { name: 'Save the changes' }).click();
    for (const tab of [page, debug]) await tab.getByText('Reload this page to sign in again').first().waitFor();
    assert.equal(await page.getByLabel('Name', { exact: true }).inputValue(), 'unsaved');
    // The browser follows the redirect of a script that is still loading, but no API request may.
    assert.doesNotMatch(readAccessLog(), /\/login\?from=\/scheduler\/(?!assets\/)/);
  });
}
