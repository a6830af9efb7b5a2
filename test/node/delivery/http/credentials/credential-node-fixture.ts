import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { removeOwn } from '../../../../../ops/tools/remove-own.mjs';
import { formatSecretReference } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import { startTenantNode } from '../../../../support/tenant-node.ts';
import { createSelfSigned } from '../self-signed.ts';
import { startHttpTarget } from '../test-servers.ts';

export const REFERENCE = formatSecretReference('billing');
export const headers = { authorization: `Bearer ${REFERENCE}` };

export async function setUp(t: TestContext) {
  const state = { issued: 0, isLoginDown: false };
  const login = await startHttpTarget(t, (_, response) => {
    if (state.isLoginDown) response.writeHead(503).end('{"error":"temporarily_unavailable"}');
    else response.end(JSON.stringify({ access_token: `issued-${++state.issued}-value`, expires_in: 3_600 }));
  });
  const billing = await startHttpTarget(t, (request, response) =>
    response.writeHead(Number(request.url?.slice(1)) || 200).end(request.headers.authorization),
  );
  const { origin } = new URL(billing.url);
  const bank = `https://127.0.0.1:${billing.port}`;
  const folder = mkdtempSync(join(tmpdir(), 'xcron-credential-scope-'));
  // The certificate has half of its two days left when the node starts.
  const now = t.mock.method(Date, 'now', () => Date.parse('2027-01-04T00:00:00Z'));
  const { key, cert } = createSelfSigned('xcron.test');
  now.mock.restore();
  const toml = `
    [oauth2.billing]
    origins = ["${origin}"]
    namespaces = ["finance"]
    token_url = "${login.url}"
    client_id = "xcron"
    client_secret_file = "secret"
    [certificate.bank]
    origins = ["${bank}"]
    namespaces = ["finance"]
    cert_file = "cert"
    key_file = "key"`;
  for (const [name, text] of Object.entries({ toml, key, cert, secret: 'client-secret' }))
    writeFileSync(join(folder, name), text);
  t.after(() => removeOwn(folder));
  const node = await startTenantNode(t, {}, { callback_credentials: join(folder, 'toml') });
  const finance = await node.createToken('finance', { namespace: 'finance' });
  const create = (key: string, status: number, fields: object) =>
    node.call(finance, 'POST', '/v1/namespaces/finance/tasks', {
      key,
      schedule: 'now',
      callback: { url: `${origin}/${status}`, headers },
      ...fields,
    });
  const readRuns = async (key: string) =>
    JSON.stringify(await node.call(finance, 'GET', `/v1/namespaces/finance/tasks/key:${key}/executions`));
  return { node, state, billing, origin, bank, finance, create, readRuns };
}
