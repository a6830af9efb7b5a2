/** Signs in with Chromium through oauth2-proxy and Keycloak, configured with the blocks of docs/sign-on.md. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { delimiter, dirname, join } from 'node:path';
import { after, before, describe, type TestContext, test } from 'node:test';
import type { Browser, Page } from 'playwright-core';
import { startRedis } from '../bench/bullmq.ts';
import { createTempDir, spawnServer } from '../bench/own-servers.ts';
import { sendJson } from '../harness/client.ts';
import { openNatsCluster } from '../harness/nats-cluster.ts';
import { captureChildOutput } from '../harness/node-process.ts';
import { reservePort } from '../harness/ports.ts';
import { NEVER_DUE } from '../harness/schedules.ts';
import { openSink } from '../harness/sink.ts';
import { until, waitFor } from '../harness/wait.ts';
import { createAuthority } from '../node/delivery/http/self-signed.ts';
import { readProjectFile } from '../support/project-files.ts';
import { openBrowser, openPage } from '../ui/browser.ts';
import { findCondaTool, installCondaTool } from './conda-tools.ts';
import { KEYCLOAK_VERSION, type Keycloak, PASSWORD, startKeycloak } from './sign-on/keycloak.ts';

const PROXY_VERSION = '7.15.1';
const GUIDE = readProjectFile('docs/sign-on.md');
const BLOCKS = [...GUIDE.matchAll(/```\w+\n(.*?)```/gs)].map(([, text = '']) => text);
const [CLIENT = '', NODE_CONFIG = '', PROXY_CONFIG = '', PROXY_COMMAND = ''] = BLOCKS;

const API_TOKEN = 'the-token-of-an-admin-for-this-check';
const AS_ADMIN = { authorization: `Bearer ${API_TOKEN}` };
const CLIENT_SECRET = 'the-secret-of-the-client';
/** Shorter than in the guide, so that the check sees tokens expire. */
const TOKEN_LIFETIME_S = 40;
const COOKIE_REFRESH = '5s';
/** A browser opens this many connections to one host. */
const PARALLEL_REQUESTS = 6;
/** Each person's fields of Keycloak's UserRepresentation. The `id` becomes the claim `sub`. */
const PEOPLE = {
  ada: { groups: ['billing', 'search'] },
  bob: { groups: ['billing', 'search'] },
  eve: { groups: ['billing'] },
  joe: { groups: ['sales'] },
  kim: { groups: ['billing'] },
  max: { groups: ['billing'], id: 'id-of-max', email: undefined },
  zoe: { groups: ['billing'], id: 'id-of-zoe', emailVerified: false },
};

/** Replaces the guide's example values, each of which must occur. */
function adapt(block: string, replacements: Readonly<Record<string, string>>): string {
  let text = block;
  for (const [example, actual] of Object.entries(replacements)) {
    assert.ok(text.includes(example), `the guide lacks ${example}`);
    text = text.replaceAll(example, actual);
  }
  return text;
}

const toKeycloakUser = ([username, fields]: [string, object]): object => ({
  username,
  enabled: true,
  email: `${username}@example.com`,
  emailVerified: true,
  firstName: username,
  lastName: 'Example',
  credentials: [{ type: 'password', value: PASSWORD }],
  ...fields,
});

test('the guide names the versions that this check runs', () => {
  assert.ok(GUIDE.includes(`Yes: ${KEYCLOAK_VERSION}, with oauth2-proxy ${PROXY_VERSION}`));
});

const proxyProgram = installCondaTool('oauth2-proxy', `oauth2-proxy=${PROXY_VERSION}`);

describe('single sign-on as in the guide', { skip: proxyProgram === null && 'micromamba is not installed' }, () => {
  const cleanup = new AsyncDisposableStack();
  let browser: Browser;
  let keycloak: Keycloak;
  let site: string;
  let leaderUrl: string;
  let targetUrl: string;

  before(async () => {
    const folder = createTempDir(cleanup, 'sign-on');
    const write = (name: string, text: string): string => {
      writeFileSync(join(folder, name), text);
      return join(folder, name);
    };
    const authority = createAuthority('the company');
    const authorityFile = write('ca.crt', authority.cert);
    const login = authority.issue('localhost');
    keycloak = await startKeycloak(cleanup, write('login.crt', login.cert), write('login.key', login.key));
    const port = await reservePort();
    site = `https://xcron.example.test:${port}`;
    const client = JSON.parse(adapt(CLIENT, { 'https://xcron.example.com': site }));
    await keycloak.createRealm({
      accessTokenLifespan: TOKEN_LIFETIME_S,
      // Each refresh token is accepted once.
      revokeRefreshToken: true,
      refreshTokenMaxReuse: 0,
      // Otherwise, Keycloak makes a person without an email address enter one.
      requiredActions: [],
      clients: [{ ...client, secret: CLIENT_SECRET }],
      groups: ['billing', 'search', 'sales'].map((name) => ({ name })),
      users: Object.entries(PEOPLE).map(toKeycloakUser),
    });

    const addresses = {
      'https://login.example.com/realms/company': keycloak.issuer,
      'https://xcron.example.com': site,
    };
    const cluster = await openNatsCluster(['n1', 'n2', 'n3'], {
      XCRON_API_TOKEN: API_TOKEN,
      XCRON_CONFIG: write('xcron.toml', adapt(NODE_CONFIG, addresses)),
      NODE_EXTRA_CA_CERTS: authorityFile,
    });
    cleanup.defer(cluster.close);
    const findUrl = async (role: string): Promise<string | undefined> => {
      for (const { url } of cluster.nodes.values()) {
        const status = await sendJson<{ readonly role: string }>('GET', `${url}/v1/cluster`, undefined, AS_ADMIN);
        if (status.role === role) return url;
      }
      return undefined;
    };
    leaderUrl = await waitFor(
      () => findUrl('leader'),
      () => 'no node leads',
    );
    const followerUrl = await waitFor(
      () => findUrl('follower'),
      () => 'no node follows',
    );

    const { cert, key } = authority.issue('xcron.example.test');
    write('xcron.example.com.crt', cert);
    write('xcron.example.com.key', key);
    const redis = await startRedis(cleanup, findCondaTool('redis-server', 'redis-server') as string);
    await waitFor(
      () => isListening(Number(redis.port)),
      () => 'Redis did not start',
    );
    const local = {
      '0.0.0.0:443': `127.0.0.1:${port}`,
      'http://127.0.0.1:8000': followerUrl,
      '127.0.0.1:6379': `127.0.0.1:${redis.port}`,
    };
    write('oauth2-proxy.cfg', adapt(PROXY_CONFIG, { ...addresses, ...local, '"1m"': `"${COOKIE_REFRESH}"` }));
    const PATH = [dirname(proxyProgram as string), process.env.PATH].join(delimiter);
    const env = { PATH, CLIENT_SECRET, SSL_CERT_FILE: authorityFile };
    const script = adapt(PROXY_COMMAND, { 'oauth2-proxy --config': 'exec oauth2-proxy --config' });
    const child = spawnServer(cleanup, 'sh', ['-c', script], { cwd: folder, env, stdio: 'pipe' });
    const { output } = captureChildOutput(child);
    await waitFor(() => isListening(port), output);

    const sink = await openSink();
    cleanup.defer(() => sink.close());
    targetUrl = sink.url;
    browser = cleanup.adopt(await openBrowser('example.test'), (own) => own.close());
  });
  after(() => cleanup.disposeAsync());

  const callLeader = <T>(method: string, path: string, body?: object): Promise<T> =>
    sendJson<T>(method, `${leaderUrl}/v1/${path}`, body, AS_ADMIN);

  async function createTask(namespace: string, name: string): Promise<string> {
    const task = { name, schedule: NEVER_DUE, callback: { url: targetUrl } };
    return (await callLeader<{ readonly id: string }>('POST', `namespaces/${namespace}/tasks`, task)).id;
  }

  async function signIn(t: TestContext, username: string, link: string): Promise<Page> {
    const { page } = await openPage(t, browser, `${site}/${link}`, { ignoreHTTPSErrors: true });
    // The longest wait is for the expiry of a token.
    page.setDefaultTimeout(TOKEN_LIFETIME_S * 4_000);
    await page.getByRole('button', { name: 'Sign in with' }).click();
    await page.locator('#username').fill(username);
    await page.locator('#password').fill(PASSWORD);
    await page.getByRole('button', { name: 'Sign In' }).click();
    const proxyError = page.getByText('Internal Server Error');
    await page.getByRole('navigation', { name: 'Pages' }).or(proxyError).waitFor();
    assert.equal(await proxyError.count(), 0, `the proxy rejected ${username}`);
    return page;
  }

  test('a person follows the link of an alert into her second team, and the history names her', async (t) => {
    const id = await createTask('search', 'reindex');
    await callLeader('POST', `tasks/${id}/run`, {});
    const link = `#/tasks/${id}/runs/1`;
    const page = await signIn(t, 'ada', link);
    await page.getByRole('heading', { name: /run #?1/i }).waitFor();
    await page.getByText('editor in search').waitFor();
    assert.equal(page.url(), `${site}/${link}`);

    await page.goto(`${site}/#/tasks/${id}`);
    await page.getByRole('button', { name: 'Pause', exact: true }).click();
    await page.getByRole('button', { name: 'Resume', exact: true }).waitFor();
    const { items } = await callLeader<{ readonly items: readonly { readonly by: string }[] }>(
      'GET',
      `tasks/${id}/events`,
    );
    assert.equal(items.filter(({ by }) => by === 'user:ada@example.com').length, 1, JSON.stringify(items));
  });

  test('a person who is removed from one team keeps the session, and the dashboard restarts in the other', async (t) => {
    const page = await signIn(t, 'bob', `#/tasks/${await createTask('search', 'crawl')}`);
    await page.getByRole('heading', { name: 'crawl' }).waitFor();
    await keycloak.removeFromGroup('bob', 'search');
    await page.getByText('editor in billing').waitFor();
    await page.getByRole('heading', { name: 'Overview' }).waitFor();
    await page.getByText('live', { exact: true }).waitFor();
  });

  test('a person who is disabled loses access when her token expires, on an open event stream too', async (t) => {
    const page = await signIn(t, 'eve', '#/tasks');
    await page.getByText('live', { exact: true }).waitFor();
    // Unlike the dashboard's own stream, this one is never closed by the page.
    await page.evaluate(`window.received = '';
      fetch('v1/events').then(({ body }) => {
        const sink = new WritableStream({ write: (text) => void (window.received += text) });
        window.ended = body.pipeThrough(new TextDecoderStream()).pipeTo(sink);
      })`);
    const readStream = (): Promise<string> => page.evaluate<string>('window.received');
    const id = await createTask('billing', 'invoices');
    await waitFor(async () => (await readStream()).includes(`"task_id":"${id}"`), readStream);

    await keycloak.disable('eve');
    await waitFor(async () => (await readStream()).includes('"kind":"end","reason":"token"'), readStream);
    await page.evaluate('window.ended');
    await page.getByText('signed out', { exact: true }).waitFor();
    await page.getByText('Reload this page to sign in again').first().waitFor();
    for (const path of ['v1/events', `v1/tasks/${id}`])
      assert.equal(await page.evaluate(`fetch('${path}').then(({ status }) => status)`), 401);
    await page.getByRole('button', { name: 'Sign in again' }).click();
    await page.getByRole('button', { name: 'Sign in with' }).click();
    await page.locator('#username').fill('eve');
    await page.locator('#password').fill(PASSWORD);
    await page.getByRole('button', { name: 'Sign In' }).click();
    await page.getByText('Account is disabled').waitFor();
  });

  test('a person stays signed in after her browser was offline for longer than a token lasts', async (t) => {
    const page = await signIn(t, 'kim', '#/tasks');
    await page.getByText('live', { exact: true }).waitFor();
    await page.context().setOffline(true);
    const expiredAtMs = Date.now() + (TOKEN_LIFETIME_S + 1) * 1_000;
    await until(
      () => Date.now() > expiredAtMs,
      () => 'the token has not expired',
      TOKEN_LIFETIME_S * 4_000,
    );
    await page.context().setOffline(false);
    // Chromium sends requests for the same URL one after another, unless they bypass its cache.
    const request = `fetch('v1/whoami', { cache: 'no-store' })`;
    const statuses = await page.evaluate(
      `Promise.all(Array.from({ length: ${PARALLEL_REQUESTS} }, async () => (await ${request}).status))`,
    );
    assert.deepEqual(statuses, Array(PARALLEL_REQUESTS).fill(200));

    // A provider may end the session once it has seen a refresh token twice, so the next refresh must succeed too.
    const readExpiry = (): Promise<string> =>
      page.evaluate(`${request}.then(async (r) => (await r.json()).expires_at)`);
    const expiry = await readExpiry();
    await waitFor(async () => (await readExpiry()) > expiry, readExpiry);
    await createTask('billing', 'reminders');
    await page.getByRole('row', { name: 'reminders' }).waitFor();
  });

  for (const [username, email] of Object.entries({ max: 'no email address', zoe: 'an unverified email address' }))
    test(`a person with ${email} gets in, and is named by the provider's ID`, async (t) => {
      const page = await signIn(t, username, '');
      await page.getByText('editor in billing').waitFor();
      const name = await page.evaluate(`fetch('v1/whoami').then(async (response) => (await response.json()).name)`);
      assert.equal(name, `user:sub:id-of-${username}`);
    });

  test('a person whose groups have no grant is told so', async (t) => {
    const page = await signIn(t, 'joe', '');
    await page.getByText('You have no role in this cluster').waitFor();
    assert.match(await page.getByRole('main').innerText(), /user:joe@example\.com.*oidc_grants/);
  });
});

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, '127.0.0.1');
    socket.on('error', () => resolve(false));
    socket.on('connect', () => {
      socket.destroy();
      resolve(true);
    });
  });
}
