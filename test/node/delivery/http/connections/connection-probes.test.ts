import assert from 'node:assert/strict';
import { duplexPair } from 'node:stream';
import { test } from 'node:test';
import { createServer as createTlsServer } from 'node:tls';
import { createCallbackServer } from '../../../../../src/client/worker/receive.ts';
import { systemClock } from '../../../../../src/lib/base/clock.ts';
import { ReceiverRegistry } from '../../../../../src/node/delivery/http/connections/receivers.ts';
import { createSelfSigned } from '../self-signed.ts';
import {
  createCallbackRequest,
  createLoopbackGuard,
  createTestSender,
  probe,
  sendAndWait,
  until,
} from '../sender-fixture.ts';
import { findClosedPort, listen, startHttpTarget, startRawTarget, writeCertificateFile } from '../test-servers.ts';

test('a connection probe connects, writes nothing, and closes the connection', async (t) => {
  const closed = Promise.withResolvers<void>();
  const target = await startRawTarget(t, (socket) => socket.on('close', () => closed.resolve()));
  assert.equal(await probe(createTestSender(t), target.url), true);
  await closed.promise;
  assert.deepEqual([target.connections(), target.bytes()], [1, '']);
});

test('a probe fails for a refused connection, an unknown host and an invalid URL', async (t) => {
  const sender = createTestSender(t, { lookup: (_name, _options, done) => done(new Error('ENOTFOUND'), []) });
  for (const url of [`http://127.0.0.1:${await findClosedPort()}/`, 'http://hook.example/', 'not a URL'])
    assert.equal(await probe(sender, url), false, url);
});

test('the SSRF guard applies to probes', async (t) => {
  const target = await startRawTarget(t, () => {});
  const sender = createTestSender(t, {
    guard: createLoopbackGuard(false),
    lookup: (_name, _options, done) => done(null, [{ address: '127.0.0.1', family: 4 }]),
  });
  for (const host of ['127.0.0.1', 'localhost', 'hook.example'])
    assert.equal(await probe(sender, `http://${host}:${target.port}/`), false, host);
  assert.equal(target.connections(), 0);
});

test('a probe of an HTTPS origin sends the server name and verifies the certificate', async (t) => {
  const certified = createSelfSigned('hook.localhost');
  const closed = Promise.withResolvers<unknown>();
  const server = createTlsServer(certified, (socket) => {
    const { servername } = socket;
    let bytes = 0;
    socket.on('error', () => {}).on('close', () => closed.resolve({ servername, bytes }));
    socket.on('data', (chunk) => {
      bytes += chunk.length;
    });
  });
  const { port } = await listen(t, server);
  const trusting = createTestSender(t, { environment: { SSL_CERT_FILE: writeCertificateFile(t, certified.cert) } });
  assert.equal(await probe(trusting, `https://hook.localhost:${port}/`), true);
  assert.deepEqual(await closed.promise, { servername: 'hook.localhost', bytes: 0 });
  assert.equal(await probe(trusting, `https://other.localhost:${port}/`), false, 'another name');
  assert.equal(await probe(createTestSender(t), `https://hook.localhost:${port}/`), false, 'an unknown authority');
});

for (const [ending, connectMsMax] of [
  ['at the connect timeout', 200],
  ['when the sender closes', 600_000],
] as const)
  test(`a probe whose TLS handshake hangs fails ${ending}`, { timeout: 60_000 }, async (t) => {
    const closed = Promise.withResolvers<void>();
    const target = await startRawTarget(t, (socket) => socket.on('close', () => closed.resolve()));
    const sender = createTestSender(t, { limits: { connectMsMax } });
    const result = probe(sender, `https://127.0.0.1:${target.port}/`);
    await until('the probe has connected', () => target.connections() === 1);
    if (ending === 'when the sender closes') await sender.close(600_000);
    assert.equal(await result, false);
    await closed.promise;
  });

test('a connection probe runs even if all concurrency slots are in use, but fails once the sender is closed', async (t) => {
  const target = await startHttpTarget(t, () => {});
  const sender = createTestSender(t, { limits: { perTargetMax: 1 } });
  void sendAndWait(sender, createCallbackRequest(target.url));
  await until('the only slot is taken', () => target.received.length === 1);
  const result = probe(sender, target.url);
  assert.equal(sender.inFlight, 1);
  assert.equal(await result, true);
  await sender.close(0);
  assert.equal(await probe(sender, target.url), false);
});

test('a connection probe of a worker URL succeeds only while that worker is connected', async (t) => {
  const receivers = new ReceiverRegistry(systemClock);
  const sender = createTestSender(t, { receivers });
  assert.equal(await probe(sender, 'xcron://shop/close'), false);
  const [nodeEnd, workerEnd] = duplexPair();
  void createCallbackServer(() => {}).serve(workerEnd);
  receivers.join('shop', nodeEnd);
  assert.equal(await probe(sender, 'xcron://shop/close'), true);
});
