import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerOptions } from 'node:https';
import { connect } from 'node:net';
import { type TestContext, test } from 'node:test';
import type { TLSSocket } from 'node:tls';
import { createCallbackProxy } from '../../../src/node/delivery/http/connections/callback-proxy.ts';
import { diagnoseRuns } from '../../../src/tasks/runs/diagnosis.ts';
import { createSelfSigned } from '../../node/delivery/http/self-signed.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../../node/delivery/http/sender-fixture.ts';
import { listen } from '../../node/delivery/http/test-servers.ts';
import { AUTHORITY, createCredentialFiles, formatCertificateEntry } from './credentials-fixture.ts';

const identify = (socket: unknown): string => String((socket as TLSSocket).getPeerCertificate().subject?.CN ?? 'none');

/** Starts a server that asks for a certificate, and records the client of each request. */
async function startTarget(t: TestContext, host = 'localhost', options: ServerOptions = {}) {
  const clients: string[] = [];
  const tls = { ...AUTHORITY.issue(host), ca: AUTHORITY.cert, requestCert: true, rejectUnauthorized: false };
  const server = createServer({ ...tls, ...options }, ({ socket }, response) => {
    clients.push(identify(socket));
    response.end();
  });
  const { port } = await listen(t, server);
  return { server, clients, port, origin: `https://${host}:${port}` };
}

for (const kind of ['pooled', 'early'])
  test(`${kind} connections and TLS sessions do not outlast a renewed, removed or added certificate`, async (t) => {
    const { server, origin, clients } = await startTarget(t);
    const other = await startTarget(t);
    const toml = formatCertificateEntry(origin);
    const { watch, environment } = createCredentialFiles(t, toml);
    const { credentials, reload } = await watch();
    const sender = createTestSender(t, { credentials, environment });
    if (kind === 'early') server.maxRequestsPerSocket = 1;
    for (const files of [{}, { ...AUTHORITY.issue('second') }, { toml: '# None' }, { toml }]) {
      if (kind === 'early') {
        sender.connectEarly?.(origin, 1, 3_600_000);
        await once(server, 'secureConnection');
      }
      await reload(files);
      await sendAndWait(sender, createCallbackRequest(origin));
    }
    await sendAndWait(sender, createCallbackRequest(other.origin));
    assert.deepEqual(clients, ['first', 'second', 'none', 'second']);
    assert.deepEqual(other.clients, ['none']);
  });

test('a certificate passes through a CONNECT tunnel, and the proxy never gets it', async (t) => {
  const target = await startTarget(t, 'bank.example');
  const { server, origin: url, clients } = await startTarget(t);
  server.on('connect', (_request, socket) => {
    clients.push(identify(socket));
    const upstream = connect(target.port, '127.0.0.1').on('error', () => {});
    socket.on('error', () => {}).write('HTTP/1.1 200 OK\r\n\r\n');
    socket.pipe(upstream).pipe(socket);
  });
  const { watch, environment } = createCredentialFiles(t, formatCertificateEntry(`https://bank.example:443", "${url}`));
  const { credentials } = await watch();
  const proxy = createCallbackProxy({ url, login: null, except: [] });
  const sender = createTestSender(t, { credentials, environment, proxy, lookup: () => assert.fail('looked up') });
  await sendAndWait(sender, createCallbackRequest('https://BANK.example/pay'));
  assert.deepEqual([target.clients, clients], [['first'], ['none']]);
});

function blamesCertificate(...failures: readonly { status?: number; error?: string; excerpt?: string }[]): boolean {
  const attempts = failures.map((one) => ({ task_version: 1, result: 'failed', status: null, error: null, ...one }));
  return diagnoseRuns([{ run: 1, attempts }])?.cause.includes('client certificate') === true;
}

test('the diagnosis recognizes the page of nginx, and does not blame a certificate for a crash', () => {
  assert.ok(blamesCertificate({ status: 400, excerpt: '400 No required SSL certificate was sent' }));
  assert.ok(!blamesCertificate({ status: 400, excerpt: 'Bad Request' }));
  assert.ok(!blamesCertificate({ status: 500 }, { error: 'connection_closed', excerpt: 'a client certificate' }));
});

for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const)
  test(`under ${maxVersion}, the error names a missing or rejected certificate`, async (t) => {
    const { origin } = await startTarget(t, 'localhost', { maxVersion, rejectUnauthorized: true });
    const { watch, environment } = createCredentialFiles(t, '# None');
    const { credentials, reload } = await watch();
    const sender = createTestSender(t, { credentials, environment });
    const send = async (): Promise<string> => {
      const outcome = await sendAndWait(sender, createCallbackRequest(origin));
      if (outcome.kind !== 'error') return outcome.kind;
      assert.ok(blamesCertificate({ error: outcome.error, excerpt: outcome.detail }));
      return outcome.detail;
    };
    assert.match(await send(), /may require a client certificate/);
    await reload({ toml: formatCertificateEntry(origin), ...createSelfSigned('stranger') });
    assert.match(await send(), /may have rejected the client certificate "bank"/);
    await reload({ ...AUTHORITY.issue('second') });
    assert.equal(await send(), 'response');
  });
