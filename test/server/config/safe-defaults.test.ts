import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { createTemporaryDirectory, runCliInProcess } from '../../cli/cli-harness.ts';
import {
  type ConfigurationSources,
  configurationErrors,
  loadFromSources,
  loadValidConfiguration,
  tomlSource,
} from './configuration-harness.ts';

const CHAT = 'https://chat.example/hook';
const PAGER = 'https://pager.example/hook';

test('a variable that is one edit away from an unset token, TLS, backup or alert setting is refused', () => {
  for (const [typo, intended] of [
    ['XCRON_API_TOKN', 'XCRON_API_TOKEN'],
    ['XCRON_API_TOKNE', 'XCRON_API_TOKEN'],
    ['XCRON_APITOKEN_FILE', 'XCRON_API_TOKEN_FILE'],
    ['xcron_api_token', 'XCRON_API_TOKEN'],
    ['XCRON_TLS_CRT', 'XCRON_TLS_CERT'],
    ['XCRON_BACKUPS_TO', 'XCRON_BACKUP_TO'],
    ['XCRON_ON_FAILURE_URI', 'XCRON_ON_FAILURE_URL'],
    ['XCRON_HEART_BEAT_URL', 'XCRON_HEARTBEAT_URL'],
  ] as const) {
    assert.deepEqual(loadFromSources({ environment: { [typo]: 'hunter2', [intended]: '' } }), {
      ok: false,
      problems: [`${typo} is not a setting, and ${intended} is not set: rename or remove the variable`],
      warnings: [],
    });
  }
});

test('other unknown variables, and misspellings of a setting that is set, do not stop a node', () => {
  const unrelated = ['XCRON_APP', 'XCRON_ENV', 'XCRON_HOME', 'XCRON_TLS_PORT', 'XCRON_BACKUP_PORT', 'CRON_API_TOKEN'];
  for (const sources of [
    { environment: Object.fromEntries(unrelated.map((name) => [name, 'x'])) },
    { environment: { XCRON_API_TOKN: '' } },
    { environment: { XCRON_API_TOKN: 'x', XCRON_API_TOKEN_FILE: 'token' }, files: { token: 'y' } },
    { environment: { XCRON_API_TOKEN_FIL: 'x', XCRON_API_TOKEN: 'y' } },
    { environment: { XCRON_BACKUPS_TO: 'x' }, ...tomlSource('backup_to = "y"') },
  ])
    assert.match(loadValidConfiguration(sources).warnings.join(), /are not settings/);
});

test('serve --print-config refuses the settings and files that a start refuses', async (t) => {
  const directory = createTemporaryDirectory(t);
  const missing = join(directory, 'missing');
  const nats = { XCRON_NATS_URL: 'tls://127.0.0.1:1', XCRON_CLUSTER_SECRET: 'x'.repeat(32) };
  for (const [environment, cause] of [
    [{ XCRON_BACKUPS_TO: 'backups' }, /XCRON_BACKUP_TO is not set/],
    [{ XCRON_SECRETS_DIR: missing }, /secrets_dir .* does not exist/],
    [{ XCRON_TLS_CERT: missing, XCRON_TLS_KEY: missing }, /missing: /],
    [{ XCRON_CALLBACK_CREDENTIALS: missing }, /callback credentials cannot be used/],
    [{ ...nats, XCRON_NATS_CA_FILE: missing }, /nats_ca_file = .* does not exist/],
  ] as const) {
    const { code, err } = await runCliInProcess(['serve', '--print-config', '--data-dir', directory], environment);
    assert.match(err, cause);
    assert.equal(code, 2);
  }
});

test('doctor fails if no callback could be signed, or the secrets directory is missing', async (t) => {
  const directory = createTemporaryDirectory(t);
  for (const flags of [
    ['--signature', 'billing'],
    ['--secrets-dir', join(directory, 'missing')],
  ]) {
    const { code, out } = await runCliInProcess(['doctor', '--http-port', '0', '--data-dir', directory, ...flags]);
    assert.match(out, /^failed +secrets /m);
    assert.equal(code, 2);
  }
});

test('the alert URLs for targets and problems default to the one for failures, unless they are off', () => {
  const cases: readonly (readonly [ConfigurationSources, readonly (string | null)[]])[] = [
    [{ flags: { onFailureUrl: CHAT } }, [CHAT, CHAT, CHAT]],
    [{ flags: { onFailureUrl: CHAT }, environment: { XCRON_ON_TARGET_URL: '' } }, [CHAT, CHAT, CHAT]],
    [{ flags: { onFailureUrl: CHAT, onTargetUrl: 'off', onProblemUrl: PAGER } }, [CHAT, null, PAGER]],
    [{ flags: { onFailureUrl: CHAT }, environment: { XCRON_ON_PROBLEM_URL: 'false' } }, [CHAT, CHAT, null]],
    [{ flags: { onFailureUrl: 'off' }, environment: { XCRON_ON_FAILURE_URL: CHAT } }, [null, null, null]],
    [{ flags: { onFailureUrl: 'OFF', onProblemUrl: PAGER } }, [null, null, PAGER]],
  ];
  for (const [sources, expected] of cases) {
    const { values } = loadValidConfiguration(sources);
    assert.deepEqual([values.onFailureUrl, values.onTargetUrl, values.onProblemUrl], expected);
  }
  assert.equal(configurationErrors({ flags: { onFailureUrl: 'mailto:ops@example.com' } }).length, 1);
});
