import assert from 'node:assert/strict';
import { mkdtempSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { formatConfiguration, loadConfiguration, type NodeFlags } from '../../../src/server/config/configuration.ts';
import { getMailSettings } from '../../../src/server/config/configuration-rules.ts';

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
