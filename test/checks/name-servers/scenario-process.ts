/** The scenarios of name-servers.test.ts, which runs this file in a network namespace. */
import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import { createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { formatIncident } from '../../../src/tasks/health/incident-title.ts';
import { createTask, sendJson } from '../../harness/client.ts';
import { startNodeProcess } from '../../harness/node-process.ts';
import { until } from '../../harness/wait.ts';
import { createSelfSigned } from '../../node/delivery/http/self-signed.ts';
import { listen, startHttpTarget, writeCertificateFile } from '../../node/delivery/http/test-servers.ts';
import { startNameServer } from './name-server.ts';

const NAME_SERVERS = {
  silent: '127.0.1.1',
  alsoSilent: '127.0.1.2',
  oneAddress: '127.0.1.3',
  threeAddresses: '127.0.1.4',
};
/** They share equally long prefixes with 127.0.0.1, so glibc keeps their order (RFC 3484 §6, rule 9). */
const ADDRESSES = ['127.0.2.1', '127.0.2.2', '127.0.2.3'] as const;
const CERTIFICATE = createSelfSigned('app.example');
const MINUTE_MS = 60_000;

/** Starts a node that has its own /etc/resolv.conf, and returns its URL. */
async function startNode(
  t: TestContext,
  nameServers: readonly string[],
  flags: readonly string[] = [],
): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-name-servers-'));
  const settings = join(directory, 'resolv.conf');
  writeFileSync(settings, nameServers.map((address) => `nameserver ${address}\n`).join(''));
  const node = await startNodeProcess(join(directory, 'data'), {
    wrap: ['unshare', '--mount', 'sh', '-c', 'mount --bind "$0" /etc/resolv.conf && "$@"; exit', settings],
    environment: { SSL_CERT_FILE: writeCertificateFile(t, CERTIFICATE.cert) },
    flags,
  });
  t.after(async () => {
    await node.kill('SIGKILL');
    removeOwn(directory);
  });
  return node.url;
}

/** Creates daily tasks that are due together in a few seconds, and returns that time. */
async function createDailyTasks(nodeUrl: string, urls: readonly string[]): Promise<number> {
  const due = new Date(Math.ceil(Date.now() / 1_000) * 1_000 + 8_000);
  const schedule = `${due.getUTCSeconds()} ${due.getUTCMinutes()} ${due.getUTCHours()} * * *`;
  await Promise.all(urls.map((url) => createTask(nodeUrl, { schedule, timezone: 'UTC', callback: { url } })));
  return due.getTime();
}

async function checkSilentFirstServer(t: TestContext, nameCount: number): Promise<void> {
  const nodeUrl = await startNode(t, [NAME_SERVERS.silent, NAME_SERVERS.oneAddress]);
  const arrivalsMs: number[] = [];
  const named = await startHttpTarget(t, (_request, response) => {
    arrivalsMs.push(Date.now());
    response.end();
  });
  const delaysMs: number[] = [];
  const literal = await startHttpTarget(t, ({ headers }, response) => {
    delaysMs.push(Date.now() - Date.parse(String(headers['xcron-scheduled-at'])));
    response.end();
  });
  const hosts = Array.from({ length: nameCount }, (_, n) => `host${n}.example:${named.port}`);
  const dueAtMs = await createDailyTasks(
    nodeUrl,
    hosts.map((host) => `http://${host}/`),
  );
  await createTask(nodeUrl, { schedule: '* * * * * *', callback: { url: literal.url } });
  await until(
    () => arrivalsMs.length >= hosts.length,
    () => `${arrivalsMs.length} tasks have arrived`,
    2 * MINUTE_MS,
  );
  const count = delaysMs.length;
  await until(
    () => delaysMs.length > count + 10,
    () => 'the task for a literal address has stopped',
    MINUTE_MS,
  );
  t.diagnostic(`names: ${Math.min(...arrivalsMs) - dueAtMs} to ${Math.max(...arrivalsMs) - dueAtMs} ms late`);
  t.diagnostic(`literal address: at most ${Math.max(...delaysMs)} ms late`);
  assert.deepEqual(named.received.map(({ headers }) => headers.host).sort(), hosts.sort());
  assert.ok(Math.max(...delaysMs) < 2_500, 'a task for a literal address waited for a lookup');
}

async function checkHealthCheck(t: TestContext): Promise<void> {
  const nodeUrl = await startNode(t, [NAME_SERVERS.silent, NAME_SERVERS.oneAddress]);
  const { port, received } = await startHttpTarget(t);
  const url = `http://app.example:${port}`;
  await sendJson('PUT', `${nodeUrl}/v1/targets`, { url, health_check: `${url}/healthz` });
  await createDailyTasks(nodeUrl, [`${url}/task`]);
  const paths = () => received.map(({ path }) => path);
  await until(
    () => paths().includes('/task') && paths().includes('/healthz'),
    () => `received: ${paths()}`,
    MINUTE_MS,
  );
}

async function checkAllServersSilent(t: TestContext): Promise<void> {
  const alerts = await startHttpTarget(t);
  const nodeUrl = await startNode(t, [NAME_SERVERS.silent, NAME_SERVERS.alsoSilent], ['--on-target-url', alerts.url]);
  await createDailyTasks(nodeUrl, ['http://app.example/']);
  await until(
    () => alerts.received.length > 0,
    () => 'no alert has arrived',
    2 * MINUTE_MS,
  );
  const alert = String(alerts.received[0]?.body);
  t.diagnostic(alert);
  assert.match(alert, /"reason":"dns_failed"/);
  const { incidents } = await sendJson<{ incidents: Parameters<typeof formatIncident>[0][] }>(
    'GET',
    `${nodeUrl}/v1/health`,
  );
  assert.deepEqual(incidents.map(formatIncident), ['Target down: http://app.example (the DNS lookup failed)']);
}

const BROKEN_SERVERS: Readonly<Record<string, () => Server>> = {
  close: () => createServer((socket) => socket.destroy()),
  'hang in the handshake': () => createServer(),
  'return 503': () => createHttpsServer(CERTIFICATE, (_request, response) => response.writeHead(503).end()),
};

async function checkBrokenAddresses(
  t: TestContext,
  nodeUrl: string,
  createBroken: () => Server,
  taskCount: number,
): Promise<void> {
  const received: string[] = [];
  const healthy = createHttpsServer(CERTIFICATE, (request, response) => {
    received.push(String(request.url));
    response.end();
  });
  const { port } = await listen(t, healthy, ADDRESSES[2]);
  const tried = new Set<string>();
  for (const address of ADDRESSES.slice(0, 2))
    await listen(
      t,
      createBroken().on('connection', () => tried.add(address)),
      address,
      port,
    );
  const paths = Array.from({ length: taskCount }, (_, n) => `/${n}`);
  const dueAtMs = await createDailyTasks(
    nodeUrl,
    paths.map((path) => `https://app.example:${port}${path}`),
  );
  await until(
    () => received.length >= taskCount,
    () => `${received.length} tasks have arrived`,
    dueAtMs + MINUTE_MS - Date.now(),
  );
  t.diagnostic(`the last run was ${Date.now() - dueAtMs} ms late`);
  assert.deepEqual(received.sort(), paths.sort());
  assert.equal(tried.size, 2);
}

test('callbacks by name', { concurrency: true }, async (t) => {
  await startNameServer(t, NAME_SERVERS.silent, 'silent');
  await startNameServer(t, NAME_SERVERS.alsoSilent, 'silent');
  await startNameServer(t, NAME_SERVERS.oneAddress, ['127.0.0.1']);
  await startNameServer(t, NAME_SERVERS.threeAddresses, ADDRESSES);
  const nodeUrl = await startNode(t, [NAME_SERVERS.threeAddresses]);
  await Promise.all([
    ...[50, 150].map((count) =>
      t.test(`tasks for ${count} names arrive once if the first name server is silent`, (t) =>
        checkSilentFirstServer(t, count),
      ),
    ),
    t.test('a health check passes if the first name server is silent', checkHealthCheck),
    t.test('the incident and the alert name DNS if all name servers are silent', checkAllServersSilent),
    ...Object.entries(BROKEN_SERVERS).flatMap(([fault, createBroken]) =>
      [1, 100].map((taskCount) =>
        t.test(`${taskCount} of ${taskCount} runs succeed within a minute if two of three addresses ${fault}`, (t) =>
          checkBrokenAddresses(t, nodeUrl, createBroken, taskCount),
        ),
      ),
    ),
  ]);
});
