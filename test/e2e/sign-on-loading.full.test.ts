import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { startNodeProcess } from '../harness/node-process.ts';
import { MOCK_AUDIENCE, startMockIdentityProvider } from '../support/mock-identity-provider.ts';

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
    test(`${entry} ${hasSignOn ? 'loads jose for a login' : 'does not load jose without single sign-on'}`, async (t) => {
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
      const headers = { authorization: `Bearer ${provider.issue({ groups: ['a'] })}` };
      const { status } = await fetch(`${node.url}/v1/whoami`, { headers });
      assert.equal(status, hasSignOn ? 200 : 401);
      await node.kill('SIGTERM');
      assert.equal(node.output().includes('loaded jose'), hasSignOn);
    });
