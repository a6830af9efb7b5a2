import assert from 'node:assert/strict';
import { mkdtempSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { checkCredentialScope } from '../../../src/node/delivery/http/credentials/credential-scope.ts';
import { formatConfiguration, loadConfiguration, type NodeFlags } from '../../../src/server/config/configuration.ts';
import { getMailSettings } from '../../../src/server/config/configuration-rules.ts';
import { CredentialsWatcher } from '../../../src/server/credentials/credentials-watcher.ts';
import { formatSecretReference } from '../../../src/tasks/callbacks/redact-secrets.ts';

const RELAY = { smtpUrl: 'smtp://mail.example.com', mailFrom: 'xcron@example.com', smtpLoginFile: 'login' };

const load = (flags: NodeFlags, login = 'user:hunter2') =>
  loadConfiguration({ flags, environment: {}, readsFile: false, readText: () => login });

function assertRefused(loaded: ReturnType<typeof load>, expected: RegExp): void {
  assert.ok(!loaded.ok);
  assert.match(loaded.problems.join(), expected);
  assert.doesNotMatch(loaded.problems.join(), /hunter2/);
}

test('reads the relay and the login, and never prints the password', () => {
  const loaded = load({ ...RELAY, smtpUrl: 'smtps://[::1]?ehlo=n1.example.com' }, '\nme@example.com:hunter2 ä:b \r\n');
  assert.ok(loaded.ok);
  const mail = getMailSettings(loaded.values, () => {});
  assert.deepEqual(mail?.relay, { hostname: '::1', port: 465, tls: 'implicit', ehlo: 'n1.example.com' });
  assert.equal(mail?.readLogin(), 'me@example.com:hunter2 ä:b');
  assert.doesNotMatch(formatConfiguration(loaded).join(), /hunter2/);
});

test('refuses a login file of another form', () => {
  for (const login of [
    '',
    'hunter2',
    'user:',
    'user\nhunter2',
    'user: hunter2',
    'user:hunter2\n# note',
    '"user:hunter2"',
  ])
    assertRefused(load(RELAY, login), /one line with a user/);
});

test('refuses mail settings that are incomplete or unsafe', () => {
  assertRefused(load({ onProblemUrl: 'mailto:ops@example.com' }), /on_problem_url .*--smtp-url/);
  assertRefused(load({ smtpUrl: RELAY.smtpUrl }), /smtp_url and mail_from/);
  assertRefused(load({ ...RELAY, smtpUrl: 'smtp://localhost?tls=off' }), /only sent over TLS/);
  assertRefused(load({ ...RELAY, smtpUrl: 'smtp://user:hunter2@localhost' }), /--smtp-login-file/);
  assertRefused(load({ ...RELAY, smtpUrl: 'smtps://localhost?tls=off' }), /^smtp_url/);
  assertRefused(load({ ...RELAY, smtpUrl: 'smtp://localhost?ehlo=a..b' }), /^smtp_url/);
  assertRefused(load({ ...RELAY, smtpUrl: 'smtp://localhost?ehlo=a.example&tls=off' }), /only sent over TLS/);
  assertRefused(load({ ...RELAY, mailAllow: '*.example.com' }), /^mail_allow/);
  assertRefused(load({ ...RELAY, heartbeatUrl: 'mailto:ops@example.com' }), /^heartbeat_url/);
  assertRefused(load({ ...RELAY, onFailureUrl: 'mailto:root' }), /address 1 is invalid/);
});

test('OAuth needs a relay with TLS and a credentials file, and excludes the login', () => {
  const oauth = { ...RELAY, smtpLoginFile: undefined, smtpOauth: 'mail', callbackCredentials: 'toml' };
  assert.ok(load(oauth).ok);
  assertRefused(load({ ...oauth, ...RELAY }), /only one of them/);
  assertRefused(load({ ...oauth, smtpUrl: 'smtp://localhost?tls=off' }), /only sent over TLS/);
  assertRefused(load({ ...oauth, callbackCredentials: undefined }), /--callback-credentials/);
  assertRefused(load({ smtpOauth: 'mail' }), /smtp_oauth needs a mail relay/);
});

test('the OAuth client for mail must exist, and serves no task', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-login-'));
  t.after(() => removeOwn(folder));
  const callbackCredentials = join(folder, 'toml');
  writeFileSync(join(folder, 'secret'), 'hunter2');
  const open = (smtpOauth: string | null, line = '') => {
    const keys = 'token_url = "https://login.example"\nclient_id = "a"\nclient_secret_file = "secret"';
    writeFileSync(callbackCredentials, `[oauth2.mail]\n${keys}\n${line}`);
    return CredentialsWatcher.open({ callbackCredentials, secretsDir: null, smtpOauth }, {});
  };
  assert.match(JSON.stringify(await open('other')), /has no \[oauth2\.other]/);
  assert.match(JSON.stringify(await open(null)), /origins must be a list/);
  for (const name of [null, 'mail']) assert.ok((await open(name, 'origins = []')).ok, 'it can precede the setting');
  for (const line of ['origins = ["https://a.example"]', 'namespaces = ["a"]'])
    assert.match(JSON.stringify(await open('mail', line)), /oauth2\.mail.*serves no task/);
  const opened = await open('mail');
  assert.ok(opened.ok && opened.value);
  const use = { origin: 'https://a.example', headers: { a: formatSecretReference('mail') }, namespace: undefined };
  assert.match(JSON.stringify(checkCredentialScope(opened.value.current, use)), /reserved for --smtp-oauth/);
});

test('reloads the login file, and keeps the last valid login', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'xcron-login-'));
  t.after(() => removeOwn(folder));
  const smtpLoginFile = join(folder, 'login');
  const loaded = load({ ...RELAY, smtpLoginFile });
  assert.ok(loaded.ok);
  const warnings: string[] = [];
  const mail = getMailSettings(loaded.values, (warning) => warnings.push(warning));
  for (const text of ['user:new\r\n', 'hunter2', null]) {
    if (text === null) unlinkSync(smtpLoginFile);
    else writeFileSync(smtpLoginFile, text);
    assert.equal(mail?.readLogin(), 'user:new');
  }
  assert.equal(warnings.length, 2);
  assert.doesNotMatch(warnings.join(), /hunter2/);
});

test('does not read a login file that the environment overrides', () => {
  const loaded = loadConfiguration({
    flags: { smtpUrl: RELAY.smtpUrl, mailFrom: RELAY.mailFrom },
    environment: { XCRON_SMTP_LOGIN: 'user:direct' },
    readText: () => 'smtp_login_file = "missing"',
  });
  assert.ok(loaded.ok);
  assert.equal(getMailSettings(loaded.values, assert.fail)?.readLogin(), 'user:direct');
});
