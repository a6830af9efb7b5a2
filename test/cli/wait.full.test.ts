import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { reservePort } from '../harness/ports.ts';
import { createAuthority } from '../node/delivery/http/self-signed.ts';
import {
  createTemporaryDirectory,
  type FakeResponse,
  problemResponse,
  runCliInProcess,
  runCliProcess,
  startFakeNode,
} from './cli-harness.ts';

const TOKEN = 'a'.repeat(32);
const READY: FakeResponse = { status: 200, body: '{"ready":true,"state":"serving","reason":null}' };
const notReady = (reason: string): FakeResponse => ({
  status: 503,
  body: JSON.stringify({ ready: false, state: 'recovering', reason, warnings: ['the clock is off'] }),
});

/** The timeout is so long that only an immediate result ends a test. */
function wait(port: number, ...flags: string[]) {
  const defaults = Object.entries({ '--config': '/dev/null', '--timeout': '1d', '--http-port': String(port) });
  return runCliInProcess(['wait', ...defaults.filter(([flag]) => !flags.includes(flag)).flat(), ...flags]);
}

/** Starts a node with HTTPS, and writes its settings as `xcron cluster init` does. */
async function startSecureNode(t: TestContext, trusted: 'its issuer' | 'another CA') {
  const authority = createAuthority('issuer');
  const pair = authority.issue('localhost');
  const node = await startFakeNode(t, () => READY, pair);
  const directory = createTemporaryDirectory(t);
  const files = {
    'ca.pem': (trusted === 'its issuer' ? authority : createAuthority('other')).cert,
    'cert.pem': pair.cert,
    'api-token': TOKEN,
    'xcron.toml': `paths_relative_to_file = true
      http_host = "0.0.0.0"
      http_port = ${node.port}
      api_token_file = "api-token"
      tls_cert = "cert.pem"
      tls_key = "key.pem"
      nats_url = "tls://127.0.0.1:1"
      nats_server_config = "nats-server.conf"
      nats_ca_file = "ca.pem"`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  return { ...node, environment: { XCRON_CONFIG: join(directory, 'xcron.toml') } };
}

test('xcron wait outlasts a closed connection, a proxy error and a recovering node', async (t) => {
  const responses = [null, { status: 502 }, notReady('replaying the log'), READY];
  const node = await startFakeNode(t, () => responses.shift() ?? null);
  const result = await wait(node.port, '--http-base-path', '/jobs');
  assert.deepEqual(result, { code: 0, out: `the node at ${node.url}/jobs is ready`, err: '' });
  assert.deepEqual(
    node.requests.map(({ url }) => url),
    Array(4).fill('/jobs/readyz'),
  );
});

test('after the timeout, xcron wait prints the reason as text and exits with 3', async (t) => {
  const node = await startFakeNode(t, () => notReady('waiting for\u001b[2J a leader'));
  const { code, err } = await wait(node.port, '--timeout', '0s');
  assert.equal(code, 3);
  assert.match(err, /warning: the clock is off\n.* is not ready after 0s: waiting for\S+ a leader$/);
  assert.ok(!err.includes('\u001b'));
  const stopped = await wait(await reservePort(), '--timeout', '0s');
  assert.equal(stopped.code, 3);
  assert.match(stopped.err, /connection refused$/);
});

test('xcron wait takes the address, the token and the CA from the settings', async (t) => {
  const { url, requests, environment } = await startSecureNode(t, 'its issuer');
  const result = await runCliProcess(t, ['wait'], { environment });
  assert.deepEqual(result, { code: 0, out: `the node at ${url} is ready`, err: '' });
  assert.equal(requests[0]?.headers.authorization, `Bearer ${TOKEN}`);
});

test('xcron wait sends the token that an embedded node stores while it starts', async (t) => {
  const directory = createTemporaryDirectory(t);
  const node = await startFakeNode(t, ({ headers }) => {
    writeFileSync(join(directory, 'api-token'), `${TOKEN}\n`);
    return headers.authorization === undefined ? notReady('opening the data directory') : READY;
  });
  assert.equal((await wait(node.port, '--data-dir', directory, '--http-host', '0.0.0.0')).code, 0);
  assert.deepEqual(
    node.requests.map(({ headers }) => headers.authorization),
    [undefined, `Bearer ${TOKEN}`],
  );
});

test('xcron wait fails at once if the certificate is untrusted, and sends no token', async (t) => {
  const { requests, environment } = await startSecureNode(t, 'another CA');
  const { code, err } = await runCliInProcess(['wait', '--timeout', '1d'], environment);
  assert.equal(code, 2);
  assert.match(err, /is not trusted .* NODE_EXTRA_CA_CERTS/);
  assert.deepEqual(requests, []);
});

test('xcron wait fails at once if the settings are invalid or not those of the node', async (t) => {
  const secure = await startFakeNode(t, () => problemResponse(400, 'http_malformed', 'this port requires HTTPS'));
  const foreign = await startFakeNode(t, () => ({ status: 200, body: '{}' }));
  const tls = ['--tls-cert', 'missing.pem', '--tls-key', 'missing.pem'];
  const nats = ['--nats-url', 'tls://127.0.0.1:1', '--nats-server-config', 'nats.conf', '--nats-ca-file', 'ca.pem'];
  const cases: readonly (readonly [port: number, flags: readonly string[], message: RegExp])[] = [
    [secure.port, [], /as a node that serves HTTPS does.*XCRON_CONFIG/],
    [foreign.port, [], /status 200, unlike a node/],
    [foreign.port, tls, /the TLS handshake .* failed/],
    [foreign.port, [...tls, ...nats], /certificates cannot be read.*missing\.pem/],
    [foreign.port, ['--config', 'missing.toml'], /missing\.toml .* does not exist/],
    [foreign.port, ['--timeout', '30'], /--timeout is "30"/],
    [0, [], /any free port/],
  ];
  for (const [port, flags, message] of cases) {
    const { code, err } = await wait(port, ...flags);
    assert.match(err, message);
    assert.equal(code, 2, err);
  }
});
