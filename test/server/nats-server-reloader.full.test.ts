// @needs nats-server
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, type TestContext, test } from 'node:test';
import { connect as connectTls, createServer, type TLSSocket } from 'node:tls';
import { connect, nkeyAuthenticator, nkeys } from 'nats';
import { pino } from 'pino';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { superviseNatsServer } from '../../src/server/nats-server.ts';
import { readNatsServerFiles } from '../../src/server/nats-server-files.ts';
import { findNatsServer } from '../../src/server/nats-server-program.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { reservePortRange } from '../harness/ports.ts';
import { runXcron } from '../harness/run-xcron.ts';
import { until } from '../harness/wait.ts';

const HOST = '127.0.0.1';
const root = mkdtempSync(join(tmpdir(), 'xcron-nats-reload-'));
after(() => removeOwn(root));

const openssl = (args: string) => execFileSync('openssl', args.split(' '), { cwd: root, stdio: 'pipe' });
const read = (name: string) => readFileSync(join(root, name), 'utf8');

function createAuthority(name: string): string {
  openssl(`req -x509 -newkey rsa:2048 -nodes -subj /CN=${name} -days 900 -keyout ${name}.key -out ${name}.pem`);
  return read(`${name}.pem`);
}

function issue(days: number, authority = 'ca', host = HOST) {
  writeFileSync(join(root, 'extensions'), `subjectAltName = IP:${host}, DNS:localhost`);
  openssl('ecparam -name prime256v1 -genkey -noout -out key');
  openssl('req -new -key key -subj /CN=node -out request');
  const signer = `-CA ${authority}.pem -CAkey ${authority}.key -set_serial ${days}`;
  openssl(`x509 -req -in request ${signer} -days ${days} -extfile extensions -out cert`);
  return { cert: read('cert'), key: read('key'), expiresAtMs: new X509Certificate(read('cert')).validToDate.getTime() };
}

const ca = createAuthority('ca');
const otherCa = createAuthority('other');
const old = issue(3);
const renewed = issue(400);
const alice = nkeys.createUser();
const bob = nkeys.createUser();
type User = typeof alice;

async function prepareMachine() {
  const port = await reservePortRange(3);
  const folder = mkdtempSync(join(root, 'machine-'));
  const write = (name: string, text: string) => writeFileSync(join(folder, name), text);
  const formatConfig = (users: readonly User[], routePorts: readonly number[] = []) => `\
listen: "${HOST}:${port}"
# tls { cert_file: "unused.pem"
tls { cert_file: "cert.pem", key_file: "key.pem", timeout: 60 }
authorization { timeout: 60 }
cluster {
  name: test
  listen: "${HOST}:${port + 1}"
  advertise: "${HOST}:${port + 1}"
  no_advertise: true
  tls { cert_file: "cert.pem", key_file: "key.pem", ca_file: "ca.pem", verify: true, timeout: 60 }
  routes: [${routePorts.map((one) => `"nats://${HOST}:${one}"`)}]
}
accounts { XCRON { users: [${users.map((user) => `{ nkey: ${user.getPublicKey()} }`)}] } }
`;
  const writePair = ({ cert, key }: typeof old) => {
    write('cert.pem', cert);
    write('key.pem', key);
  };
  writePair(old);
  write('ca.pem', ca);
  write('nats-server.conf', formatConfig([alice]));
  return { port, folder, config: join(folder, 'nats-server.conf'), write, writePair, formatConfig };
}

async function startMachine(t: TestContext) {
  const machine = await prepareMachine();
  const lines: string[] = [];
  const started = await superviseNatsServer(machine.config, pino({}, { write: (line) => lines.push(line) }));
  assert.ok(started.ok, JSON.stringify(started));
  const server = started.value;
  t.after(server.stop);
  const log = () => lines.join('');
  const countReloads = () => log().split('has reloaded its files').length;
  const reload = async (change: () => void) => {
    const before = countReloads();
    change();
    await until(() => countReloads() > before, log);
  };
  const logIn = async (user: User) => {
    const authenticator = nkeyAuthenticator(user.getSeed());
    const client = await connect({ servers: `${HOST}:${machine.port}`, tls: { ca }, authenticator, reconnect: false });
    t.after(() => client.close());
    return client;
  };
  return { ...machine, server, log, reload, logIn };
}

const readExpiry = (socket: TLSSocket) => socket.getPeerX509Certificate()?.validToDate.getTime();

/** On the port for clients, the server sends a line before the handshake. */
async function fetchExpiry(port: number, kind: 'client' | 'route') {
  const socket = connectTcp(port, HOST);
  await once(socket, kind === 'client' ? 'data' : 'connect');
  const secure = connectTls({ socket, host: HOST, ca, cert: old.cert, key: old.key });
  await once(secure, 'secureConnect');
  const expiresAtMs = readExpiry(secure);
  secure.destroy();
  return expiresAtMs;
}

test('a renewed pair serves clients and both ends of a route, but only once it is complete', async (t) => {
  const { port, write, formatConfig, server, log, reload, logIn } = await startMachine(t);
  const client = await logIn(alice);
  write('cert.pem', renewed.cert);
  await until(() => /private key does not match/.test(server.warnings().join()), log);
  assert.match(log(), /cannot use its new files/);
  assert.equal(server.certificateExpiresAtMs(), old.expiresAtMs);
  assert.equal(await fetchExpiry(port, 'client'), old.expiresAtMs);

  await reload(() => write('key.pem', renewed.key));
  assert.deepEqual(server.warnings(), []);
  assert.equal(server.certificateExpiresAtMs(), renewed.expiresAtMs);
  assert.equal(await fetchExpiry(port, 'client'), renewed.expiresAtMs);
  assert.equal(await fetchExpiry(port + 1, 'route'), renewed.expiresAtMs);
  await client.flush();

  const peer = createServer({ ca, cert: old.cert, key: old.key, requestCert: true }).listen(port + 2, HOST);
  t.after(() => void peer.close());
  write('nats-server.conf', formatConfig([alice], [port + 2]));
  const [route] = (await once(peer, 'secureConnection')) as [TLSSocket];
  assert.equal(readExpiry(route), renewed.expiresAtMs);
  route.destroy();
});

test('users and routes are added and removed, and messages keep flowing', async (t) => {
  const [first, second] = await Promise.all([startMachine(t), startMachine(t)]);
  const responder = await second.logIn(alice);
  responder.subscribe('ping', { callback: (_, message) => void message.respond() });
  const configure = (users: readonly User[], routePorts: readonly number[]) =>
    first.reload(() => first.write('nats-server.conf', first.formatConfig(users, routePorts)));
  const removed = await first.logIn(alice);
  await assert.rejects(first.logIn(bob), /Authorization/i);

  await configure([bob], [second.port + 1]);
  await removed.closed();
  await assert.rejects(first.logIn(alice), /Authorization/i);
  const added = await first.logIn(bob);
  const ping = () => added.request('ping').then(() => 'answered', String);
  await until(async () => (await ping()) === 'answered', ping);

  await Promise.all([first, second].map((machine) => machine.reload(() => machine.writePair(renewed))));
  await until(async () => (await ping()) === 'answered', ping);

  await configure([bob], []);
  await until(async () => /no responders/i.test(await ping()), ping);
});

test('files that would open the server, or that it cannot load, are reported and not used', async (t) => {
  const { write, formatConfig, server, log, reload, logIn } = await startMachine(t);
  const complete = formatConfig([alice]);
  for (const [text, expected] of [
    [complete.slice(0, complete.indexOf('accounts')), /requires no login/],
    [`${complete}server_name: renamed\n`, /reload not supported for ServerName/],
  ] as const) {
    write('nats-server.conf', text);
    await until(() => expected.test(server.warnings().join()), log);
    await logIn(alice);
    await assert.rejects(logIn(bob), /Authorization/i);
  }
  await reload(() => write('nats-server.conf', complete));
  assert.deepEqual(server.warnings(), []);
});

test('the defects of files that nats-server would accept are found', async () => {
  const { config, write, writePair, formatConfig } = await prepareMachine();
  const findDefects = (nowMs = Date.now()) => readNatsServerFiles(config, nowMs).defects.join();
  assert.equal(findDefects(), '');
  assert.match(findDefects(old.expiresAtMs), /cert\.pem has expired/);
  assert.match(findDefects(0), /cert\.pem is not valid yet/);
  writePair(issue(5, 'ca', '127.0.0.2'));
  assert.match(findDefects(), /made for another host than 127\.0\.0\.1/);
  writePair(issue(1_000, 'other'));
  assert.match(findDefects(), /cert\.pem is not from the CA in .*ca\.pem/);
  write('ca.pem', ca + otherCa);
  assert.equal(findDefects(), '');
  const caExpiresAtMs = new X509Certificate(otherCa).validToDate.getTime();
  assert.equal(readNatsServerFiles(config, Date.now()).expiresAtMs, caExpiresAtMs);
  write('nats-server.conf', formatConfig([alice]).slice(0, -5));
  assert.match(findDefects(), /nats-server\.conf is incomplete/);
});

test('without HTTPS, the metric, the cluster problem and doctor follow the certificate that NATS uses', async (t) => {
  const { port, folder, config, write } = await prepareMachine();
  write('seed', Buffer.from(alice.getSeed()).toString());
  const program = findNatsServer(process.env);
  const environment = { PATH: process.env.PATH ?? '', XCRON_NATS_SERVER: program.ok ? program.value.file : '' };
  const flags = ['--node-id', 'n1', '--peers', 'n1', '--nats-server-config', config];
  flags.push('--nats-url', `tls://${HOST}:${port}`, '--nats-ca-file', join(folder, 'ca.pem'));
  flags.push('--nats-seed-file', join(folder, 'seed'));
  const node = await startNodeProcess(join(folder, 'data'), { flags, environment });
  t.after(() => node.kill('SIGKILL'));
  const get = async (path: string) => (await fetch(`${node.url}${path}`)).text();
  const readMetric = async () =>
    1_000 * Number(/^xcron_certificate_expires_timestamp_seconds (\d+)$/m.exec(await get('/metrics'))?.[1]);
  const hasProblem = async () => (await get('/v1/cluster')).includes('certificate_expiring');

  write('cert.pem', renewed.cert);
  await until(() => node.output().includes('cannot use its new files'), node.output);
  assert.equal(await readMetric(), old.expiresAtMs);
  await until(hasProblem, node.output);
  const address = ['--http-port', new URL(node.url).port, '--data-dir', join(folder, 'data')];
  const { output } = await runXcron(['doctor', ...address, ...flags], environment);
  assert.match(output, /warning +running node +nats-server keeps its previous files/);
  assert.match(
    output,
    new RegExp(`warning +certificate +.* in use expires ${new Date(old.expiresAtMs).toISOString()}`),
  );

  write('key.pem', renewed.key);
  await until(async () => (await readMetric()) === renewed.expiresAtMs, node.output);
});
