import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ok, refused } from '../../../../../src/lib/base/result.ts';
import { parseCallbackUrl } from '../../../../../src/node/delivery/http/callback-url.ts';
import {
  interpolateAndSign,
  needsSecrets,
  validateSecretReferences,
} from '../../../../../src/node/delivery/http/credentials/interpolate-secrets.ts';
import type { SecretStore } from '../../../../../src/node/delivery/http/credentials/secrets.ts';
import { redactSecrets } from '../../../../../src/tasks/callbacks/redact-secrets.ts';

const SECRET_VALUES: Readonly<Record<string, string>> = {
  slack: 'T0/B0/xyz',
  bot: '123456:AAE-x_y',
  odd: 'a b%&c=d?e#f/g:h',
  copied: 'abc-d_e%3D%2f',
  long: 'x'.repeat(2_048),
};
const SECRETS: SecretStore = {
  read: (name) =>
    SECRET_VALUES[name] === undefined
      ? refused(`secret "${name}" does not exist`)
      : ok([SECRET_VALUES[name], 'second line']),
};
const expandReferences = (text: string): string => text.replaceAll('<', '$' + '{secret:').replaceAll('>', '}');

function prepareRequest(template: string, changes: object = {}, secrets: SecretStore = SECRETS) {
  const url = expandReferences(template);
  const parsed = parseCallbackUrl(url);
  assert.ok(parsed.ok, url);
  const request = {
    ...{ key: 'a', executionId: 'e', taskId: '1', scheduledAtMs: 0, attempt: 1, term: 1, method: 'POST' },
    ...{ url, headers: {}, body: null, atMostOnce: false, timeoutMs: 1 },
  } as const;
  assert.equal(needsSecrets(request), url.includes('{'));
  return interpolateAndSign({ ...request, ...changes }, parsed.value.path, 0, 'test', secrets);
}

const pathOf = (template: string): string => {
  const prepared = prepareRequest(template);
  return prepared.ok ? prepared.value.path : prepared.error;
};

test('a secret in a URL is percent-encoded, except for slashes and colons in the path', () => {
  assert.equal(pathOf('https://chat.example/services/<slack>'), '/services/T0/B0/xyz');
  assert.equal(pathOf('https://bots.example/bot<bot>/send?chat=1'), '/bot123456:AAE-x_y/send?chat=1');
  assert.equal(pathOf('https://chat.example/?key=<slack>&token=<bot>'), '/?key=T0%2FB0%2Fxyz&token=123456%3AAAE-x_y');
  assert.equal(
    pathOf('https://a.example/<odd>/x?<odd>'),
    '/a%20b%25%26c%3Dd%3Fe%23f/g:h/x?a%20b%25%26c%3Dd%3Fe%23f%2Fg%3Ah',
  );
  assert.equal(pathOf('xcron://billing/<slack>'), '/T0/B0/xyz');
  assert.equal(pathOf('https://a.example/plain?secret:x'), '/plain?secret:x');
});

test('a secret that is already percent-encoded is not encoded again', () => {
  assert.equal(pathOf('https://chat.example/?token=<copied>'), '/?token=abc-d_e%3D%2f');
});

test('the error for a missing secret, or one that makes the URL too long, names the secret', () => {
  assert.equal(pathOf('https://a.example/<slack>/<gone>'), 'secret "gone" does not exist');
  assert.equal(pathOf('https://a.example/<long>'), 'invalid after inserting long: the URL is too long');
});

test('a URL secret that the target echoes in its response is replaced with the secret’s placeholder', () => {
  for (const name of ['slack', 'bot', 'odd', 'copied']) {
    const prepared = prepareRequest(`https://a.example/x?token=<${name}>`);
    assert.ok(prepared.ok);
    const { path, exposed } = prepared.value;
    for (const echoed of [path, decodeURIComponent(path), JSON.stringify(path), encodeURIComponent(path)])
      assert.equal(
        redactSecrets(echoed, exposed).match(/\$\{secret:\w+\}/)?.[0],
        expandReferences(`<${name}>`),
        echoed,
      );
  }
});

test('a request uses the secrets of its namespace, and its signing key and report token are redacted too', () => {
  const key = Buffer.alloc(32, 7).toString('base64');
  const secrets: SecretStore = { read: (_, namespace) => (namespace === 'shop' ? ok([key]) : refused('not shared')) };
  const changes = { namespace: 'shop', signature: 'signing', report: { token: 'token-for-reports', url: null } };
  const prepared = prepareRequest('https://a.example/', changes, secrets);
  assert.ok(prepared.ok);
  assert.equal(
    redactSecrets(`${key} token-for-reports`, prepared.value.exposed),
    expandReferences('<signing> <xcron-report-token>'),
  );
});

test('a malformed secret reference is rejected before any secret is read', () => {
  const secrets: SecretStore = { read: (name) => assert.fail(`${name} was read`) };
  for (const value of ['<shop/key>', '<..>', '<key', '<key> <other'])
    assert.match(validateSecretReferences(expandReferences(value), secrets) ?? '', /reference a secret like/, value);
});
