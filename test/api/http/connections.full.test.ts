import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { connect, type Socket } from 'node:net';
import { test } from 'node:test';
import { type ConnectionLimits, PAGE_CHARS_MAX } from '../../../src/api/http/limits.ts';
import { waitFor } from '../../harness/wait.ts';
import { assertProblem, createTestServer, type TestResponse, type TestServer } from './test-server.ts';

/** Behaviour that needs a real socket: keep-alive, malformed HTTP, closing. */

interface Client {
  readonly socket: Socket;
  send(text: string | Buffer): void;
  /** Resolves when the data received so far matches the pattern. */
  waitFor(pattern: RegExp): Promise<string>;
  waitForClose(): Promise<string>;
}

async function open(port: number): Promise<Client> {
  const socket = connect(port, '127.0.0.1');
  let text = '';
  socket.setEncoding('utf8');
  socket.on('data', (chunk) => {
    text += String(chunk);
  });
  socket.on('error', () => {});
  const closed = once(socket, 'close');
  await once(socket, 'connect');
  return {
    socket,
    send: (sent) => void socket.write(sent),
    async waitFor(pattern) {
      while (!pattern.test(text)) {
        assert.ok(!socket.closed, `closed after ${text}`);
        await Promise.race([once(socket, 'data'), closed]);
      }
      return text;
    },
    async waitForClose() {
      await closed;
      return text;
    },
  };
}

async function withListeningServer(
  run: (server: TestServer & { readonly port: number }) => Promise<void>,
  connectionLimits: Partial<ConnectionLimits> = {},
): Promise<void> {
  const server = createTestServer({ connectionLimits });
  const { port, host } = await server.http.listen('127.0.0.1', 0);
  assert.equal(host, '127.0.0.1');
  try {
    await run({ ...server, port });
  } finally {
    await server.http.close();
  }
}

const GET = 'GET /livez HTTP/1.1\r\nhost: localhost\r\n\r\n';
const LIVE = /200 OK[\s\S]*\{"live":true\}$/;
const BODY = '{"type":1,"format":"@daily","callback":{"url":"https://example.com/"}}';
const post = (body: string, length = body.length, path = '/xcron/createTask'): string =>
  `POST ${path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\ncontent-length: ${length}\r\n\r\n${body}`;

test('a keep-alive connection serves sequential and pipelined requests, including invalid ones', () =>
  withListeningServer(async ({ port }) => {
    const client = await open(port);
    client.send(GET);
    await client.waitFor(LIVE);
    client.send(post(BODY));
    await client.waitFor(/"code":0,"data":\{"task_id":"\d+"\}\}$/);
    client.send(post(BODY.replace('1', '9')));
    await client.waitFor(/"code":1020,[^}]*\}$/);
    client.send(post(BODY) + post(BODY));
    const text = await client.waitFor(/(?:"code":0[\s\S]*){3}$/);
    assert.doesNotMatch(text, /connection: close/i);
  }));

test('a request that arrives in small fragments is parsed correctly', () =>
  withListeningServer(async ({ port, node }) => {
    const client = await open(port);
    const body = BODY.replace('daily"', 'daily"').replace('example.com/', 'example.com/é');
    const bytes = Buffer.from(post(body, Buffer.byteLength(body)));
    for (let at = 0; at < bytes.length; at += 7) {
      client.send(bytes.subarray(at, at + 7));
      await new Promise((resolve) => setImmediate(resolve));
    }
    await client.waitFor(/"code":0/);
    assert.equal([...node.tasks.values()][0]?.definition.callback.url, 'https://example.com/é');
  }));

const malformed: readonly (readonly [string, string, RegExp])[] = [
  ['non-HTTP input', 'nonsense\r\n\r\n', /^HTTP\/1\.1 400 [\s\S]*"http_malformed"/],
  ['a TLS handshake', '\x16\x03\x01\x02\x00\x01\x00', /^HTTP\/1\.1 400 [\s\S]*"http_malformed"/],
  ['a header name with a space', 'GET / HTTP/1.1\r\nho st: x\r\n\r\n', /^HTTP\/1\.1 400 [\s\S]*"http_malformed"/],
  [
    'two Content-Length headers',
    `${post('{}').replace('\r\n\r\n', '\r\ncontent-length: 3\r\n\r\n')}`,
    /^HTTP\/1\.1 400 [\s\S]*"http_malformed"/,
  ],
  [
    'Content-Length with chunked encoding',
    'POST / HTTP/1.1\r\nhost: a\r\ncontent-length: 3\r\ntransfer-encoding: chunked\r\n\r\n',
    /^HTTP\/1\.1 400 /,
  ],
  [
    'a large head',
    `GET / HTTP/1.1\r\nhost: localhost\r\nx: ${'x'.repeat(20_000)}\r\n\r\n`,
    /^HTTP\/1\.1 431 [\s\S]*"head_too_large"/,
  ],
  [
    'a head with 128 headers',
    `GET / HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n${'x: 1\r\n'.repeat(128)}\r\n`,
    // The parser of recent Node versions rejects the request. On older ones, xcron's own check does.
    /^HTTP\/1\.1 431 [\s\S]*(?:more than|at most) 100 headers/,
  ],
  [
    'a space in the URL',
    'GET /v1/tasks?name=a b HTTP/1.1\r\nhost: localhost\r\n\r\n',
    /^HTTP\/1\.1 400 [\s\S]*"http_malformed".*percent-encoded/,
  ],
  [
    'an umlaut in the URL',
    'GET /v1/tasks?name=\u00fc HTTP/1.1\r\nhost: localhost\r\n\r\n',
    /^HTTP\/1\.1 400 [\s\S]*"http_malformed".*percent-encoded/,
  ],
  [
    'a missing Host header',
    'GET /livez HTTP/1.1\r\nconnection: close\r\n\r\n',
    /^HTTP\/1\.1 400 [\s\S]*"http_malformed".*one Host header/,
  ],
  [
    'a second Host',
    'GET /livez HTTP/1.1\r\nhost: localhost\r\nHost: evil.example\r\nconnection: close\r\n\r\n',
    /^HTTP\/1\.1 400 [\s\S]*"http_malformed".*one Host header/,
  ],
  [
    'a gzip transfer encoding',
    'POST /v1/tasks HTTP/1.1\r\nhost: localhost\r\ntransfer-encoding: gzip, chunked\r\nconnection: close\r\n\r\n0\r\n\r\n',
    /^HTTP\/1\.1 415 [\s\S]*"content_encoding_refused"/,
  ],
  [
    'an unknown expectation',
    'GET /livez HTTP/1.1\r\nhost: localhost\r\nexpect: 200-ok\r\nconnection: close\r\n\r\n',
    /^HTTP\/1\.1 400 [\s\S]*"http_malformed".*100-continue/,
  ],
  [
    'CONNECT',
    'CONNECT localhost:80 HTTP/1.1\r\nhost: localhost\r\n\r\n',
    /^HTTP\/1\.1 405 [\s\S]*"method_not_allowed"/,
  ],
  [
    'a foreign Host',
    'GET /metrics HTTP/1.1\r\nhost: evil.example\r\nconnection: close\r\n\r\n',
    /^HTTP\/1\.1 403 [\s\S]*"host_refused"/,
  ],
];
for (const [name, sent, expected] of malformed) {
  test(`the server responds to ${name} with an error and closes the connection`, () =>
    withListeningServer(async ({ port, node }) => {
      const client = await open(port);
      client.send(sent);
      assert.match(await client.waitForClose(), expected);
      assert.equal(node.submitted.length, 0);
      const another = await open(port);
      another.send(GET);
      await another.waitFor(LIVE);
    }));
}

test('OPTIONS * lists the methods that the server supports', () =>
  withListeningServer(async ({ port }) => {
    const client = await open(port);
    client.send('OPTIONS * HTTP/1.1\r\nhost: localhost\r\n\r\n');
    await client.waitFor(/^HTTP\/1\.1 204 [\s\S]*allow: POST, GET, HEAD, DELETE, PUT, PATCH\r\n[\s\S]*\r\n\r\n$/);
  }));

test('the server sends 100 Continue only if it will read the body', () =>
  withListeningServer(async ({ port, node }) => {
    const expectContinueHead = (length: number, path = '/v1/tasks'): string =>
      post('', length, path).replace('\r\n\r\n', '\r\nexpect: 100-continue\r\n\r\n');
    const body = '{"schedule":"@daily","callback":{"url":"https://example.com/"}}';
    const client = await open(port);
    client.send(expectContinueHead(body.length));
    await client.waitFor(/^HTTP\/1\.1 100 Continue\r\n\r\n$/);
    client.send(body + GET);
    await client.waitFor(/ 201 Created[\s\S]*"live":true/);
    for (const [head, status] of [
      [expectContinueHead(99_999_999), 413],
      [expectContinueHead(9).replace('application/json', 'text/csv'), 415],
      [expectContinueHead(9, '/v1/none'), 404],
    ] as const) {
      const refused = await open(port);
      refused.send(head);
      assert.match(await refused.waitForClose(), new RegExp(`^HTTP/1\\.1 ${status} `));
    }
    assert.equal(node.tasks.size, 1);
  }));

for (const stray of ['x', 'garbage\r\n\r\n']) {
  test(`a request followed by ${JSON.stringify(stray)} gets its response before the trailing bytes are rejected`, () =>
    withListeningServer(async ({ port, node }) => {
      const client = await open(port);
      client.send(post(BODY) + stray);
      assert.match(
        await client.waitForClose(),
        /^HTTP\/1\.1 200 [\s\S]*"code":0[\s\S]*HTTP\/1\.1 400 [\s\S]*"http_malformed"/,
      );
      assert.equal(node.tasks.size, 1);
    }));
}

test('an oversized body is rejected by its Content-Length before it is sent', () =>
  withListeningServer(async ({ port }) => {
    const client = await open(port);
    client.send(post('', 10_000_000));
    const text = await client.waitFor(/"code":1030/);
    assert.match(text, /connection: close/i);
  }));

test('graceful shutdown closes idle connections, finishes in-flight requests and refuses new ones', async () => {
  const server = createTestServer();
  const { port } = await server.http.listen('127.0.0.1', 0);
  const idle = await open(port);
  idle.send(GET);
  await idle.waitFor(LIVE);
  const fresh = await open(port);
  const busy = await open(port);
  let release = (): void => {};
  const submitted = new Promise<void>((resolve) => {
    const { submit } = server.node;
    server.node.submit = async (command, by) => {
      resolve();
      await new Promise<void>((done) => {
        release = done;
      });
      return submit(command, by);
    };
  });
  busy.send(post(BODY));
  await submitted;
  const closed = server.http.close();
  await idle.waitForClose();
  const refused = connect(port, '127.0.0.1');
  const [error] = await once(refused, 'error');
  assert.equal((error as NodeJS.ErrnoException).code, 'ECONNREFUSED');
  release();
  const text = await busy.waitForClose();
  assert.match(text, /"code":0/);
  assert.match(text, /connection: close/i);
  fresh.socket.destroy();
  await closed;
  await server.http.close();
});

test('a request whose headers or body arrive too slowly gets a 408', () =>
  withListeningServer(
    async ({ port }) => {
      const head = await open(port);
      const body = await open(port);
      head.send('GET /livez HTTP/1.1\r\nhost: loc');
      body.send(post(BODY, 1_000));
      for (const client of [head, body]) {
        assert.match(await client.waitForClose(), /^HTTP\/1\.1 408 [\s\S]*"request_timeout"/);
      }
    },
    { headMs: 200, requestMs: 400 },
  ));

test('at the connection limit, a new connection evicts an idle one, or gets a 503 if all are busy', () =>
  withListeningServer(
    async ({ port, node }) => {
      const unused = await open(port);
      const idle = await open(port);
      idle.send(GET);
      await idle.waitFor(LIVE);
      const newest = await open(port);
      await unused.waitForClose();
      newest.send(GET);
      await newest.waitFor(LIVE);

      const releases: (() => void)[] = [];
      const { submit } = node;
      node.submit = async (...args) => {
        await new Promise<void>((release) => releases.push(release));
        return submit(...args);
      };
      for (const client of [idle, newest]) client.send(post(BODY));
      while (releases.length < 2) await new Promise((resolve) => setImmediate(resolve));
      const refused = await open(port);
      assert.match(await refused.waitForClose(), /^HTTP\/1\.1 503 [\s\S]*"too_many_connections"/);
      for (const release of releases) release();
      for (const client of [idle, newest]) await client.waitFor(/"code":0/);
    },
    { openMax: 2 },
  ));

/** Never expires by itself during a test. */
const STALL_TIMEOUT_MS = 1_800_000;
const LIST = 'GET /v1/tasks?limit=1000 HTTP/1.1\r\nhost: localhost\r\n\r\n';

async function createFullPage({ inject }: TestServer): Promise<void> {
  const callback = { url: 'https://example.com/', body: 'x'.repeat(120_000) };
  for (let task = 0; task < 40; task += 1)
    await inject('POST', '/v1/tasks', { json: { schedule: '@daily', callback } });
}

interface Connection {
  readonly client: Client;
  readonly serverSide: Socket;
}

async function openBothEnds(port: number): Promise<Connection> {
  const accepted: Socket[] = [];
  const onAccepted = ({ socket }): void => void accepted.push(socket);
  subscribe('net.server.socket', onAccepted);
  const client = await open(port);
  const serverSide = await waitFor(
    () => accepted.find(({ remotePort }) => remotePort === client.socket.localPort) ?? false,
    () => 'the connection is not accepted',
  ).finally(() => unsubscribe('net.server.socket', onAccepted));
  return { client, serverSide };
}

/** Requests pages without reading them, until the kernel buffers no more. */
async function openStalled(port: number): Promise<Connection> {
  const { client, serverSide } = await openBothEnds(port);
  client.socket.pause();
  while (serverSide.writableLength === 0 && !serverSide.destroyed) {
    const { bytesWritten } = serverSide;
    client.send(LIST);
    await waitFor(
      () => serverSide.bytesWritten > bytesWritten || serverSide.destroyed,
      () => 'the page is not sent',
    );
  }
  return { client, serverSide };
}

test('a client that stops reading causes backpressure on large reads until it is disconnected', () =>
  withListeningServer(
    async (server) => {
      const listOneTask = (): Promise<TestResponse> => server.inject('GET', '/v1/tasks?limit=1');
      await createFullPage(server);
      const { client } = await openStalled(server.port);
      assertProblem(await listOneTask(), 'overloaded');
      assert.equal((await server.inject('GET', '/livez')).status, 200);
      client.socket.destroy();
      await waitFor(
        async () => (await listOneTask()).status === 200,
        () => 'the backpressure does not end',
      );
    },
    { stallTimeoutMs: STALL_TIMEOUT_MS, bufferedBytesMax: 1_000_000 },
  ));

test('a client that stops reading is disconnected, unlike one that waits for its next response', () =>
  withListeningServer(
    async (server) => {
      const { port, node } = server;
      await createFullPage(server);
      const { submit } = node;
      const { promise: released, resolve: release } = Promise.withResolvers<void>();
      node.submit = (...args) => released.then(() => submit(...args));

      const { client: reading, serverSide: readingServerSide } = await openBothEnds(port);
      // The second request on this connection stays pending until the stalled connection is closed.
      reading.send(LIST + post(BODY));
      while (reading.socket.bytesRead < PAGE_CHARS_MAX) await once(reading.socket, 'data');
      await waitFor(
        () => readingServerSide.writableLength === 0,
        () => 'the page is not read',
      );

      const { client, serverSide } = await openStalled(port);
      await waitFor(
        () => {
          // The kernel may enlarge its buffers, and take the rest of the page.
          if (serverSide.writableLength === 0 && !serverSide.destroyed) client.send(LIST);
          // Socket timers cannot be mocked, so the stall timeout is shortened once the server has set it.
          if (serverSide.timeout === STALL_TIMEOUT_MS) serverSide.setTimeout(1);
          return serverSide.destroyed;
        },
        () => 'the stalled connection stays open',
      );
      client.socket.destroy();

      const { timeout = 0 } = readingServerSide;
      release();
      assert.equal(timeout, 0, 'a connection that waits for a response must have no timeout');
      await reading.waitFor(/"code":0,"data":\{"task_id":"\d+"\}\}$/);
    },
    { stallTimeoutMs: STALL_TIMEOUT_MS, keepAliveMs: 3_600_000 },
  ));

test('concurrent clients that half-close after a GET still get their responses', () =>
  withListeningServer(async ({ port }) => {
    const responses = Array.from({ length: 20 }, async () => {
      const socket = connect({ port, host: '127.0.0.1', allowHalfOpen: true });
      let text = '';
      socket.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
      });
      socket.end(GET);
      await once(socket, 'close');
      return LIVE.test(text);
    });
    assert.ok((await Promise.all(responses)).every((didRespond) => didRespond));
  }));

test('graceful shutdown closes a hanging request after the grace period', async () => {
  const server = createTestServer({ connectionLimits: { closeGraceMs: 100 } });
  const { port } = await server.http.listen('127.0.0.1', 0);
  const stalled = await open(port);
  const submitted = new Promise<void>((resolve) => {
    server.node.submit = () => {
      resolve();
      return new Promise(() => {});
    };
  });
  stalled.send(post(BODY));
  await submitted;
  await server.http.close();
  await stalled.waitForClose();
});

test('a request with too many headers is rejected instead of truncated', () =>
  withListeningServer(async ({ port }) => {
    const client = await open(port);
    const headers = Array.from({ length: 150 }, (_, n) => `x-${n}: 1\r\n`).join('');
    client.send(`GET /livez HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\n${headers}\r\n`);
    assert.match(await client.waitForClose(), /^HTTP\/1\.1 431 [\s\S]*"head_too_large"/);
  }));

test('listen rejects with EADDRINUSE if the port is in use', () =>
  withListeningServer(async ({ port }) => {
    const second = createTestServer();
    await assert.rejects(second.http.listen('127.0.0.1', port), { code: 'EADDRINUSE' });
    await second.http.close();
  }));
