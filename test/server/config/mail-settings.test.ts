import assert from 'node:assert/strict';
import { test } from 'node:test';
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
  const loaded = load({ ...RELAY, smtpUrl: 'smtps://[::1]' }, '\nme@example.com:hunter2 ä:b \r\n');
  assert.ok(loaded.ok);
  assert.partialDeepStrictEqual(getMailSettings(loaded.values), {
    relay: { hostname: '::1', port: 465, tls: 'implicit' },
    login: 'me@example.com:hunter2 ä:b',
  });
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
  assertRefused(load({ ...RELAY, mailAllow: '*.example.com' }), /^mail_allow/);
  assertRefused(load({ ...RELAY, heartbeatUrl: 'mailto:ops@example.com' }), /^heartbeat_url/);
  assertRefused(load({ ...RELAY, onFailureUrl: 'mailto:root' }), /address 1 is invalid/);
});
