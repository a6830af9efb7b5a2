import assert from 'node:assert/strict';
import { test } from 'node:test';
import { resolveEmbeddedSettings } from '../../../src/embedded/node-settings.ts';
import { readConfigurationFile } from '../../../src/server/config/configuration-file.ts';
import { configurationErrors, loadValidConfiguration } from './configuration-harness.ts';

const COMPLETE: Readonly<Record<string, string>> = {
  XCRON_OIDC_ISSUER: 'https://login.example.com/realms/main',
  XCRON_OIDC_AUDIENCE: 'xcron',
  XCRON_OIDC_GRANTS: 'Platform Team=admin, cn=a:b=editor:billing',
  XCRON_API_TOKEN: 'secret',
};
const errorsWith = (changes: Record<string, string>): string =>
  configurationErrors({ environment: { ...COMPLETE, ...changes } }).join();

test('half a configuration of single sign-on is refused, and the message names the missing setting', () => {
  assert.equal(loadValidConfiguration({ environment: COMPLETE }).values.oidcGrants.length, 2);
  assert.match(errorsWith({ XCRON_API_TOKEN: '' }), /also needs api_token \(XCRON_API_TOKEN or --api-token-file\)$/);
  for (const name of Object.keys(COMPLETE).filter((name) => name !== 'XCRON_API_TOKEN'))
    assert.match(errorsWith({ [name]: '' }), new RegExp(`also needs ${name.slice('XCRON_'.length).toLowerCase()}$`));
  for (const name of ['XCRON_OIDC_HEADER', 'XCRON_OIDC_NAME_CLAIM', 'XCRON_OIDC_GROUPS_CLAIM']) {
    const errors = configurationErrors({ environment: { [name]: 'roles', XCRON_API_TOKEN: 'secret' } });
    assert.match(errors.join(), /also needs oidc_issuer, oidc_audience, oidc_grants$/);
  }
});

test('an embedded node refuses half a configuration too', () => {
  const settings = { oidc_issuer: 'https://login.example.com', oidc_audience: 'xcron', oidc_grants: ['a=admin'] };
  assert.throws(() => resolveEmbeddedSettings({ dataDir: null, settings }), /also needs api_token/);
});

test('an unsafe or mistaken setting of single sign-on is refused', () => {
  const issuers = [
    'http://a.example',
    'http://localhost@a.example',
    'https://a.example/.well-known/openid-configuration',
  ];
  for (const issuer of issuers) assert.match(errorsWith({ XCRON_OIDC_ISSUER: issuer }), /oidc_issuer/);
  assert.match(errorsWith({ XCRON_OIDC_KEYS_URL: 'http://a.example/keys' }), /oidc_keys_url/);
  assert.match(errorsWith({ XCRON_OIDC_HEADER: 'x-assertion:' }), /oidc_header/);
  for (const grant of ['a', 'a=root', 'a=receiver', 'a=admin:shop', 'a=editor:', 'a=editor:a/b', 'a =admin', '=admin'])
    assert.match(errorsWith({ XCRON_OIDC_GRANTS: grant }), /oidc_grants/, grant);
});

test('a grant for an LDAP name is refused, and the message names the entry and the comma', () => {
  const grants = ['support=viewer', 'CN=ops,OU=groups,DC=example=admin'];
  const cause = /of which "CN=ops" is invalid.*a group's name cannot contain a comma/;
  assert.match(errorsWith({ XCRON_OIDC_GRANTS: grants.join() }), cause);
  assert.throws(() => resolveEmbeddedSettings({ dataDir: null, settings: { oidc_grants: grants } }), cause);
  assert.doesNotMatch(errorsWith({ XCRON_OIDC_GRANTS: 'support=viewer,ops=root' }), /contain a comma/);
  const { problems } = readConfigurationFile('xcron.toml', `oidc_grants = ${JSON.stringify(grants)}`);
  assert.match(problems.join(), /oidc_grants has a comma in item 2, which would split it in two/);
});
