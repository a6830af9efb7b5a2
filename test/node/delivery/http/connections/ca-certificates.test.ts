import assert from 'node:assert/strict';
import { createServer } from 'node:https';
import { dirname } from 'node:path';
import { type TestContext, test } from 'node:test';
import type { CaCertificateEnvVars } from '../../../../../src/node/delivery/http/connections/ca-certificates.ts';
import { createAuthority } from '../self-signed.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../sender-fixture.ts';
import { listen, writeCertificateFile } from '../test-servers.ts';

const privateCa = createAuthority('House Authority');
const otherCa = createAuthority('Another Authority');

/** Calls a server whose certificate was issued by a private CA, and returns the status or the error code. */
async function callPrivateServer(t: TestContext, environment: CaCertificateEnvVars): Promise<string> {
  const server = createServer(privateCa.issue('intranet.example'), (_request, response) => response.end());
  const { port } = await listen(t, server);
  const sender = createTestSender(t, {
    environment,
    lookup: (_name, _options, found) => setImmediate(found, null, [{ address: '127.0.0.1', family: 4 }]),
  });
  const outcome = await sendAndWait(sender, createCallbackRequest(`https://intranet.example:${port}/`));
  return outcome.kind === 'response' ? String(outcome.status) : outcome.kind === 'error' ? outcome.error : outcome.kind;
}

test('a CA in SSL_CERT_FILE is trusted, even if the file also has comments and invalid certificates', async (t) => {
  const unreadable = '-----BEGIN CERTIFICATE-----\nbm90IG9uZQ==\n-----END CERTIFICATE-----';
  const file = writeCertificateFile(t, '# comments are usual', otherCa.cert, unreadable, privateCa.cert);
  assert.equal(await callPrivateServer(t, { SSL_CERT_FILE: file }), '200');
});

test('a CA in one of the SSL_CERT_DIR directories is trusted', async (t) => {
  const folders = [dirname(writeCertificateFile(t, otherCa.cert)), dirname(writeCertificateFile(t, privateCa.cert))];
  assert.equal(await callPrivateServer(t, { SSL_CERT_DIR: ['/nowhere', ...folders].join(':') }), '200');
});

test('a certificate from an unknown CA fails with tls_failed', async (t) => {
  assert.equal(await callPrivateServer(t, { SSL_CERT_FILE: writeCertificateFile(t, otherCa.cert) }), 'tls_failed');
  assert.equal(await callPrivateServer(t, {}), 'tls_failed');
});
