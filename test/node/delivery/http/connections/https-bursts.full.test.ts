import assert from 'node:assert/strict';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer } from 'node:net';
import { test } from 'node:test';
import { createSecureContext, createServer as createTlsServer } from 'node:tls';
import {
  createTlsConnector,
  TLS_RESUMPTION_MS_MAX,
} from '../../../../../src/node/delivery/http/connections/tls-connector.ts';
import { readRequests } from '../../../../faults/http-parser.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { createSelfSigned } from '../self-signed.ts';
import {
  countSettledConnections,
  createCallbackRequest,
  createTestSender,
  sendAndWait,
  until,
} from '../sender-fixture.ts';
import { listen, writeCertificateFile } from '../test-servers.ts';

const certified = createSelfSigned('*.hooks.example');
const OK = 'HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n';
const OK_AND_CLOSE = 'HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 0\r\n\r\n';

/** Starts a server for all hosts under `hooks.example`, and a sender whose clock stands still. */
async function setUp(t, tlsOptions = {}, limits = {}) {
  const target = {
    /** For each connection, whether it has resumed a session. */
    resumed: [],
    requests: 0,
    respond: (socket) => socket.write(OK),
    accept: (socket) => tls.emit('connection', socket),
  };
  const tls = createTlsServer({ ...certified, ...tlsOptions }, (socket) => {
    target.resumed.push(socket.isSessionReused());
    readRequests(socket, () => {
      target.requests += 1;
      target.respond(socket);
    });
  });
  const open = () =>
    listen(
      t,
      createServer({ pauseOnConnect: true, noDelay: true }, (socket) => target.accept(socket)),
    );
  const { port } = await open();
  const clock = createSteppedClock(0);
  const sender = createTestSender(t, {
    clock,
    lookup: (_name, _options, done) => done(null, [{ address: '127.0.0.1', family: 4 }]),
    environment: { SSL_CERT_FILE: writeCertificateFile(t, certified.cert) },
    // undici closes idle connections by the real clock.
    limits: { keepAliveMs: 30_000, ...limits },
  });
  const urlOf = (host) => `https://h${host}.hooks.example:${port}/`;
  const send = async (url, overrides = {}) => {
    const outcome = await sendAndWait(sender, createCallbackRequest(url, overrides));
    return outcome.status ?? outcome.error;
  };
  const sendBurst = async (count, hosts, overrides = {}) =>
    new Set(await Promise.all(Array.from({ length: count }, (_, at) => send(urlOf(at % hosts), overrides))));
  return { target, clock, sender, open, urlOf, send, sendBurst };
}

test('a burst to many quick hosts shares few connections', async (t) => {
  const { target, sendBurst } = await setUp(t);
  assert.deepEqual(await sendBurst(1_000, 50), new Set([200]));
  assert.equal(target.requests, 1_000);
  assert.ok(target.resumed.length <= 200, `${target.resumed.length} connections`);
});

test('a slow host gets all its connections, and no wait is reported while it has slots to spare', async (t) => {
  const { target, sender, urlOf } = await setUp(t);
  const open = [];
  target.respond = (socket) => open.push(socket);
  const waits = [];
  for (let at = 0; at < 66; at += 1)
    sender.send(
      createCallbackRequest(urlOf(0)),
      () => true,
      () => {},
      ([reason]) => waits.push(`${at} ${reason}`),
    );
  await until('all slots are in use', () => open.length === 64);
  assert.equal(await countSettledConnections(sender, 64), 64);
  for (const socket of open.slice(0, 2)) socket.write(OK);
  await until('the others have arrived', () => open.length === 66);
  assert.deepEqual(waits, ['63 target_concurrency', '64 target_concurrency', '65 target_concurrency']);
});

test('a burst to hosts that close each connection is sent once', async (t) => {
  const { target, sendBurst } = await setUp(t);
  target.respond = (socket) => socket.end(OK_AND_CLOSE);
  assert.deepEqual(await sendBurst(100, 5), new Set([200]));
  assert.deepEqual([target.requests, target.resumed.length], [100, 100]);
});

for (const overrides of [{ atMostOnce: true }, { attempt: 2 }])
  test(`requests with ${JSON.stringify(overrides)} cannot reuse a connection, so they wait for none`, async (t) => {
    const { target, sender, sendBurst } = await setUp(t);
    const sent = sendBurst(80, 40, overrides);
    assert.deepEqual([sender.counts.sending, sender.counts.waiting], [80, 0]);
    assert.deepEqual(await sent, new Set([200]));
    assert.deepEqual([target.requests, target.resumed.length], [80, 80]);
  });

test('a repeated burst resumes the session of each of its hosts', async (t) => {
  const { target, sendBurst } = await setUp(t);
  target.respond = (socket) => socket.end(OK_AND_CLOSE);
  await sendBurst(150, 150);
  await sendBurst(150, 150);
  assert.deepEqual(target.resumed, [...Array(150).fill(false), ...Array(150).fill(true)]);
});

for (const maxVersion of ['TLSv1.2', 'TLSv1.3'])
  test(`with ${maxVersion}, a host that is called often has its certificate checked again after an hour`, async (t) => {
    const { target, clock, urlOf, send } = await setUp(t, { maxVersion });
    for (let call = 0; call < 6; call += 1) {
      await send(urlOf(0), { atMostOnce: true });
      clock.pass(TLS_RESUMPTION_MS_MAX / 4);
    }
    assert.deepEqual(target.resumed, [false, true, true, true, false, true]);
  });

test('a session that a resumed connection yields expires an hour after the full handshake', async (t) => {
  const { clock, open } = await setUp(t);
  const { port } = await open();
  const secure = createTlsConnector(createSecureContext({ ca: certified.cert }), clock);
  const resumed = [];
  let session = null;
  for (let call = 0; call < 3; call += 1) {
    const transport = connect(port, '127.0.0.1');
    await once(transport, 'connect');
    const { socket } = await new Promise((done) => secure(transport, { hostname: 'h0.hooks.example', port }, done));
    resumed.push(socket.isSessionReused());
    // Node's server sends no new ticket after a resumption, as other servers do.
    if (session === null) [session] = await once(socket.resume(), 'session');
    else socket.emit('session', session);
    socket.destroy();
    clock.pass(TLS_RESUMPTION_MS_MAX / 2);
  }
  assert.deepEqual(resumed, [false, true, false]);
});

test('a session ends when its certificate expires', async (t) => {
  const { target, clock, urlOf, send } = await setUp(t);
  clock.jump(new X509Certificate(certified.cert).validToDate.getTime() - 1_000);
  for (const passedMs of [0, 999, 1]) {
    clock.pass(passedMs);
    await send(urlOf(0), { atMostOnce: true });
  }
  assert.deepEqual(target.resumed, [false, true, false]);
});

test('a session is offered only to the host and port that it is from', async (t) => {
  const { target, open, urlOf, send } = await setUp(t);
  const other = await open();
  const wrongName = urlOf(0).replace('hooks', 'other');
  const urls = [urlOf(0), urlOf(1), `https://h0.hooks.example:${other.port}/`, wrongName, wrongName];
  const outcomes = [];
  for (const url of urls) outcomes.push(await send(url));
  assert.deepEqual(outcomes, [200, 200, 200, 'tls_failed', 'tls_failed']);
  assert.ok(!target.resumed.includes(true));
});

test('a host that fails when it is offered a session gets every request, and is offered none for an hour', async (t) => {
  const { target, clock, urlOf, send } = await setUp(t, { maxVersion: 'TLSv1.2' });
  const { accept } = target;
  let offers = 0;
  let firstHelloBytes = Number.POSITIVE_INFINITY;
  target.accept = (socket) =>
    socket.once('readable', () => {
      const hello = socket.read();
      // A session's ticket makes the ClientHello longer than the first one.
      const isOffered = hello.length > firstHelloBytes;
      firstHelloBytes = Math.min(firstHelloBytes, hello.length);
      offers += Number(isOffered);
      socket.unshift(hello);
      if (isOffered) socket.destroy();
      else accept(socket);
    });
  const offersAfterCall = [];
  for (let call = 0; call < 7; call += 1) {
    assert.equal(await send(urlOf(0), { atMostOnce: true }), 200);
    offersAfterCall.push(offers);
    clock.pass(TLS_RESUMPTION_MS_MAX / 4);
  }
  assert.deepEqual([offersAfterCall, target.requests], [[0, 1, 1, 1, 1, 1, 2], 7]);
});

test('after a handshake that hangs, the next one offers no session', async (t) => {
  const { target, clock, urlOf, send } = await setUp(t);
  const { accept } = target;
  await send(urlOf(0), { atMostOnce: true });
  target.accept = (socket) => socket.resume().once('data', () => clock.pass(5_000));
  assert.equal(await send(urlOf(0)), 'connect_timeout');
  target.accept = accept;
  assert.equal(await send(urlOf(0)), 200);
  assert.deepEqual(target.resumed, [false, false]);
});

for (const overrides of [{ atMostOnce: true }, { report: { url: null, token: 'token' } }])
  test(`a request with ${Object.keys(overrides)} may wait only a second, so it waits behind no paced one`, async (t) => {
    const { sender, urlOf, send } = await setUp(t);
    const sent = [send(urlOf(0)), send(urlOf(0)), send(urlOf(0), overrides), send(urlOf(0))];
    assert.deepEqual([sender.counts.sending, sender.counts.waiting], [3, 1]);
    assert.deepEqual(await Promise.all(sent), [200, 200, 200, 200]);
  });

test('on a full node, a host without a connection takes turns with a backlog', async (t) => {
  const { target, urlOf, send, sendBurst } = await setUp(t, {}, { inFlightMax: 2 });
  const backlog = sendBurst(300, 1);
  await until('both slots have a connection', () => target.resumed.length === 2);
  assert.equal(await send(urlOf(1)), 200);
  assert.ok(target.requests < 200, `it came after ${target.requests} requests`);
  await backlog;
});
