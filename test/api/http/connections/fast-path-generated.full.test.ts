import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { connect as connectTls } from 'node:tls';
import { removeOwn } from '../../../../ops/tools/remove-own.mjs';
import { type Certificate, readCertificate } from '../../../../src/api/http/connections/certificates.ts';
import { parseFastPathHead, parseSimilarHead } from '../../../../src/api/http/connections/fast-path.ts';
import { CONNECTION_CHECK_INTERVAL_MS } from '../../../../src/api/http/limits.ts';
import type { Clock } from '../../../../src/lib/base/clock.ts';
import type { Random } from '../../../../src/sim/random.ts';
import { createSelfSigned } from '../../../node/delivery/http/self-signed.ts';
import { randomizedTest } from '../../../support/randomized.ts';
import { createTestRandom } from '../../../support/seeds.ts';
import { isThorough } from '../../../support/thorough.ts';
import { createManualClock } from '../manual-clock.ts';
import { createTestServer } from '../test-server.ts';

/**
 * Generated requests, with the headers of clients, proxies and tracers, go to two equal servers: to one through the fast
 * path, and to the other through node:http. The responses and the submitted commands must be equal.
 */

const REQUEST_COUNT = isThorough ? 1_000 : 120;
const TRACE_ID = '4bf92f3577b34da6a3ce929d0e0e4736';
const TRACEPARENT = `traceparent: 00-${TRACE_ID}-00f067aa0ba902b7-01`;

const CLIENTS = [
  ['connection: keep-alive', 'accept: */*', 'accept-language: *', 'sec-fetch-mode: cors', 'user-agent: node'],
  ['User-Agent: Go-http-client/1.1', 'Accept-Encoding: gzip', 'Xcron-Generated-Ids: true'],
  ['Accept-Encoding: identity', 'User-Agent: Python-urllib/3.13', 'Connection: close'],
  ['User-Agent: okhttp/4.12.0', 'Connection: Keep-Alive', 'Accept-Encoding: gzip'],
  ['User-Agent: Mozilla/5.0', 'Accept-Encoding: gzip, br', 'Origin: http://localhost', 'Sec-Fetch-Site: same-origin'],
];
/** nginx, Envoy, AWS ALB, Cloudflare, Traefik, a login proxy, OpenTelemetry, Sentry with Datadog, and Zipkin. */
const ADDITIONS = [
  ['X-Real-IP: 192.0.2.1', 'X-Forwarded-For: 192.0.2.1, 2001:db8::1', 'X-Forwarded-Proto: https'],
  ['x-request-id: 7a1c', 'x-envoy-expected-rq-timeout-ms: 15000', 'x-forwarded-client-cert: By=a;Subject="CN=b"'],
  ['X-Amzn-Trace-Id: Root=1-67891233-abcdef012345678912345678', 'X-Forwarded-Port: 443'],
  ['CF-Connecting-IP: 192.0.2.1', 'CF-Ray: 8f1-FRA', 'CF-Visitor: {"scheme":"https"}', 'CDN-Loop: cloudflare; loops=1'],
  ['X-Forwarded-Host: jobs.example', 'X-Forwarded-Server: traefik-0', 'Forwarded: for=192.0.2.1', 'Te: trailers'],
  [`Cookie: session=${'c'.repeat(4_000)}`, `X-Amzn-Oidc-Data: ${'j'.repeat(2_000)}`, 'Via: 1.1 proxy'],
  [TRACEPARENT, 'tracestate: dd=s:1;t.dm:-0,rojo=00f067aa0ba902b7'],
  [
    `sentry-trace: ${TRACE_ID}-00f067aa0ba902b7-1`,
    'baggage: sentry-release=1',
    'x-datadog-trace-id: 1',
    'x-datadog-tags:',
  ],
  [`X-B3-TraceId: ${TRACE_ID}`, 'b3: 0'],
];
/** Each of these may send its request to node:http. */
const UNUSUAL_LINES = [
  'Host: evil.example',
  'Origin: https://evil.example',
  'Sec-Fetch-Site: cross-site',
  'Authorization: Bearer wrong',
  'Content-Encoding: gzip',
  'Content-Type: text/plain',
  'Content-Length: 1',
  'Transfer-Encoding: chunked',
  'Expect: nothing',
  'Proxy-Connection: close',
  'Upgrade: h2c',
  'X-Forwarded-For: 198.51.100.1',
  TRACEPARENT,
  'traceparent: invalid',
  'tracestate: a=1',
  'tracestate: ',
  'Idempotency-Key:',
  'Xcron-Request-Retry: perhaps',
  'If-None-Match: *',
  'Trailer: Expires',
  'constructor: 1',
  'CF-IPCity: Zürich',
  'X-Padded: \t a ',
];
const CONTENT_TYPES = ['application/json', 'application/json; charset=utf-8', 'Application/JSON;charset=UTF-8'];
const TASK = '{"schedule":"@daily","callback":{"url":"https://example.com/ü"}}';
const ROUTES = [
  ['/v1/tasks', TASK],
  ['/v1/jobs', '{"jobs":[{"app":"mail","job":"send","at":"2099-01-01T00:00:00Z"}]}'],
  ['/v1/namespaces/acme/jobs', '{"jobs":[{"app":"mail","job":"send","at":"2099-01-01T00:00:00Z"},{}]}'],
  ['/xcron/createTask', '{"type":1,"format":"@daily","callback":{"url":"https://example.com/"}}'],
] as const;

function formatHead(path: string, body: string, lines: readonly string[], version = '1.1'): string {
  const first = [`POST ${path} HTTP/${version}`, 'Host: localhost', `Content-Length: ${Buffer.byteLength(body)}`];
  return `${[...first, ...lines].join('\r\n')}\r\n\r\n`;
}

function generateRequest(random: Random, credentials: readonly string[]) {
  const [path, body] = random.pick(ROUTES);
  const isOrdinary = random.chance(0.6);
  const lines = [
    ...credentials,
    `Content-Type: ${random.pick(CONTENT_TYPES)}`,
    ...random.pick(CLIENTS),
    ...ADDITIONS.filter(() => random.chance(0.5)).flat(),
    ...(isOrdinary ? [] : [random.pick(UNUSUAL_LINES)]),
  ];
  const version = lines.includes('Connection: close') ? random.pick(['1.0', '1.1']) : '1.1';
  const head = formatHead(path, body, lines, version);
  return { isOrdinary, head, parts: random.chance(0.3) ? [head, body] : [head + body] };
}

function createCertificate(t: TestContext): Certificate {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-tls-'));
  t.after(() => removeOwn(directory));
  const files = { cert: join(directory, 'cert.pem'), key: join(directory, 'key.pem') };
  const { cert, key } = createSelfSigned('localhost');
  writeFileSync(files.cert, cert);
  writeFileSync(files.key, key);
  const read = readCertificate(files);
  assert.ok(read.ok);
  return read.value;
}

/** Returns a function that returns how many requests node:http has parsed. */
function countFullPathRequests(t: TestContext): () => number {
  const onRequest = t.mock.fn();
  subscribe('http.server.request.start', onRequest);
  t.after(() => unsubscribe('http.server.request.start', onRequest));
  return () => onRequest.mock.callCount();
}

/** Writes each part in a turn of its own, and returns the response without the values that are random. */
async function exchange(socket: Socket, parts: readonly string[]): Promise<string> {
  const { promise, resolve } = Promise.withResolvers<string>();
  let text = '';
  const onData = (chunk: string): void => {
    text += chunk;
    const [head = '', body] = text.split('\r\n\r\n');
    if (body !== undefined && body.length >= Number(/content-length: (\d+)/.exec(head)?.[1])) resolve(text);
  };
  socket.setEncoding('latin1').on('data', onData);
  for (const part of parts) {
    await new Promise((written) => socket.write(part, written));
    await nextTurn();
    await nextTurn();
  }
  const response = await promise;
  socket.off('data', onData);
  return response.replace(/"uuid":"[^"]+"|Date: [^\r]+/g, '…');
}

/** Omits the periodic connection check, which moves a waiting connection to node:http if the test stalls. */
function createClockWithoutChecks(): Clock {
  const clock = createManualClock();
  return {
    ...clock,
    setTimer: (delayMs, run) => clock.setTimer(delayMs === CONNECTION_CHECK_INTERVAL_MS ? Infinity : delayMs, run),
  };
}

async function startServer(t: TestContext, token: string | null, certificate: Certificate | null = null) {
  const server = createTestServer({ token, certificate, clock: createClockWithoutChecks() });
  const { port } = await server.http.listen('127.0.0.1', 0);
  const sockets: Socket[] = [];
  t.after(() => {
    for (const socket of sockets) socket.destroy();
    return server.http.close();
  });
  const address = { port, host: '127.0.0.1', rejectUnauthorized: false };
  const open = (): Socket => {
    const socket = certificate === null ? connect(address) : connectTls(address);
    sockets.push(socket);
    return socket.setNoDelay(true);
  };
  /** A GET moves its connection to node:http. */
  const openFullPath = async (): Promise<Socket> => {
    const socket = open();
    await exchange(socket, ['GET /absent HTTP/1.1\r\nHost: localhost\r\n\r\n']);
    return socket;
  };
  return { ...server, port, open, openFullPath };
}

for (const [name, token, hasTls] of [
  ['without a token', null, false],
  ['with HTTPS and a token', 'secret', true],
] as const)
  randomizedTest(`both paths treat the headers of clients, proxies and tracers alike, ${name}`, async (t) => {
    const certificate = hasTls ? createCertificate(t) : null;
    const fast = await startServer(t, token, certificate);
    const full = await startServer(t, token, certificate);
    const fullPathRequests = countFullPathRequests(t);
    const random = createTestRandom(name);
    let socket = fast.open();
    for (let count = 0; count < REQUEST_COUNT; count++) {
      const { isOrdinary, head, parts } = generateRequest(random, token ? [`Authorization: Bearer ${token}`] : []);
      const reference = await full.openFullPath();
      const expected = await exchange(reference, parts);
      reference.destroy();
      const before = fullPathRequests();
      assert.equal(await exchange(socket, parts), expected, head);
      if (isOrdinary) assert.equal(fullPathRequests(), before, `this request left the fast path: ${head}`);
      if (isOrdinary) assert.match(expected, /^HTTP\/1.1 20/, head);
      const isClosed = /^connection: close/im.test(expected);
      if (isClosed && !socket.closed) await once(socket, 'close');
      if (isOrdinary && !isClosed) continue;
      socket.destroy();
      socket = fast.open();
    }
    // The commands include the trace context. No path reads the client's address.
    assert.deepEqual(fast.node.submitted, full.node.submitted);
    assert.ok(JSON.stringify(fast.node.submitted).includes(TRACE_ID));
  });

/** Returns a formatter for the requests of one client, which has its own order of headers. */
function generateClient(random: Random, token: string): (count: number) => string {
  const ranks = Array.from({ length: 6 }, () => random.next());
  const idPrefix = random.pick(['xcron-request-id: ', 'Xcron-Request-Id:']);
  return (count) => {
    const body = JSON.stringify({ jobs: [{ app: 'mail', job: 'send', data: 'x'.repeat((count * 37) % 100) }] });
    const lines: string[] = [];
    [
      'Host: localhost',
      'Content-Type: application/json',
      `Authorization: Bearer ${token}`,
      `Content-Length: ${body.length}`,
      `${idPrefix}id-${count}`,
      `traceparent: 00-${TRACE_ID}-${String(count + 1).padStart(16, '0')}-01`,
    ].forEach((line, at) => void lines.splice(Math.floor(ranks[at] * (at + 1)), 0, line));
    return ['POST /v1/jobs HTTP/1.1', ...lines, '', body].join('\r\n');
  };
}

randomizedTest('a similar head is read like a new one, and no other change passes as similar', () => {
  const random = createTestRandom('similar heads');
  const insertions = ['', '0', '99999999', ' ', '\r', '\n', '\r\n', 'é', '\r\nExpect: nothing', 'a'.repeat(20_000)];
  for (let count = 1; count < 20 * REQUEST_COUNT; count++) {
    const format = generateClient(random, 'secret');
    const previous = parseFastPathHead(Buffer.from(format(0)));
    assert.ok(previous !== null);
    const text = format(count);
    assert.deepEqual(parseSimilarHead(Buffer.from(text), previous), parseFastPathHead(Buffer.from(text)), text);
    const at = random.below(text.length);
    const changed = Buffer.from(text.slice(0, at) + random.pick(insertions) + text.slice(at + random.below(2)));
    const similar = parseSimilarHead(changed, previous);
    if (similar !== null) assert.deepEqual(similar, parseFastPathHead(changed), String(changed));
  }
});

randomizedTest('a client with request ids is authenticated once, until its token is revoked', async (t) => {
  const { node, inject, open } = await startServer(t, null);
  const { json } = await inject('POST', '/v1/tokens', { json: { name: 'app', role: 'editor' } });
  const format = generateClient(createTestRandom('revoked'), json.token);
  const check = t.mock.method(node.tokens, 'check');
  const socket = open();
  for (let count = 0; count < 12; count++) {
    const text = format(count);
    const parts = count % 2 === 0 ? [text] : [text.slice(0, -5), text.slice(-5)];
    assert.match(await exchange(socket, parts), /^HTTP\/1.1 200/);
    assert.ok(node.submitted[count].request.id.startsWith(`request/id-${count}/`));
  }
  assert.equal(check.mock.callCount(), 1);
  assert.equal((await inject('DELETE', '/v1/tokens/app')).status, 200);
  assert.match(await exchange(socket, [format(12)]), /^HTTP\/1.1 401/);
});

test("a request from Node's fetch stays on the fast path", async (t) => {
  const { port } = await startServer(t, null);
  const fullPathRequests = countFullPathRequests(t);
  const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: TASK };
  assert.equal((await fetch(`http://127.0.0.1:${port}/v1/tasks`, init)).status, 201);
  assert.equal(fullPathRequests(), 0);
});

test('a token that the leader must confirm stays on the fast path, and an unknown one is rejected', async (t) => {
  const { node, inject, open } = await startServer(t, null);
  const { json } = await inject('POST', '/v1/tokens', { json: { name: 'app', role: 'editor' } });
  const { token } = json as { readonly token: string };
  const fullPathRequests = countFullPathRequests(t);
  const check = node.tokens.check.bind(node.tokens);
  t.mock.method(node.tokens, 'check').mock.mockImplementationOnce(async (hash) => check(hash));
  const socket = open();
  const send = (bearer: string): Promise<string> =>
    exchange(socket, [
      formatHead('/v1/tasks', TASK, ['Content-Type: application/json', `Authorization: Bearer ${bearer}`]),
      TASK,
    ]);
  assert.match(await send(token), /^HTTP\/1.1 201/);
  assert.equal(fullPathRequests(), 0);
  assert.match(await send(`xcron_${'a'.repeat(43)}`), /^HTTP\/1.1 401/);
});

test('each xcron-token on a shared connection has its own rights, whatever Authorization holds', async (t) => {
  const { inject, open, openFullPath, log } = await startServer(t, 'root-secret');
  const headers = { 'xcron-token': 'root-secret' };
  const create = async (role: string): Promise<string> =>
    (await inject('POST', '/v1/tokens', { headers, json: { name: role, role } })).json.token;
  const editor = await create('editor');
  const viewer = await create('viewer');
  const send = (socket: Socket, tokens: readonly string[]): Promise<string> => {
    const lines = ['Authorization: Bearer root-secret', ...tokens.map((token) => `Xcron-Token: ${token}`)];
    return exchange(socket, [formatHead('/v1/tasks', TASK, ['Content-Type: application/json', ...lines]) + TASK]);
  };
  for (const [tokens, expected] of [
    [[viewer], /"code":"forbidden"/],
    [['wrong'], /^HTTP\/1.1 403.*"code":"sign_in_required"/s],
    [[editor, viewer], /must be one token/],
    [[`Bearer ${editor}`], /must be one token/],
    [[''], /^HTTP\/1.1 201/],
  ] as const) {
    for (const socket of [open(), await openFullPath()]) {
      assert.match(await send(socket, [editor]), /^HTTP\/1.1 201/);
      assert.match(await send(socket, tokens), expected);
    }
  }
  const fullPathRequests = countFullPathRequests(t);
  const socket = open();
  assert.match(await send(socket, [editor]), /^HTTP\/1.1 201/);
  assert.equal(fullPathRequests(), 0);
  await inject('DELETE', '/v1/tokens/editor', { headers });
  assert.match(await send(socket, [editor]), /was revoked/);
  assert.ok(!log.join('').includes(editor));
});

test('both paths reject a body that ends early', async (t) => {
  const { open, openFullPath } = await startServer(t, null);
  const truncated = `${formatHead('/v1/tasks', TASK, ['Content-Type: application/json'])}{`;
  const send = (socket: Socket): Promise<string> => exchange(socket.end(truncated), []);
  assert.equal(await send(open()), await send(await openFullPath()));
});
