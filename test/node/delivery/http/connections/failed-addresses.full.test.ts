import assert from 'node:assert/strict';
import { createServer as createHttpServer, type RequestListener } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { createServer, type Server } from 'node:net';
import { type TestContext, test } from 'node:test';
import { createCallbackProxy } from '../../../../../src/node/delivery/http/connections/callback-proxy.ts';
import { createFailedAddresses } from '../../../../../src/node/delivery/http/connections/failed-addresses.ts';
import type { SenderOptions } from '../../../../../src/node/delivery/http/sender.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { createSelfSigned } from '../self-signed.ts';
import {
  createCallbackRequest,
  createLoopbackGuard,
  createTestSender,
  parseCidrList,
  probe,
  sendAndWait,
  until,
} from '../sender-fixture.ts';
import { findClosedPort, listen, writeCertificateFile } from '../test-servers.ts';

const CERTIFICATE = createSelfSigned('app.example');
const respondWith =
  (status: number, headers = {}): RequestListener =>
  (_request, response) =>
    response.writeHead(status, headers).end();
const createHttps = (status: number, headers = {}): Server =>
  createHttpsServer(CERTIFICATE, respondWith(status, headers));
const createClosing = (): Server => createServer((socket) => socket.once('data', () => socket.destroy()));

/** Gives each server an address of app.example. `reached` has the index of the server for each connection. */
async function setUp(t: TestContext, servers: readonly Server[], optionsOf?: (port: number) => Partial<SenderOptions>) {
  const port = await findClosedPort();
  const addresses = servers.map((_, at) => ({ address: `127.0.0.${at + 1}`, family: 4 }));
  const reached: number[] = [];
  for (const [at, server] of servers.entries())
    await listen(
      t,
      server.on('connection', () => reached.push(at)),
      addresses[at]?.address,
      port,
    );
  const clock = createSteppedClock(0);
  const sender = createTestSender(t, {
    clock,
    lookup: (_hostname, _options, found) => setImmediate(found, null, addresses),
    environment: { SSL_CERT_FILE: writeCertificateFile(t, CERTIFICATE.cert) },
    ...optionsOf?.(port),
  });
  const origin = `https://app.example:${port}`;
  async function send(url = origin, attempt = 2) {
    const outcome = await sendAndWait(sender, createCallbackRequest(url, { attempt }));
    if (outcome.kind === 'response') return outcome.status;
    return outcome.kind === 'error' ? outcome.error : outcome.kind;
  }
  return { sender, clock, origin, reached, send };
}

/** Creates a server that never answers. `greeted` resolves when a client has begun its handshake. */
function createHanging() {
  const { promise: greeted, resolve } = Promise.withResolvers<unknown>();
  return { greeted, server: createServer((socket) => socket.once('data', resolve)) };
}

test('attempts move on after a failed handshake or a gateway error, and stay with the working address', async (t) => {
  const { send, reached } = await setUp(t, [createClosing(), createHttps(503), createHttps(200)]);
  assert.deepEqual([await send(), await send(), await send(), await send()], ['tls_failed', 503, 200, 200]);
  assert.deepEqual(reached, [0, 1, 2, 2]);
});

test('attempts move on after a plain HTTP connection is closed', async (t) => {
  const { send, origin } = await setUp(t, [createClosing(), createHttpServer(respondWith(200))]);
  const url = origin.replace('https', 'http');
  assert.deepEqual([await send(url), await send(url)], ['connection_closed', 200]);
});

test('failing addresses take turns, without the one that the guard denies', async (t) => {
  const guard = createLoopbackGuard(true, [], parseCidrList('127.0.0.2'));
  const { send, reached } = await setUp(
    t,
    [502, 200, 503, 504].map((status) => createHttps(status)),
    () => ({ guard }),
  );
  for (let sent = 0; sent < 6; sent += 1) await send();
  assert.deepEqual(reached, [0, 2, 3, 0, 2, 3]);
});

test('attempts and probes share their failed and hanging handshakes', async (t) => {
  const first = createHanging();
  const second = createHanging();
  const { sender, clock, origin, send, reached } = await setUp(t, [
    first.server,
    second.server,
    createClosing(),
    createHttps(200),
  ]);
  for (const { greeted } of [first, second]) void greeted.then(() => clock.pass(5_000));
  assert.deepEqual(
    [await send(), await probe(sender, origin), await probe(sender, origin), await send()],
    ['connect_timeout', false, false, 200],
  );
  assert.deepEqual(reached, [0, 1, 2, 3]);
});

for (const [status, headers] of [
  [503, { 'retry-after': '1' }],
  [500, {}],
] as const)
  test(`a ${status} with the headers ${JSON.stringify(headers)} does not count against an address`, async (t) => {
    const { send } = await setUp(t, [createHttps(status, headers), createHttps(200)]);
    assert.deepEqual([await send(), await send()], [status, status]);
  });

test('a cancelled handshake does not count against an address', async (t) => {
  const { server, greeted } = createHanging();
  const { sender, origin, reached } = await setUp(t, [server, createHttps(200)]);
  const request = createCallbackRequest(origin);
  void greeted.then(() => sender.cancel(request.key));
  await sendAndWait(sender, request);
  void probe(sender, origin);
  await until('the probe has connected', () => reached.length === 2);
  assert.deepEqual(reached, [0, 0]);
});

test('a failed handshake with the proxy counts against its address, but a status does not', async (t) => {
  const gateway = createHttps(502).on('connect', (_request, socket) => socket.end('HTTP/1.1 502 Bad Gateway\r\n\r\n'));
  const { send, reached } = await setUp(t, [createClosing(), gateway, createHttps(200)], (port) => ({
    proxy: createCallbackProxy({ url: `https://app.example:${port}`, login: null, except: [] }),
  }));
  const results = [];
  for (const url of ['http://a.example/', 'http://b.example/', 'https://b.example/', 'http://b.example/'])
    results.push(await send(url));
  assert.deepEqual(results, ['tls_failed', 502, 'connect_failed', 502]);
  assert.deepEqual(reached, [0, 1, 1, 1]);
});

for (const hasOther of [true, false])
  test(`a gateway error ${hasOther ? 'closes the unused connections to one of two addresses' : 'keeps the connections to the only address'}`, async (t) => {
    let secured = 0;
    const failing = createHttpsServer({ ...CERTIFICATE, keepAliveTimeout: 600_000 }, respondWith(502));
    failing.on('secureConnection', () => {
      secured += 1;
    });
    const { sender, origin, send } = await setUp(t, hasOther ? [failing, createHttps(200)] : [failing]);
    sender.connectEarly?.(origin, 3, 350);
    await until('the early connections are open', () => secured === 3);
    assert.equal(await send(origin, 1), 502);
    assert.equal(sender.counts.connections, hasOther ? 0 : 3);
    assert.equal(await send(origin, 1), hasOther ? 200 : 502);
  });

test('failures are forgotten only after both ten minutes and 100 connections', () => {
  const clock = createSteppedClock(0);
  const failed = createFailedAddresses(clock, () => {});
  const countAvoided = (origin: string) =>
    Array.from({ length: 200 }, () => failed.order(origin, ['a', 'b'])).filter(([first]) => first === 'b').length;
  for (const origin of ['busy', 'quiet']) failed.record({ origin, address: 'a' });
  assert.equal(countAvoided('busy'), 200);
  clock.pass(600_000);
  assert.deepEqual([countAvoided('busy'), countAvoided('quiet')], [1, 100]);
});

test('the failures of at most 10,000 origins are kept', () => {
  const failed = createFailedAddresses(createSteppedClock(0), () => {});
  for (let n = 0; n <= 10_000; n += 1) failed.record({ origin: String(n), address: 'a' });
  assert.deepEqual(
    ['0', '1'].map((origin) => failed.order(origin, ['a', 'b'])[0]),
    ['a', 'b'],
  );
});

test('senders can share their failures, as those of the alert about a full disk do', async (t) => {
  const failedAddresses = createFailedAddresses(createSteppedClock(0), () => {});
  const { send, origin } = await setUp(t, [createHttps(200), createHttps(502)], () => ({ failedAddresses }));
  failedAddresses.record({ origin, address: '127.0.0.1' });
  assert.equal(await send(), 502);
  assert.deepEqual(failedAddresses.order(origin, ['127.0.0.2', '127.0.0.1']), ['127.0.0.1', '127.0.0.2']);
});

/** Responds with these statuses in turn, and then repeats the last. */
const createScripted = (...statuses: number[]): Server =>
  createHttpsServer(CERTIFICATE, (_request, response) =>
    response.writeHead(statuses.length > 1 ? statuses.shift() : statuses[0]).end(),
  );

for (const [title, scripts, expected] of [
  ...[401, 403, 404, 421].map((status) => [
    `a ${status} from a substitute restores the earlier order`,
    [[502, 200], [status]],
    [502, status, ...Array(20).fill(200)],
  ]),
  ['a substitute that has succeeded stays first after a 404', [[502], [200, 404, 200]], [502, 200, 404, 200]],
  ['an untried address precedes one that has refused', [[502], [403], [200]], [502, 403, 502, 200, 200]],
  ['a 404 from the restored address changes nothing', [[502, 404, 200], [403]], [502, 403, 404, 200]],
  ['a refusal undoes every failure since the last success', [[502, 200], [503], [403]], [502, 503, 403, 200]],
  ['a refusal keeps the failures before the last success', [[503], [200, 502, 200], [403]], [503, 200, 502, 403, 200]],
  [
    'if the restored order fails again, an address that failed long ago gets its turn',
    [[503, 204], [200, 502], [403]],
    [503, 200, 502, 403, 502, 204],
  ],
])
  test(title, async (t) => {
    const { send, origin } = await setUp(
      t,
      scripts.map((script) => createScripted(...script)),
    );
    const statuses = [];
    // A first attempt reuses an idle connection, if there is one.
    while (statuses.length < expected.length) statuses.push(await send(origin, 1));
    assert.deepEqual(statuses, expected);
  });

test('a passing health check does not keep tasks on an address that refuses them', async (t) => {
  const { sender, send, origin } = await setUp(t, [createScripted(502, 200), createScripted(204, 403)]);
  assert.equal(await send(), 502);
  assert.equal((await sendAndWait(sender, createCallbackRequest(origin, { taskId: '' }))).status, 204);
  assert.deepEqual([await send(), await send()], [403, 200]);
});
