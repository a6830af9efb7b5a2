import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createTlsServer } from 'node:https';
import { connect, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import type { CallbackOutcome } from '../../../../../src/node/delivery/http/callback.ts';
import type { DnsLookup } from '../../../../../src/node/delivery/http/connections/dns-lookup.ts';
import {
  CONNECTION_ATTEMPT_DELAY_MS,
  raceConnections,
} from '../../../../../src/node/delivery/http/connections/guarded-connector.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { createSelfSigned } from '../self-signed.ts';
import {
  createCallbackRequest,
  createLoopbackGuard,
  createTestSender,
  parseCidrList,
  sendAndWait,
  until,
} from '../sender-fixture.ts';
import { listen, startHttpTarget, startRawTarget, writeCertificateFile } from '../test-servers.ts';

const resolveTo =
  (...addresses: string[]): DnsLookup =>
  (_hostname, _options, found) =>
    setImmediate(
      found,
      null,
      addresses.map((address) => ({ address, family: address.includes(':') ? 6 : 4 })),
    );

function assertBlocked(outcome: CallbackOutcome): void {
  assert.ok(outcome.kind === 'error', JSON.stringify(outcome));
  assert.equal(outcome.error, 'blocked_address', outcome.detail);
  assert.equal(outcome.sent, false);
}

test('the connector blocks a denied IP literal in every notation, without a DNS lookup', async (t) => {
  const target = await startRawTarget(t, () => {});
  const sender = createTestSender(t, { guard: createLoopbackGuard(false), lookup: () => assert.fail('looked up') });
  for (const host of ['127.0.0.1', '[::ffff:127.0.0.1]', '2130706433', '0x7f.1', '0', 'localhost', '[::1]']) {
    assertBlocked(await sendAndWait(sender, createCallbackRequest(`http://${host}:${target.port}/`)));
  }
  assert.equal(target.connections(), 0);
  assert.equal(sender.counts.connections, 0);
});

test('the connector resolves localhost names without a DNS lookup', async (t) => {
  const target = await startHttpTarget(t);
  const sender = createTestSender(t, { lookup: () => assert.fail('looked up') });
  for (const host of ['localhost', 'LocalHost.', 'app.localhost', 'app.localhost.']) {
    const outcome = await sendAndWait(sender, createCallbackRequest(`http://${host}:${target.port}/`));
    assert.equal(outcome.kind, 'response', JSON.stringify(outcome));
  }
});

test('the connector blocks a host name that resolves to a denied address', async (t) => {
  const target = await startRawTarget(t, () => {});
  for (const address of ['127.0.0.1', '::1', '::ffff:127.0.0.1', '0.0.0.0']) {
    const sender = createTestSender(t, { guard: createLoopbackGuard(false), lookup: resolveTo(address) });
    assertBlocked(await sendAndWait(sender, createCallbackRequest(`http://rebound.example:${target.port}/`)));
  }
  assert.equal(target.connections(), 0);
});

test('the connector checks a host name on every connect, which prevents DNS rebinding', async (t) => {
  const target = await startHttpTarget(t, (_request, response) => response.setHeader('connection', 'close').end());
  let guarded = false;
  const lookup: DnsLookup = (hostname, options, found) =>
    resolveTo(guarded ? '127.0.0.9' : '127.0.0.1')(hostname, options, found);
  const sender = createTestSender(t, {
    lookup,
    clock: createSteppedClock(0),
    guard: createLoopbackGuard(true, [], parseCidrList('127.0.0.9')),
  });
  const url = `http://rebound.example:${target.port}/`;
  assert.equal((await sendAndWait(sender, createCallbackRequest(url))).kind, 'response');
  assert.equal(target.received[0]?.headers.host, `rebound.example:${target.port}`);
  guarded = true;
  assertBlocked(await sendAndWait(sender, createCallbackRequest(url)));
});

test('the connector tries only the allowed addresses of a host', async (t) => {
  const target = await startHttpTarget(t);
  let guarded = 0;
  const server = createServer(() => {
    guarded += 1;
  });
  await listen(t, server, '127.0.0.9', target.port);
  const guard = createLoopbackGuard(true, [], parseCidrList('127.0.0.9'));
  const sender = createTestSender(t, { guard, lookup: resolveTo('127.0.0.9', '127.0.0.1', '127.0.0.9') });
  assert.equal(
    (await sendAndWait(sender, createCallbackRequest(`http://several.example:${target.port}/`))).kind,
    'response',
  );
  assert.equal(guarded, 0);
});

test('the connector blocks the cluster’s own ports, by IP literal and by host name', async (t) => {
  const target = await startHttpTarget(t);
  const guard = createLoopbackGuard(true, [{ host: '127.0.0.1', port: target.port }]);
  const sender = createTestSender(t, { guard, lookup: resolveTo('127.0.0.1') });
  for (const host of ['127.0.0.1', 'localhost', 'self.example', '[::ffff:7f00:1]', '0']) {
    assertBlocked(await sendAndWait(sender, createCallbackRequest(`http://${host}:${target.port}/`)));
  }
  assert.equal(target.received.length, 0);
});

test('the connector checks the peer address of the connected socket before sending', async (t) => {
  const target = await startRawTarget(t, () => {});
  // This guard changes its rules between the lookup and the connection, to simulate any mismatch between the two.
  const strict = createLoopbackGuard(false);
  const open = createLoopbackGuard(true);
  let ruleReads = 0;
  const guard = {
    rules: () => {
      ruleReads += 1;
      return ruleReads <= 2 ? open.rules() : strict.rules();
    },
  };
  const sender = createTestSender(t, { guard, lookup: resolveTo('127.0.0.1') });
  assertBlocked(await sendAndWait(sender, createCallbackRequest(`http://late.example:${target.port}/`)));
  assert.equal(target.bytes(), '');
});

test('concurrent requests to one host name share a single DNS lookup', async (t) => {
  const target = await startHttpTarget(t);
  let lookups = 0;
  let respond: (() => void) | null = null;
  const lookup: DnsLookup = (hostname, options, found) => {
    lookups += 1;
    respond = () => resolveTo('127.0.0.1')(hostname, options, found);
  };
  const sender = createTestSender(t, { lookup });
  const outcomes = Array.from({ length: 20 }, () =>
    sendAndWait(sender, createCallbackRequest(`http://slow.example:${target.port}/`)),
  );
  await new Promise((resolve) => setImmediate(resolve));
  assert.equal(lookups, 1);
  (respond as (() => void) | null)?.();
  for (const outcome of await Promise.all(outcomes)) assert.equal(outcome.kind, 'response');
});

test('a hanging DNS lookup ends at the lookup timeout, and does not affect other hosts', async (t) => {
  const target = await startHttpTarget(t);
  const lookup: DnsLookup = (hostname, options, found) => {
    if (hostname === 'fine.example') resolveTo('127.0.0.1')(hostname, options, found);
  };
  const sender = createTestSender(t, { lookup, limits: { connectMsMax: 60, lookupMsMax: 120, lookupsMax: 16 } });
  const hanging = sendAndWait(sender, createCallbackRequest('http://hangs.example/'));
  assert.equal(
    (await sendAndWait(sender, createCallbackRequest(`http://fine.example:${target.port}/`))).kind,
    'response',
  );
  const outcome = await hanging;
  assert.ok(outcome.kind === 'error');
  assert.equal(outcome.error, 'dns_failed');
  assert.equal(outcome.sent, false);
  assert.equal(sender.counts.connections, 1);
});

test('an HTTPS callback sends SNI, and fails for a mismatched or untrusted certificate', async (t) => {
  const { key, cert } = createSelfSigned('hook.example');
  const names: string[] = [];
  const bodies: string[] = [];
  const server = createTlsServer({ key, cert }, (request, response) => {
    request.setEncoding('utf8').on('data', (chunk) => bodies.push(chunk));
    request.on('end', () => response.end());
  });
  server.on('secureConnection', (socket) => names.push(String(socket.servername)));
  const { port } = await listen(t, server);
  const trusting = { environment: { SSL_CERT_FILE: writeCertificateFile(t, cert) } };
  const sender = createTestSender(t, { lookup: resolveTo('127.0.0.1'), ...trusting });
  for (let n = 0; n < 3; n += 1) {
    const outcome = await sendAndWait(
      sender,
      createCallbackRequest(`https://hook.example:${port}/`, { body: '{"a":1.0}' }),
    );
    assert.equal(outcome.kind, 'response', JSON.stringify(outcome));
  }
  assert.deepEqual(names, ['hook.example']);
  assert.deepEqual(bodies, ['{"a":1.0}', '{"a":1.0}', '{"a":1.0}']);

  const cases = [
    { name: 'other.example', trusted: trusting, why: /altnames|does not match/i },
    { name: 'hook.example', trusted: {}, why: /^self-signed certificate: .* NODE_EXTRA_CA_CERTS/ },
  ];
  for (const { name, trusted, why } of cases) {
    const outcome = await sendAndWait(
      createTestSender(t, { lookup: resolveTo('127.0.0.1'), ...trusted }),
      createCallbackRequest(`https://${name}:${port}/`),
    );
    assert.ok(outcome.kind === 'error', JSON.stringify(outcome));
    assert.equal(outcome.error, 'tls_failed');
    assert.match(outcome.detail, why);
    assert.equal(outcome.sent, false);
  }
  assert.equal(bodies.length, 3);
});

test('an HTTPS callback fails with tls_failed against a plain HTTP server, and with connect_timeout against a silent server', async (t) => {
  const plain = await startHttpTarget(t);
  const sender = createTestSender(t, { lookup: resolveTo('127.0.0.1') });
  const failed = await sendAndWait(sender, createCallbackRequest(`https://hook.example:${plain.port}/`));
  assert.ok(failed.kind === 'error');
  assert.deepEqual(
    [failed.error, /does not speak TLS.*http:/.test(failed.detail)],
    ['tls_failed', true],
    failed.detail,
  );
  let closed = false;
  const silent = await startRawTarget(t, (socket) => {
    socket.on('close', () => {
      closed = true;
    });
  });
  const outcome = await sendAndWait(
    sender,
    createCallbackRequest(`https://hook.example:${silent.port}/`, { timeoutMs: 100 }),
  );
  assert.ok(outcome.kind === 'error');
  assert.equal(outcome.error, 'connect_timeout');
  assert.equal(outcome.sent, false);
  while (!closed) await new Promise((resolve) => setImmediate(resolve));
});

/** Races connections with fake sockets, which the test connects or fails. */
function startRace(...addresses: string[]) {
  const clock = createSteppedClock(Date.now());
  const started: { readonly address: string; readonly socket: Socket; destroyed: boolean }[] = [];
  const results: { readonly socket: Socket | null; readonly errors: readonly string[] }[] = [];
  const openSocket = (address: string): Socket => {
    const one = { address, socket: new EventEmitter() as Socket, destroyed: false };
    one.socket.destroy = () => {
      one.destroyed = true;
      return one.socket;
    };
    started.push(one);
    return one.socket;
  };
  const stop = raceConnections(addresses, openSocket, clock, (socket, errors) =>
    results.push({ socket, errors: errors.map(({ message }) => message) }),
  );
  return {
    clock,
    results,
    stop,
    tried: () => started.map(({ address, destroyed }) => (destroyed ? `(${address})` : address)).join(' '),
    emitConnect: (at: number) => started[at]?.socket.emit('connect'),
    emitError: (at: number) => started[at]?.socket.emit('error', new Error(`no ${started[at]?.address}`)),
    socket: (at: number) => started[at]?.socket,
  };
}

test('a slow connection attempt continues while the host’s other addresses are tried, and is used if it connects first', () => {
  const { clock, results, tried, emitConnect, socket } = startRace('a', 'b', 'c');
  clock.pass(CONNECTION_ATTEMPT_DELAY_MS - 1);
  assert.equal(tried(), 'a');
  clock.pass(1);
  assert.equal(tried(), 'a b');
  clock.pass(CONNECTION_ATTEMPT_DELAY_MS);
  clock.pass(4_000);
  assert.equal(tried(), 'a b c');
  emitConnect(0);
  assert.equal(tried(), 'a (b) (c)');
  emitConnect(1);
  assert.deepEqual(results, [{ socket: socket(0), errors: [] }]);
});

test('when connecting to one address fails, the next is tried immediately, and the final error lists all failures', () => {
  const { clock, results, tried, emitError } = startRace('a', 'b', 'c');
  emitError(0);
  assert.equal(tried(), 'a b');
  clock.pass(CONNECTION_ATTEMPT_DELAY_MS);
  assert.equal(tried(), 'a b c');
  emitError(2);
  assert.equal(results.length, 0);
  emitError(1);
  assert.deepEqual(results, [{ socket: null, errors: ['no a', 'no c', 'no b'] }]);
});

test('aborting parallel connection attempts destroys their sockets and starts no further attempt', () => {
  const { clock, results, tried, stop, emitConnect, emitError } = startRace('a', 'b', 'c');
  clock.pass(CONNECTION_ATTEMPT_DELAY_MS);
  stop();
  assert.equal(tried(), '(a) (b)');
  emitError(0);
  emitConnect(1);
  clock.pass(CONNECTION_ATTEMPT_DELAY_MS);
  assert.equal(tried(), '(a) (b)');
  assert.deepEqual(results, []);
});

/**
 * Starts a server that accepts no connections until it is resumed. Its kernel ignores a SYN, as if the packet was lost.
 */
async function startStalledTarget(t: TestContext) {
  const serve = `require('node:http').createServer((_, answer) => answer.end())
    .listen({ port: 0, host: '127.0.0.1', backlog: 1 }, function () { console.log(this.address().port) })`;
  const child = spawn(process.execPath, ['-e', serve], { stdio: ['ignore', 'pipe', 'inherit'] });
  t.after(() => child.kill('SIGKILL'));
  const [port] = (await once(child.stdout, 'data')).map(Number);
  child.kill('SIGSTOP');
  await until('the server is stopped', () => /^\d+ \(.*\) T/.test(readFileSync(`/proc/${child.pid}/stat`, 'utf8')));
  // Fill the accept queue, which holds one more than the backlog (listen(2)).
  for (let waiting = 0; waiting < 2; waiting += 1) {
    const socket = connect(port ?? 0, '127.0.0.1');
    socket.on('error', () => {});
    t.after(() => socket.destroy());
    await once(socket, 'connect');
  }
  return { port, resume: () => child.kill('SIGCONT') };
}

test('a lost SYN to the first of two addresses delays the callback, but does not fail it', async (t) => {
  const target = await startStalledTarget(t);
  const clock = createSteppedClock(Date.now());
  // No server listens at the second address.
  const addresses = ['127.0.0.1', '127.0.0.2'].map((address) => ({ address, family: 4 }));
  const sender = createTestSender(t, {
    clock,
    lookup: (_name, _options, found) => setImmediate(found, null, addresses),
  });
  const outcome = sendAndWait(sender, createCallbackRequest(`http://two.example:${target.port}/`));
  await new Promise((resolve) => setImmediate(() => setImmediate(resolve)));
  clock.pass(CONNECTION_ATTEMPT_DELAY_MS);
  target.resume();
  assert.equal((await outcome).kind, 'response', JSON.stringify(await outcome));
});
