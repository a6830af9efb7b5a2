import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { until } from '../harness/wait.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { MOCK_AUDIENCE, MOCK_KEYS_PATH, startMockIdentityProvider } from '../support/mock-identity-provider.ts';

/** Recognizes jose by its source, because the bundle renames its files. */
const HOOK = `import { registerHooks } from 'node:module';
registerHooks({ load(url, context, next) {
  const loaded = next(url, context);
  if (String(loaded.source).includes('ERR_JOSE_GENERIC')) console.error('loaded jose');
  return loaded;
} });`;
const environment = {
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(HOOK)}`,
  XCRON_API_TOKEN: 'token-of-the-node',
};

for (const entry of ['src/cli/main.ts', 'dist/bundle/main.js'])
  for (const hasSignOn of [false, true])
    test(`${entry} ${hasSignOn ? 'loads jose before the first login' : 'does not load jose without single sign-on'}`, async (t) => {
      const provider = await startMockIdentityProvider();
      t.after(() => provider.close());
      const directory = mkdtempSync(join(tmpdir(), 'xcron-sign-on-'));
      const signOn = ['--oidc-issuer', provider.issuer, '--oidc-audience', MOCK_AUDIENCE, '--oidc-grants', 'a=admin'];
      const program = join(import.meta.dirname, '../..', entry);
      const node = await startNodeProcess(directory, { program, flags: hasSignOn ? signOn : [], environment });
      t.after(async () => {
        await node.kill('SIGKILL');
        removeOwn(directory);
      });
      if (hasSignOn) await until(() => node.output().includes('loaded jose'), node.output);
      const headers = { authorization: `Bearer ${provider.issue({ groups: ['a'] })}` };
      const { status } = await fetch(`${node.url}/v1/whoami`, { headers });
      assert.equal(status, hasSignOn ? 200 : 401);
      await node.kill('SIGTERM');
      assert.equal(node.output().includes('loaded jose'), hasSignOn);
    });

for (const isTrusted of [true, false])
  test(`a node ${isTrusted ? 'reads keys from a host that SSL_CERT_FILE trusts' : 'logs an untrusted certificate'}`, async (t) => {
    const provider = await startMockIdentityProvider();
    t.after(() => provider.close());
    const keys = await (await fetch(provider.issuer + MOCK_KEYS_PATH)).text();
    const certificate = createSelfSigned('localhost');
    const host = createServer(certificate, (_request, response) => response.end(keys));
    await once(host.listen(0, 'localhost'), 'listening');
    t.after(() => host.close().closeAllConnections());
    const directory = mkdtempSync(join(tmpdir(), 'xcron-sign-on-'));
    writeFileSync(join(directory, 'ca.pem'), isTrusted ? certificate.cert : createSelfSigned('localhost').cert);
    const settings = {
      XCRON_API_TOKEN: 'token-of-the-node',
      XCRON_OIDC_ISSUER: provider.issuer,
      XCRON_OIDC_AUDIENCE: MOCK_AUDIENCE,
      XCRON_OIDC_GRANTS: 'a=admin',
      XCRON_OIDC_KEYS_URL: `https://localhost:${(host.address() as AddressInfo).port}/keys`,
      SSL_CERT_FILE: join(directory, 'ca.pem'),
    };
    const node = await startNodeProcess(join(directory, 'data'), { environment: settings });
    t.after(async () => {
      await node.kill('SIGKILL');
      removeOwn(directory);
    });
    const headers = { authorization: `Bearer ${provider.issue({ groups: ['a'] })}` };
    assert.equal((await fetch(`${node.url}/v1/whoami`, { headers })).status, isTrusted ? 200 : 503);
    if (!isTrusted) await until(() => /certificate.*keys of the identity provider/.test(node.output()), node.output);
  });

test('half a configuration stops xcron serve, and xcron doctor tells it from a whole one', async (t) => {
  const provider = await startMockIdentityProvider();
  t.after(() => provider.close());
  const directory = mkdtempSync(join(tmpdir(), 'xcron-sign-on-'));
  t.after(() => removeOwn(directory));
  const flags = ['--data-dir', directory, '--http-port', '0', '--oidc-issuer', provider.issuer, '--oidc-audience', 'x'];
  const token = { XCRON_API_TOKEN: 'token-of-the-node' };
  for (const command of ['serve', 'doctor']) {
    const { code, err } = await runCliInProcess([command, ...flags], token);
    assert.notEqual(code, 0);
    assert.match(err, /single sign-on also needs oidc_grants/);
  }
  const { out, err } = await runCliInProcess(['doctor', ...flags, '--oidc-grants', 'a=admin'], token);
  assert.match(out, /data/);
  assert.doesNotMatch(out + err, /sign-on also needs|unknown/);
});
