import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { connect, type TLSSocket } from 'node:tls';
import { Agent, fetch } from 'undici';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { readCertificate, watchCertificate } from '../../../src/api/http/connections/certificates.ts';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { until } from '../../harness/wait.ts';
import { createAuthority, createSelfSigned, type KeyAndCertificate } from '../../node/delivery/http/self-signed.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';
import { createTestServer } from './test-server.ts';

/** HTTPS on the node's own port. */

const TASK = JSON.stringify({ schedule: '@daily', callback: { url: 'https://example.com/hook' } });

async function startHttpsServer(t: TestContext) {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-tls-'));
  const files = { cert: join(directory, 'cert.pem'), key: join(directory, 'key.pem') };
  const write = ({ cert, key }: KeyAndCertificate): void => {
    writeFileSync(files.cert, cert);
    writeFileSync(files.key, key);
  };
  const first = createSelfSigned('localhost');
  write(first);
  const read = readCertificate(files);
  assert.ok(read.ok);
  const server = createTestServer({ certificate: read.value, advertisedHost: 'localhost', clock: systemClock });
  const { port } = await server.http.listen('127.0.0.1', 0);
  t.after(async () => {
    await server.http.close();
    removeOwn(directory);
  });
  const open = async (): Promise<TLSSocket> => {
    const socket = connect({ port, host: '127.0.0.1', servername: 'localhost', rejectUnauthorized: false });
    await once(socket, 'secureConnect');
    return socket;
  };
  return { ...server, port, first, files, write, open };
}

/** Creates a task through the fast path, by sending head and body in one write. */
async function create(socket: TLSSocket): Promise<string> {
  const head = ['POST /v1/tasks HTTP/1.1', 'host: localhost', 'content-type: application/json'];
  socket.write(`${[...head, `content-length: ${TASK.length}`].join('\r\n')}\r\n\r\n${TASK}`);
  const [response] = await once(socket, 'data');
  return String(response);
}

test('the server serves HTTPS with a verifiable certificate and rejects unencrypted HTTP', async (t) => {
  const { port, first, open } = await startHttpsServer(t);
  const dispatcher = new Agent({ connect: { ca: first.cert } });
  const list = await fetch(`https://localhost:${port}/v1/tasks`, { dispatcher });
  assert.deepEqual([list.status, list.headers.get('content-type')], [200, 'application/json; charset=utf-8']);
  await dispatcher.close();
  await assert.rejects(fetch(`https://localhost:${port}/v1/tasks`));
  const plain = await fetch(`http://localhost:${port}/v1/tasks`);
  assert.deepEqual([plain.status, /use https:/.test(await plain.text())], [400, true]);
  const socket = await open();
  for (let n = 0; n < 3; n += 1) assert.match(await create(socket), /^HTTP\/1.1 201 /);
  // This request falls back to node:http.
  socket.write('GET /v1/tasks HTTP/1.1\r\nhost: localhost\r\nx-other: 1\r\n\r\n');
  assert.match(String((await once(socket, 'data'))[0]), /^HTTP\/1.1 200 /);
  socket.destroy();
});

test('the error for an unusable certificate or key names the wrong file and the reason', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-tls-'));
  t.after(() => removeOwn(directory));
  const ca = createAuthority('Some CA');
  const leaf = ca.issue('localhost');
  const refusal = (cert: string | Buffer, key: string): string => {
    const files = { cert: join(directory, 'cert.pem'), key: join(directory, 'key.pem') };
    writeFileSync(files.cert, cert);
    writeFileSync(files.key, key);
    const read = readCertificate(files);
    return read.ok ? 'fits' : read.error.replaceAll(`${directory}/`, '');
  };
  const rsa = generateKeyPairSync('rsa', {
    modulusLength: 2048,
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  });
  const locked = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    privateKeyEncoding: { type: 'pkcs8', format: 'pem', cipher: 'aes-256-cbc', passphrase: 'word' },
    publicKeyEncoding: { type: 'spki', format: 'pem' },
  });
  const der = Buffer.from(leaf.cert.replace(/-----.*-----/g, ''), 'base64');
  assert.equal(refusal(`${leaf.cert}${ca.cert}`, leaf.key), 'fits');
  assert.match(refusal(`${ca.cert}${leaf.cert}`, leaf.key), /^cert\.pem: .*own certificate must come first.*number 2/);
  assert.equal(refusal(leaf.cert, ca.key), 'key.pem: the key does not match the certificate');
  // OpenSSL itself does not compare keys of different kinds.
  assert.equal(refusal(leaf.cert, rsa.privateKey), 'key.pem: the key does not match the certificate');
  assert.match(refusal(leaf.key, leaf.cert), /^cert\.pem: no PEM-encoded certificate was found.*"PRIVATE KEY"/);
  assert.match(refusal(der, leaf.key), /^cert\.pem: no PEM-encoded certificate was found.*not in PEM/);
  assert.match(refusal(leaf.cert, leaf.cert), /^key\.pem: no PEM-encoded private key was found.*"CERTIFICATE"/);
  assert.match(refusal(leaf.cert, locked.privateKey), /^key\.pem: .*passphrase.*openssl pkey -in .*key\.pem/);
});

test('the HTTPS server rejects TLS 1.1', async (t) => {
  const { port } = await startHttpsServer(t);
  const socket = connect({
    ...{ port, host: '127.0.0.1', servername: 'localhost', rejectUnauthorized: false },
    ...{ minVersion: 'TLSv1', maxVersion: 'TLSv1.1', ciphers: 'DEFAULT@SECLEVEL=0' },
  } as const);
  const [error] = await once(socket, 'error');
  assert.match(String(error), /version|protocol/i);
});

test('a rejected certificate is read again when its mode changes', async (t) => {
  const { write, files } = await startHttpsServer(t);
  const read = readCertificate(files);
  assert.ok(read.ok);
  const clock = createSteppedClock(Date.now());
  const events: string[] = [];
  const watcher = watchCertificate({
    initial: read.value,
    advertisedHost: null,
    // The tests may run as root, who can read any file.
    checkRenewal: () => (statSync(files.key).mode & 0o400 ? null : 'unreadable'),
    clock,
    onRenewed: () => events.push('renewed'),
    onRejected: () => events.push('rejected'),
  });
  watcher.start();
  const pollThrice = () => [1, 2, 3].map(() => clock.pass(2_000));
  write(createSelfSigned('localhost'));
  chmodSync(files.key, 0o000);
  pollThrice();
  const changedAt = () => statSync(files.key, { bigint: true }).ctimeNs;
  for (const before = changedAt(); changedAt() === before;) chmodSync(files.key, 0o600);
  pollThrice();
  assert.deepEqual(events, ['rejected', 'renewed']);
});

test('a renewed certificate is reloaded without dropping connections, and an invalid one is ignored', async (t) => {
  const { open, write, files, log } = await startHttpsServer(t);
  const old = await open();
  assert.match(await create(old), /^HTTP\/1.1 201 /);
  const servedFingerprint = async (): Promise<string> => {
    const socket = await open();
    const { fingerprint256 } = socket.getPeerCertificate();
    socket.destroy();
    return fingerprint256;
  };
  const before = await servedFingerprint();
  const waitForLog = (pattern: RegExp) =>
    until(
      () => pattern.test(log.join('')),
      () => log.join(''),
    );

  writeFileSync(files.cert, createSelfSigned('localhost').cert);
  await waitForLog(/cannot be used.*|the key does not match the certificate/);
  assert.equal(await servedFingerprint(), before);
  assert.match(log.join(''), /key does not match the certificate/);

  write(createSelfSigned('other.example'));
  await waitForLog(/was made for another host than localhost/);
  assert.equal(await servedFingerprint(), before);

  write(createSelfSigned('localhost'));
  await waitForLog(/certificate was renewed/);
  assert.notEqual(await servedFingerprint(), before);
  assert.match(await create(old), /^HTTP\/1.1 201 /);
  old.destroy();
});
