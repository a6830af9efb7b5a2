import assert from 'node:assert/strict';
import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { connect } from 'node:net';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { createFastPath, parseFastPathHead, startsWithBytes } from '../../../../src/api/http/connections/fast-path.ts';
import { type ConnectionLimits, FAST_PATH_HEAD_BYTES_MAX } from '../../../../src/api/http/limits.ts';
import { createTestServer, type TestServer } from '../test-server.ts';

/** The fast path reads some requests directly from the socket. Its responses must equal those of node:http. */

const PATHS = ['/xcron/createTask', '/v1/tasks', '/xcron/deleteTask'];
const JOB_PATHS = ['/v1/jobs', '/v1/namespaces/acme/jobs', '/v1/namespaces/-/jobs'];
const BODIES: readonly string[] = [
  '{"type":1,"format":"@daily","callback":{"url":"https://example.com/","body":{"é":"\\u00e9"}}}',
  '{"schedule":"@daily","name":"Zoë","callback":{"url":"https://example.com/ü","headers":{"X-A":"1"}}}',
  '{"schedule":"@daily","callback":{"url":"http://169.254.169.254/"}}',
  '{"schedule":"@never","callback":{"url":"https://example.com/"}}',
  '{"type":3,"format":"@daily","callback":{"url":"https://example.com/"}}',
  '{"task_id":1}',
  '{"task_id":"x"}',
  '{"schedule":',
  '[]',
  'null',
  '"\xff"',
  '{}',
];

async function withListeningServer(
  run: (port: number, server: TestServer) => Promise<void>,
  connectionLimits: Partial<ConnectionLimits> = {},
  token: string | null = null,
): Promise<void> {
  const server = createTestServer({ connectionLimits, token });
  const { port } = await server.http.listen('127.0.0.1', 0);
  try {
    await run(port, server);
  } finally {
    await server.http.close();
  }
}

const request = (path: string, body: Buffer, lines = ''): Buffer =>
  Buffer.concat([
    Buffer.from(
      `POST ${path} HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n${lines}content-length: ${body.length}\r\n\r\n`,
    ),
    body,
  ]);

/** Sends one request on a new connection, and returns the raw response. */
async function sendRaw(port: number, ...parts: readonly Buffer[]): Promise<string> {
  const socket = connect(port, '127.0.0.1').setNoDelay(true);
  let text = '';
  socket.on('data', (chunk) => {
    text += String(chunk);
  });
  await once(socket, 'connect');
  for (const part of parts) {
    socket.write(part);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
  for (;;) {
    const [head = '', body] = text.split('\r\n\r\n');
    const length = Number(/content-length: (\d+)/.exec(head)?.[1]);
    if (body !== undefined && Buffer.byteLength(body) >= length) break;
    await once(socket, 'data');
  }
  socket.destroy();
  return text;
}

/** Masks the parts that differ between responses, such as IDs and dates. */
const maskVolatile = (text: string): string =>
  text.replace(
    /"uuid":"[^"]+"|"(?:task_)?id":"\d+"|Date: [^\r]+|\/v1\/tasks\/\d+|etag: "\d+-1\.[0-9a-z]+"|content-length: \d+/g,
    '…',
  );

const REFUSED: readonly string[] = ['a wrong token', 'a foreign page'];
for (const [name, lines, token] of [
  ['no token', '', null],
  ['a token', 'Authorization: Bearer abc\r\n', 'abc'],
  ['a wrong token', 'Authorization: Bearer abd\r\n', 'abc'],
  ['a key', 'Idempotency-Key: k1\r\n', null],
  ['a foreign page', 'Origin: https://evil.example\r\n', null],
] as const) {
  test(`the fast-path HTTP parser and node:http send identical responses to requests with ${name}`, () =>
    withListeningServer(
      async (port, { node }) => {
        for (const path of PATHS)
          for (const body of BODIES) {
            const bytes = request(path, Buffer.from(body, body.includes('\xff') ? 'latin1' : 'utf8'), lines);
            // A head that arrives in two parts falls back to node:http.
            const slow = await sendRaw(port, bytes.subarray(0, 1), bytes.subarray(1));
            const fast = await sendRaw(port, bytes);
            if (name === 'a key') assert.equal(fast.slice(0, 12), slow.slice(0, 12));
            else assert.equal(maskVolatile(fast), maskVolatile(slow), `${path} ${body}`);
          }
        assert.equal(node.submitted.length > 0, !REFUSED.includes(name));
      },
      {},
      token,
    ));
}

test('a connection keeps working when it falls back from the fast path to node:http', () =>
  withListeningServer(async (port, { node }) => {
    const good = request('/xcron/createTask', Buffer.from(BODIES[0] ?? ''));
    const socket = connect(port, '127.0.0.1');
    let text = '';
    socket.setEncoding('utf8').on('data', (chunk) => {
      text += chunk;
    });
    const waitForResponses = async (count: number): Promise<void> => {
      while (text.split('"code":0').length <= count) await once(socket, 'data');
    };
    socket.write(good);
    await waitForResponses(1);
    socket.write(good);
    await waitForResponses(2);
    // Send two complete requests and part of a third in one write.
    socket.write(Buffer.concat([good, good, good.subarray(0, 50)]));
    await waitForResponses(4);
    socket.write(good.subarray(50));
    await waitForResponses(5);
    socket.destroy();
    assert.equal(node.tasks.size, 5);
  }));

test('a pipelined request waits for the response to the previous request', () =>
  withListeningServer(async (port, { node }) => {
    let release = (): void => {};
    const { submit } = node;
    const submitted = new Promise<void>((resolve) => {
      node.submit = async (command, by) => {
        node.submit = submit;
        resolve();
        await new Promise<void>((done) => {
          release = done;
        });
        return submit(command, by);
      };
    });
    const good = request('/xcron/createTask', Buffer.from(BODIES[0] ?? ''));
    const socket = connect(port, '127.0.0.1');
    let text = '';
    socket.setEncoding('utf8').on('data', (chunk) => {
      text += chunk;
    });
    socket.write(good);
    await submitted;
    socket.write(good.subarray(0, 40));
    await sendRaw(port, request('/v1/tasks', Buffer.from(BODIES[1] ?? '')));
    socket.write(good.subarray(40));
    await sendRaw(port, request('/v1/tasks', Buffer.from(BODIES[1] ?? '')));
    assert.equal(text, '');
    release();
    while (text.split('"code":0').length < 3) await once(socket, 'data');
    socket.destroy();
    assert.equal(node.tasks.size, 4);
  }));

test('an unused connection is closed without a response, and so is an idle keep-alive connection', () =>
  withListeningServer(
    async (port) => {
      const unused = connect(port, '127.0.0.1');
      let text = '';
      unused.on('data', (chunk) => {
        text += String(chunk);
      });
      const idle = connect(port, '127.0.0.1');
      idle.write(request('/xcron/createTask', Buffer.from(BODIES[0] ?? '')));
      idle.resume();
      await Promise.all([once(unused, 'close'), once(idle, 'close')]);
      assert.equal(text, '');
    },
    { headMs: 100, requestMs: 200, keepAliveMs: 100 },
  ));

test('a connection that is accepted just before a poll stays on the fast path until the next one', (t) => {
  const toHttp = t.mock.fn();
  const fastPath = createFastPath({ clock: { monotonicMs: () => 0 }, toHttp });
  fastPath.accept(new PassThrough());
  fastPath.poll();
  assert.equal(toHttp.mock.callCount(), 0);
  fastPath.poll();
  assert.equal(toHttp.mock.callCount(), 1);
});

const LINES = [
  'POST /v1/tasks HTTP/1.1',
  'Host: localhost:8000',
  'content-type: application/json',
  'content-length: 2',
];
const headOf = (lines: readonly string[]): Buffer => Buffer.from(`${lines.join('\r\n')}\r\n\r\n{}`);
const withHeader = (line: string): Buffer => headOf([...LINES, line]);
const replaceLine = (at: number, line: string): Buffer => headOf(LINES.with(at, line));

test('the fast path parses the request line and headers of a simple request, and lowercases the header names', () => {
  const received = withHeader('Idempotency-Key: a b');
  const head = parseFastPathHead(received);
  assert.ok(head !== null);
  assert.deepEqual(head.headers, {
    host: 'localhost:8000',
    'content-type': 'application/json',
    'content-length': '2',
    'idempotency-key': 'a b',
  });
  assert.deepEqual([head.path, head.bodyBytes, head.rawHeaders.length], ['/v1/tasks', 2, 8]);
  assert.equal(head.bytes.length, received.length - 2);
  assert.ok(startsWithBytes(received, head.bytes));
  assert.ok(!startsWithBytes(replaceLine(1, 'Host: localhost:8001'), head.bytes));
  assert.ok(!startsWithBytes(received.subarray(0, 10), head.bytes));
});

const unsupportedHeads: readonly (readonly [string, Buffer])[] = [
  ['an incomplete head', Buffer.from(LINES.join('\r\n'))],
  ['another method', replaceLine(0, 'PUT /v1/tasks HTTP/1.1')],
  ['a query', replaceLine(0, 'POST /v1/tasks?a=b HTTP/1.1')],
  ['an encoded path', replaceLine(0, 'POST /v1/%74asks HTTP/1.1')],
  ['an absolute URL', replaceLine(0, 'POST http://localhost/v1/tasks HTTP/1.1')],
  ['HTTP/1.0', replaceLine(0, 'POST /v1/tasks HTTP/1.0')],
  ['no Host', headOf(LINES.toSpliced(1, 1))],
  ['two Hosts', withHeader('host: evil.example')],
  ['no length', headOf(LINES.slice(0, 3))],
  ['two lengths', withHeader('Content-Length: 2')],
  ['a signed length', replaceLine(3, 'content-length: +2')],
  ['a length in hex', replaceLine(3, 'content-length: 0x2')],
  ['no body', replaceLine(3, 'content-length: 0')],
  ['a body that is too large', replaceLine(3, 'content-length: 99999999')],
  ['another content type', replaceLine(2, 'content-type: text/plain')],
  ['another charset', replaceLine(2, 'content-type: application/json; charset=iso-8859-1')],
  ['chunked encoding', withHeader('transfer-encoding: chunked')],
  ['an expectation', withHeader('expect: 100-continue')],
  ['an upgrade', withHeader('upgrade: h2c')],
  ['an encoded body', withHeader('content-encoding: gzip')],
  ['a connection option', withHeader('connection: keep-alive, te')],
  ['Proxy-Connection', withHeader('proxy-connection: close')],
  ['a header named __proto__', withHeader('__proto__: 1')],
  ['a folded line', withHeader(' folded')],
  ['a space before the colon', withHeader('accept : a')],
  ['a bare line feed', withHeader('accept: a\ntransfer-encoding: chunked')],
  ['a bare carriage return', withHeader('accept: a\rb')],
  ['a NUL', withHeader('accept: a\0b')],
  ['non-ASCII bytes', withHeader('accept: \u00e9')],
  ['an empty name', withHeader(': a')],
  ['a long head', withHeader(`accept: ${'a'.repeat(FAST_PATH_HEAD_BYTES_MAX)}`)],
];
for (const [name, received] of unsupportedHeads) {
  test(`a request with ${name} falls back from the fast path to node:http`, () =>
    assert.equal(parseFastPathHead(received), null));
}

test('the fast path warns about ignored fields, and accepts a method in lowercase', (t) =>
  withListeningServer(async (port) => {
    const onSlowRequest = t.mock.fn();
    subscribe('http.server.request.start', onSlowRequest);
    t.after(() => unsubscribe('http.server.request.start', onSlowRequest));
    const callback = { url: 'https://example.com/', method: 'get' };
    const post = (path: string, body: object) => sendRaw(port, request(path, Buffer.from(JSON.stringify(body))));
    const original = await post('/xcron/createTask', { type: '2', format: 1898761600, name: 'x', callback });
    assert.match(original, /"code":0,.*"warnings":\["name was ignored/);
    assert.match(await post('/v1/tasks', { schedule: '@daily', callback }), /"method":"GET"/);
    assert.equal(onSlowRequest.mock.callCount(), 0);
  }));

test('jobs take the fast path, also in a namespace, and get the responses of node:http', (t) =>
  withListeningServer(async (port, { node }) => {
    let slowRequests = 0;
    const count = (): void => {
      slowRequests += 1;
    };
    subscribe('http.server.request.start', count);
    t.after(() => unsubscribe('http.server.request.start', count));
    for (const path of JOB_PATHS) {
      const bytes = request(path, Buffer.from('{"jobs":[{"app":"mail","job":"send","at":"2099-01-01T00:00:00Z"},{}]}'));
      const slow = await sendRaw(port, bytes.subarray(0, 1), bytes.subarray(1));
      slowRequests = 0;
      assert.equal(maskVolatile(await sendRaw(port, bytes)), maskVolatile(slow), path);
      assert.equal(slowRequests, path.includes('/-/') ? 1 : 0, path);
    }
    const namespaces = node.submitted.map(({ draft }) => draft.namespace);
    assert.deepEqual(namespaces, [undefined, undefined, 'acme', 'acme']);
  }));
