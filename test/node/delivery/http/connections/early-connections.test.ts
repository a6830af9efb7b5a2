import assert from 'node:assert/strict';
import { createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { createServer as createTlsServer, type TLSSocket } from 'node:tls';
import type { SenderOptions } from '../../../../../src/node/delivery/http/sender.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { createSelfSigned } from '../self-signed.ts';
import {
  countSettledConnections,
  createCallbackRequest,
  createLoopbackGuard,
  createTestSender,
  sendAndWait,
  until,
} from '../sender-fixture.ts';
import { listen, writeCertificateFile } from '../test-servers.ts';

const certified = createSelfSigned('hook.example');
const OK = 'HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n';

/** Starts an HTTPS target and a sender whose clock stands still. `accept` decides when a handshake begins. */
async function setUp(t: TestContext, options: Partial<SenderOptions> = {}) {
  const target = {
    accepted: [] as Socket[],
    secured: [] as TLSSocket[],
    /** For each request, the position of its connection in `secured`. */
    requests: [] as number[],
    response: OK,
    accept: (socket: Socket): unknown => tls.emit('connection', socket),
  };
  const tls = createTlsServer(certified, (socket) => {
    const position = target.secured.push(socket) - 1;
    socket.on('error', () => {});
    socket.on('data', (chunk) => {
      if (!String(chunk).startsWith('POST')) return;
      target.requests.push(position);
      socket.write(target.response);
    });
  });
  const { port } = await listen(
    t,
    createServer({ pauseOnConnect: true, noDelay: true }, (socket) => {
      target.accepted.push(socket);
      target.accept(socket);
    }),
  );
  const clock = createSteppedClock(0);
  const sender = createTestSender(t, {
    clock,
    lookup: (_name, _options, done) => done(null, [{ address: '127.0.0.1', family: 4 }]),
    environment: { SSL_CERT_FILE: writeCertificateFile(t, certified.cert) },
    ...options,
  });
  const origin = `https://hook.example:${port}`;
  const send = async (overrides = {}, mayStillSend = () => true) => {
    const outcome = await sendAndWait(sender, createCallbackRequest(`${origin}/`, overrides), mayStillSend);
    return outcome.kind === 'response' ? outcome.status : outcome.kind;
  };
  const connectEarly = async (count: number): Promise<void> => {
    const expected = target.secured.length + count;
    sender.connectEarly?.(origin, count, 350);
    await until('the handshakes are complete', () => target.secured.length === expected);
  };
  return { target, tls, clock, sender, origin, send, connectEarly };
}

test('early connections stay silent until requests use them', async (t) => {
  const { target, send, connectEarly } = await setUp(t);
  await connectEarly(3);
  assert.deepEqual(
    target.secured.map(({ bytesRead, servername }) => [bytesRead, servername]),
    Array(3).fill([0, 'hook.example']),
  );
  assert.deepEqual(await Promise.all([send(), send(), send()]), [200, 200, 200]);
  assert.equal(target.accepted.length, 3);
});

test('a run that may no longer be sent writes nothing to its early connection', async (t) => {
  const { target, send, connectEarly } = await setUp(t);
  await connectEarly(1);
  assert.equal(await send({}, () => false), 'withheld');
  await until('the connection is closed', () => target.secured[0]?.closed === true);
  assert.equal(target.secured[0]?.bytesRead, 0);
});

test('an unused early connection is closed within a second, even during its handshake', async (t) => {
  const { target, clock, sender, origin, connectEarly } = await setUp(t);
  await connectEarly(1);
  target.accept = (socket) => socket.resume();
  sender.connectEarly?.(origin, 2, 350);
  await until('the second is connected', () => target.accepted.length === 2);
  clock.pass(999);
  assert.equal(sender.counts.connections, 0);
  await until('both are closed', () => target.accepted.every(({ closed }) => closed));
});

const TIMED_OUT = 'HTTP/1.1 408 Request Timeout\r\ncontent-length: 0\r\n\r\n';

for (const [name, spoil] of [
  ['has closed', (socket: TLSSocket, done: () => void) => socket.end(done)],
  ['has sent a timeout response on', (socket: TLSSocket, done: () => void) => socket.write(TIMED_OUT, done)],
] as const)
  test(`an attempt replaces an early connection that the target ${name}`, async (t) => {
    const { target, send, connectEarly } = await setUp(t);
    await connectEarly(1);
    await new Promise<void>((resolve) => spoil(target.secured[0] ?? assert.fail(), resolve));
    await new Promise(setImmediate);
    assert.equal(await send(), 200);
    assert.deepEqual(target.requests, [1]);
  });

for (const [ending, handshakeMs] of [
  ['succeeds', 300],
  ['succeeds', 1_200],
  ['succeeds', 4_999],
  ['fails', 300],
  ['fails', 1_200],
] as const)
  test(`an attempt is sent if the handshake of its early connection ${ending} after ${handshakeMs} ms`, async (t) => {
    const { target, clock, sender, origin, send } = await setUp(t);
    const { accept } = target;
    target.accept = () => {};
    sender.connectEarly?.(origin, 1, 350);
    await until('it is connected', () => target.accepted.length === 1);
    const status = send();
    await new Promise(setImmediate);
    target.accept = accept;
    const [socket = assert.fail()] = target.accepted;
    clock.pass(handshakeMs);
    if (ending === 'succeeds') accept(socket);
    else socket.destroy();
    assert.equal(await status, 200);
    assert.equal(target.accepted.length, ending === 'succeeds' ? 1 : 2);
  });

test('an attempt prefers an early connection that is ready to an older one that is not', async (t) => {
  const { target, sender, origin, send } = await setUp(t);
  const { accept } = target;
  target.accept = (socket) => target.accepted.length === 1 || accept(socket);
  sender.connectEarly?.(origin, 1, 350);
  await until('the first is connected', () => target.accepted.length === 1);
  sender.connectEarly?.(origin, 2, 350);
  await until('the second is secured', () => target.secured.length === 1);
  assert.equal(await send(), 200);
  assert.equal(target.accepted.length, 2);
});

test('an attempt that waits for an early handshake ends at the connect timeout, and closes the connection', async (t) => {
  const { target, clock, sender, origin } = await setUp(t, { limits: { connectMsMax: 3_000 } });
  target.accept = (socket) => socket.resume();
  sender.connectEarly?.(origin, 1, 350);
  await until('it is connected', () => target.accepted.length === 1);
  const sent = sendAndWait(sender, createCallbackRequest(`${origin}/`));
  await new Promise(setImmediate);
  clock.pass(3_000);
  const outcome = await sent;
  assert.equal(outcome.kind === 'error' && outcome.error, 'connect_timeout');
  await until('it is closed', () => target.accepted.every(({ closed }) => closed));
  assert.equal(target.accepted.length, 1);
});

for (const overrides of [{ atMostOnce: true }, { attempt: 2 }])
  test(`a request with ${JSON.stringify(overrides)} gets a new connection in place of an early one`, async (t) => {
    const { target, send, connectEarly } = await setUp(t);
    await connectEarly(1);
    assert.equal(await send(overrides), 200);
    assert.deepEqual(target.requests, [1]);
    await until('the early one is closed', () => target.secured[0]?.closed === true);
  });

test('a blocked address gets no early connection', async (t) => {
  const { target, sender, origin, send } = await setUp(t, { guard: createLoopbackGuard(false) });
  for (const blocked of [origin, origin.replace('hook.example', '127.0.0.1')]) sender.connectEarly?.(blocked, 5, 350);
  assert.equal(await send(), 'error');
  assert.equal(await countSettledConnections(sender, 0), 0);
  assert.equal(target.accepted.length, 0);
});

for (const limit of ['perTargetMax', 'inFlightMax', 'idleConnectionsMax'])
  test(`early connections count towards ${limit}`, async (t) => {
    const { sender, origin } = await setUp(t, { limits: { [limit]: 3 } });
    sender.connectEarly?.(origin, 2, 350);
    sender.connectEarly?.(origin, 10, 350);
    assert.equal(await countSettledConnections(sender, 3), 3);
  });

test('requests in flight leave early connections the rest of the target’s concurrency', async (t) => {
  const targets = () => new Proxy({}, { get: () => ({ concurrency: 3 }) });
  const { target, sender, origin, send } = await setUp(t, { targets });
  target.response = '';
  const sent = send();
  await until('the request has arrived', () => target.requests.length === 1);
  sender.connectEarly?.(origin, 10, 350);
  assert.equal(await countSettledConnections(sender, 3), 3);
  target.secured[0]?.write(OK);
  assert.equal(await sent, 200);
});

test('requests that start while early connections are opened share the target’s concurrency with them', async (t) => {
  const { target, sender, origin, send } = await setUp(t, { limits: { perTargetMax: 3 } });
  target.response = '';
  sender.connectEarly?.(origin, 3, 350);
  void send();
  void send();
  assert.equal(await countSettledConnections(sender, 3), 3);
});

test('no early connection is opened after the due time', async (t) => {
  const { clock, sender, origin } = await setUp(t);
  sender.connectEarly?.(origin, 60, 350);
  while (sender.counts.connections === 0) await new Promise(setImmediate);
  clock.pass(351);
  assert.equal(await countSettledConnections(sender, 1), 1);
});

test('an idle connection replaces an early one only if it is still usable at the due time', async (t) => {
  const { target, clock, sender, origin, send } = await setUp(t);
  await send();
  sender.connectEarly?.(origin, 1, 350);
  assert.deepEqual([await countSettledConnections(sender, 1), sender.counts.idleConnections], [1, 1]);
  clock.pass(300);
  sender.connectEarly?.(origin, 1, 350);
  assert.deepEqual([await countSettledConnections(sender, 1), sender.counts.idleConnections], [1, 0]);
  await until('the early one is connected', () => target.secured.length === 2);
  await sender.close(0);
  await until('all are closed', () => target.secured.every(({ closed }) => closed));
});
