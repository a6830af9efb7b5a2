import assert from 'node:assert/strict';
import type { ServerResponse } from 'node:http';
import { test } from 'node:test';
import type { CallbackOutcome } from '../../../../src/node/delivery/http/callback.ts';
import { reservePort } from '../../../harness/ports.ts';
import { createSteppedClock } from '../../../support/stepped-clock.ts';
import { createCallbackRequest, createTestSender, sendAndWait, until } from './sender-fixture.ts';
import { startHttpTarget, startRawTarget } from './test-servers.ts';

function assertError(outcome: CallbackOutcome, error: string, sent: boolean): void {
  assert.equal(outcome.kind, 'error', JSON.stringify(outcome));
  assert.ok(outcome.kind === 'error');
  assert.equal(outcome.error, error, outcome.detail);
  assert.equal(outcome.sent, sent);
  assert.ok(outcome.endedAtMs >= outcome.startedAtMs);
  assert.notEqual(outcome.detail, '');
}

test('a refused connection ends the attempt with connect_refused, marked as not sent', async (t) => {
  const outcome = await sendAndWait(
    createTestSender(t),
    createCallbackRequest(`http://127.0.0.1:${await reservePort()}/`),
  );
  assertError(outcome, 'connect_refused', false);
});

test('a host name that does not resolve ends the attempt with dns_failed', async (t) => {
  const failing = createTestSender(t, {
    lookup: (_name, _options, found) => found(new Error('getaddrinfo ENOTFOUND'), []),
  });
  assertError(await sendAndWait(failing, createCallbackRequest('http://nowhere.example/')), 'dns_failed', false);
  const empty = createTestSender(t, { lookup: (_name, _options, found) => found(null, []) });
  assertError(await sendAndWait(empty, createCallbackRequest('http://nowhere.example/')), 'dns_failed', false);
});

test('a target that never responds causes headers_timeout, and its slot is freed', async (t) => {
  const target = await startRawTarget(t, () => {});
  const sender = createTestSender(t);
  assertError(await sendAndWait(sender, createCallbackRequest(target.url, { timeoutMs: 60 })), 'headers_timeout', true);
  assert.deepEqual(sender.counts, { sending: 0, waiting: 0, targets: 0, connections: 0, idleConnections: 0 });
});

test('a response just before the timeout succeeds, and one at the timeout fails', async (t) => {
  const clock = createSteppedClock(Date.now());
  const pendingResponses: ServerResponse[] = [];
  const target = await startHttpTarget(t, (_request, response) => pendingResponses.push(response));
  const sender = createTestSender(t, { clock });
  const inTime = sendAndWait(sender, createCallbackRequest(target.url, { timeoutMs: 600_000 }));
  await until('the request has arrived', () => pendingResponses.length === 1);
  clock.pass(599_999);
  // The timeout takes effect one turn of the event loop later, so that a response that has already arrived still
  // counts.
  for (let turn = 0; turn < 3; turn += 1) await new Promise((resolve) => setImmediate(resolve));
  pendingResponses[0]?.end();
  assert.equal((await inTime).kind, 'response');
  const late = sendAndWait(sender, createCallbackRequest(target.url, { timeoutMs: 600_000 }));
  await until('the next request has arrived', () => pendingResponses.length === 2);
  clock.pass(600_000);
  assertError(await late, 'headers_timeout', true);
});

test('a blocked event loop does not time out a request whose response has already arrived', async (t) => {
  const clock = createSteppedClock(Date.now());
  // The target runs in this process. The deadline passes while its response is in the socket buffer.
  const target = await startHttpTarget(t, (_request, response) => {
    response.end();
    setImmediate(() => clock.pass(600_000));
  });
  const request = createCallbackRequest(target.url, { timeoutMs: 600_000 });
  const outcome = await sendAndWait(createTestSender(t, { clock }), request);
  assert.equal(outcome.kind, 'response', JSON.stringify(outcome));
});

test('a flood of 1xx responses does not extend the timeout', async (t) => {
  const target = await startRawTarget(t, (socket) => {
    const flood = setInterval(() => socket.write('HTTP/1.1 103 Early Hints\r\nlink: </a>\r\n\r\n'), 5);
    socket.on('close', () => clearInterval(flood));
  });
  assertError(
    await sendAndWait(createTestSender(t), createCallbackRequest(target.url, { timeoutMs: 60 })),
    'headers_timeout',
    true,
  );
});

test('a response that arrives one byte at a time is ended by the timeout', async (t) => {
  for (const [head, error] of [
    ['HTTP/1.1 200 OK\r\ncontent-length: 1000\r\n\r\n', 'total_timeout'],
    ['HTTP/1.1 200 OK\r\n\r\n', 'total_timeout'],
    ['HTTP/1.1 200 OK\r\nx-slow: ', 'headers_timeout'],
  ] as const) {
    let closed = false;
    const target = await startRawTarget(t, (socket) => {
      socket.write(head);
      const drip = setInterval(() => socket.write('x'), 5);
      socket.on('close', () => {
        clearInterval(drip);
        closed = true;
      });
    });
    const sender = createTestSender(t);
    const outcome = await sendAndWait(sender, createCallbackRequest(target.url, { timeoutMs: 250 }));
    assertError(outcome, error, true);
    assert.equal(sender.inFlight, 0);
    await until('the connection is dropped', () => closed);
  }
});

test('a connection that closes before, in or after the headers fails the attempt without a resend', async (t) => {
  const heads = [
    '',
    'HTTP/1.1 20',
    'HTTP/1.1 200 OK\r\ncontent-length: 10\r\n\r\nabc',
    'HTTP/1.1 200 OK\r\ntransfer-encoding: chunked\r\n\r\n5\r\nab',
  ];
  for (const head of heads) {
    for (const end of ['destroy', 'resetAndDestroy'] as const) {
      const target = await startRawTarget(t, (socket) => {
        socket.on('data', () => socket.write(head, () => socket[end]()));
      });
      const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url));
      assert.equal(outcome.kind, 'error');
      assert.ok(outcome.kind === 'error' && outcome.sent, `${head} ${end}`);
      assert.ok(
        ['connection_closed', 'response_invalid'].includes(outcome.error),
        `${outcome.error}: ${outcome.detail}`,
      );
      assert.equal(target.connections(), 1, 'the request is not resent');
    }
  }
});

test('a body shorter than its Content-Length fails with connection_closed, with and without keep-alive', async (t) => {
  for (const connection of ['keep-alive', 'close']) {
    const target = await startRawTarget(t, (socket) => {
      socket.on('data', () =>
        socket.end(`HTTP/1.1 200 OK\r\nconnection: ${connection}\r\ncontent-length: 10\r\n\r\nabc`),
      );
    });
    assertError(await sendAndWait(createTestSender(t), createCallbackRequest(target.url)), 'connection_closed', true);
  }
});

test('a response that is not HTTP, is oversized or has status 101 fails the attempt with response_invalid', async (t) => {
  const responses = [
    'SSH-2.0-OpenSSH_9.2\r\n',
    'HTTP/1.1 abc OK\r\n\r\n',
    `HTTP/1.1 200 OK\r\nx: ${'y'.repeat(80_000)}\r\n\r\n`,
  ];
  responses.push('HTTP/1.1 101 Switching\r\nupgrade: x\r\nconnection: upgrade\r\n\r\n');
  for (const rawResponse of responses) {
    const target = await startRawTarget(t, (socket) => {
      socket.on('data', () => socket.write(rawResponse));
    });
    assertError(await sendAndWait(createTestSender(t), createCallbackRequest(target.url)), 'response_invalid', true);
  }
});

test('a response with conflicting Content-Length headers is rejected (RFC 9112 §6.3)', async (t) => {
  for (const other of ['content-length: 6', 'Content-Length: 4', 'x: y\r\ncontent-length: 5, 6']) {
    const target = await startRawTarget(t, (socket) => {
      socket.on('data', () => socket.write(`HTTP/1.1 200 OK\r\ncontent-length: 5\r\n${other}\r\n\r\n12345`));
    });
    // undici reports this as a body whose length does not match its header.
    assertError(await sendAndWait(createTestSender(t), createCallbackRequest(target.url)), 'connection_closed', true);
  }
});

test('a huge response body is read only up to the limit, and the HTTP status still determines the outcome', async (t) => {
  for (const status of [200, 500]) {
    let written = 0;
    const target = await startHttpTarget(t, (_request, response) => {
      response.writeHead(status);
      const more = (): void => {
        while (!response.destroyed && response.write('z'.repeat(16_384))) written += 16_384;
      };
      response.on('drain', more);
      more();
    });
    const sender = createTestSender(t);
    const outcome = await sendAndWait(sender, createCallbackRequest(target.url));
    assert.ok(outcome.kind === 'response', JSON.stringify(outcome));
    assert.equal(outcome.status, status);
    const note = 'The response was cut after 64 MiB, so the target may not have finished.\n';
    assert.equal(outcome.excerpt, status === 200 ? note.padEnd(200, 'z') : `${'z'.repeat(1_017)}\n[…]`);
    assert.equal(sender.counts.connections, 0);
    assert.equal(written < 32 * 1_048_576, status === 500);
  }
});

test('the outcome for a response without a body has the HTTP status and a null body excerpt', async (t) => {
  for (const status of [200, 204, 304, 404, 500]) {
    const target = await startHttpTarget(t, (_request, response) => response.writeHead(status).end());
    const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url));
    assert.ok(outcome.kind === 'response');
    assert.equal(outcome.status, status);
    assert.equal(outcome.excerpt, null);
  }
});

test('the sender skips a 1xx response, and ignores Retry-After on a success', async (t) => {
  const target = await startRawTarget(t, (socket) => {
    socket.on('data', () =>
      socket.write('HTTP/1.1 103 Early Hints\r\n\r\nHTTP/1.1 200 OK\r\nretry-after: 5\r\ncontent-length: 2\r\n\r\nok'),
    );
  });
  const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url));
  assert.ok(outcome.kind === 'response');
  assert.equal(outcome.status, 200);
  assert.equal(outcome.retryAfterMs, null);
  assert.equal(outcome.excerpt, 'ok');
});

test('an invalid stored URL or header yields request_invalid instead of an exception', async (t) => {
  const sender = createTestSender(t);
  assertError(await sendAndWait(sender, createCallbackRequest('ftp://example.com/')), 'request_invalid', false);
  const target = await startHttpTarget(t);
  assertError(
    await sendAndWait(sender, createCallbackRequest(target.url, { headers: { 'x-a': 'b\r\nx-injected: 1' } })),
    'request_invalid',
    false,
  );
  assert.equal(target.received.length, 0);
  assert.equal(sender.inFlight, 0);
});

test('a request is sent once on a new connection if the target has closed the pooled one', async (t) => {
  let served = 0;
  const target = await startRawTarget(t, (socket) => {
    socket.on('data', () => {
      served += 1;
      socket.write('HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n', () => socket.destroy());
    });
  });
  const sender = createTestSender(t);
  for (let n = 1; n <= 20; n += 1) {
    const outcome = await sendAndWait(sender, createCallbackRequest(target.url));
    assert.equal(outcome.kind, 'response', JSON.stringify(outcome));
    assert.equal(served, n);
    await until('the close was seen', () => sender.counts.connections === 0);
  }
  assert.equal(target.connections(), 20);
});

test('a reset that races with a request on a reused connection is reported as possibly sent, without a resend', async (t) => {
  let requests = 0;
  const target = await startRawTarget(t, (socket) => {
    let socketRequests = 0;
    socket.on('data', () => {
      requests += 1;
      socketRequests += 1;
      if (socketRequests === 1) socket.write('HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n');
      else socket.resetAndDestroy();
    });
  });
  const sender = createTestSender(t);
  for (const method of ['POST', 'GET'] as const) {
    requests = 0;
    assert.equal(
      (await sendAndWait(sender, createCallbackRequest(target.url, { method, body: null }))).kind,
      'response',
    );
    const outcome = await sendAndWait(sender, createCallbackRequest(target.url, { method, body: null }));
    assertError(outcome, 'connection_closed', true);
    assert.match(outcome.kind === 'error' ? outcome.detail : '', /reused connection/);
    assert.equal(requests, 2, `${method} is not resent automatically`);
  }
});

test('an unsolicited response is not used as the response to the next request', async (t) => {
  const target = await startRawTarget(t, (socket, nth) => {
    const forged = 'HTTP/1.1 200 OK\r\ncontent-length: 6\r\n\r\nforged';
    const honest = 'HTTP/1.1 500 No\r\ncontent-length: 6\r\n\r\nhonest';
    socket.on('data', () => socket.write(nth === 1 ? honest + forged : honest));
  });
  const sender = createTestSender(t);
  for (let n = 0; n < 3; n += 1) {
    const outcome = await sendAndWait(sender, createCallbackRequest(target.url));
    assert.ok(outcome.kind === 'response');
    assert.equal(outcome.status, 500);
    assert.equal(outcome.excerpt, 'honest');
  }
});
