import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ok, refused } from '../../src/lib/base/result.ts';
import { CredentialReloader, type NatsSecretFiles } from '../../src/transport/credential-reloader.ts';
import type { NatsCredential, NatsSecrets } from '../../src/transport/nats-access.ts';
import { createSelfSigned } from '../node/delivery/http/self-signed.ts';
import { createOperatorModeConfig, createUserSeed } from './nats-credentials.ts';

function createReloader(initial: NatsSecrets, paths: Partial<NatsSecretFiles>) {
  const reasons: string[] = [];
  let contents: Readonly<Record<string, string>> = {};
  const reloader = new CredentialReloader({
    initial: { servers: [], ...initial },
    files: { credential: null, ca: null, cert: null, key: null, ...paths },
    readFile: (path) => (contents[path] === undefined ? refused('does not exist') : ok(contents[path])),
    onUnusable: (reason) => reasons.push(reason),
  });
  /** Reloads twice, as two connections would. */
  function reload(files: typeof contents): NatsSecrets {
    contents = files;
    reloader.reload();
    return reloader.reload();
  }
  return { reasons, reload };
}

test('a renewed credential of each kind is used, and an unusable file leaves it and is reported once', () => {
  const { creds, issueCreds } = createOperatorModeConfig();
  const renewed = issueCreds();
  const { seed } = createUserSeed();
  const cases: readonly (readonly [NatsCredential, string, NatsCredential, string, RegExp])[] = [
    [{ kind: 'token', token: 'a' }, 'b\n', { kind: 'token', token: 'b' }, 'b\0', /visible ASCII/],
    [{ kind: 'user', user: 'u', password: 'a' }, 'b', { kind: 'user', user: 'u', password: 'b' }, 'b\nc', /ASCII/],
    [{ kind: 'seed', seed: createUserSeed().seed }, seed, { kind: 'seed', seed }, seed.slice(0, 40), /incomplete/],
    [{ kind: 'creds', creds }, renewed, { kind: 'creds', creds: renewed }, creds.slice(0, -40), /incomplete/],
    [
      { kind: 'creds', creds },
      renewed,
      { kind: 'creds', creds: renewed },
      creds.replace(/^SU\w+$/m, seed),
      /not match/,
    ],
  ];
  for (const [credential, text, expected, invalid, reason] of cases) {
    const { reasons, reload } = createReloader({ credential, tls: null }, { credential: 'f' });
    for (const files of [{ f: text }, {}, { f: '\n' }, { f: invalid }, { f: text }, { f: invalid }])
      assert.deepEqual(reload(files), { credential: expected, tls: null });
    assert.deepEqual(reasons.slice(0, 2), ['f does not exist', 'f is empty']);
    assert.equal(reasons.length, 4);
    assert.match(reasons[3] ?? '', reason);
  }
});

test('a certificate is replaced only together with its key, and an incomplete CA bundle is not used', () => {
  const old = createSelfSigned('old');
  const next = createSelfSigned('next');
  const before = { ca: old.cert, ...old };
  const after = { ca: `# bundle\n${old.cert}${next.cert}`, ...next };
  const paths = { ca: 'ca', cert: 'cert', key: 'key' };
  const { reasons, reload } = createReloader({ credential: { kind: 'none' }, tls: before }, paths);
  assert.deepEqual(reload({ ...before, cert: next.cert }).tls, before);
  assert.deepEqual(reload({ ...before, cert: next.cert, key: next.key.slice(0, 90) }).tls, before);
  assert.deepEqual(reload({ ...before, ca: after.ca.slice(0, -90) }).tls, before);
  assert.deepEqual(reload({ ca: before.ca, key: next.key }).tls, before);
  assert.deepEqual(reload({ ca: before.ca, cert: next.cert }).tls, before);
  assert.deepEqual(reload(after).tls, after);
  assert.deepEqual(reasons, [
    'key does not match the certificate in cert',
    'key contains an incomplete or invalid PEM private key',
    'ca contains an incomplete or invalid PEM certificate',
    'cert does not exist',
    'key does not exist',
  ]);
});
