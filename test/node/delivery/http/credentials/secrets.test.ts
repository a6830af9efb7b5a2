import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, unlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, type TestContext, test } from 'node:test';
import { Webhook } from 'standardwebhooks';
import { removeOwn } from '../../../../../ops/tools/remove-own.mjs';
import {
  collectExposedSecrets,
  interpolateAndSign,
} from '../../../../../src/node/delivery/http/credentials/interpolate-secrets.ts';
import {
  createSecretStore,
  type SecretStore,
  scopeSecrets,
} from '../../../../../src/node/delivery/http/credentials/secrets.ts';
import { redactResult } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import { verifyCallback } from '../../../../../src/webhook/webhook.ts';
import { createCallbackRequest, createTestSender, sendAndWait } from '../sender-fixture.ts';
import { startHttpTarget } from '../test-servers.ts';

const reference = (name: string): string => `$\{secret:${name}}`;
const KEY = Buffer.alloc(32, 7).toString('base64');
const NEXT_KEY = `whsec_${Buffer.alloc(24, 9).toString('base64')}`;

interface SecretsFixture {
  readonly secrets: SecretStore;
  readonly directory: string;
  write(name: string, text: string | Uint8Array): void;
  /** The warnings about secrets that are probably malformed. */
  readonly warnings: readonly string[];
  /** Advances the clock until cached secrets are read from their files again. */
  expireCache(): void;
}

function createSecretsFixture(t: TestContext, environment: Readonly<Record<string, string>> = {}): SecretsFixture {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-secrets-'));
  t.after(() => removeOwn(directory));
  let nowMs = 0;
  const warnings: string[] = [];
  const onWarning = (_: string, warning: string): unknown => warnings.push(warning);
  return {
    secrets: createSecretStore({ clock: { monotonicMs: () => nowMs }, directory, environment, onWarning }),
    warnings,
    directory,
    write: (name, text) => writeFileSync(join(directory, name), text),
    expireCache: () => {
      nowMs += 1_000;
    },
  };
}

describe('the former values of a secret', () => {
  const KEY_REFERENCE = reference('key');
  const redact = (
    text: string,
    secrets: SecretStore,
    fields: object = { headers: { 'x-key': KEY_REFERENCE } },
  ): string =>
    redactResult(text, collectExposedSecrets({ url: '/', headers: {}, signature: undefined, ...fields }, secrets));

  test('they are redacted after the file is overwritten or deleted, wherever the task references it', (t) => {
    const { secrets, directory, write, expireCache } = createSecretsFixture(t);
    const login = btoa('ops:opensesame');
    write('key', login);
    secrets.read('key');
    for (const change of [() => write('key', 'replacement'), () => unlinkSync(join(directory, 'key'))]) {
      change();
      expireCache();
      for (const fields of [undefined, { url: `/?k=${KEY_REFERENCE}` }, { signature: 'key' }])
        for (const text of [login, 'opensesame', 'replacement'])
          assert.equal(redact(text, secrets, fields), KEY_REFERENCE);
    }
  });

  test('they are never sent, and the newest 16 are redacted from a response', (t) => {
    const { secrets, write, expireCache } = createSecretsFixture(t);
    const request = {
      url: '/',
      headers: { 'x-key': KEY_REFERENCE },
      executionId: '1-1',
      scheduledAtMs: 0,
      namespace: 'shop',
    };
    const prepared = Array.from({ length: 17 }, (_, at) => {
      write('key', `value-${at}.`);
      expireCache();
      return interpolateAndSign(request, '/', 0, 'test', secrets);
    }).at(-1);
    assert.ok(prepared?.ok);
    assert.deepEqual(
      prepared.value.wire.filter((text) => String(text).includes('value-')),
      ['value-16.'],
    );
    assert.equal(redactResult('value-0. value-1.', prepared.value.exposed), `value-0. ${KEY_REFERENCE}`);
  });

  test('another namespace cannot confirm a guess of them', (t) => {
    const { secrets, directory, write, expireCache } = createSecretsFixture(t);
    mkdirSync(join(directory, 'shop'));
    write('shop/key', 'original');
    secrets.read('key', 'shop');
    write('shop/key', 'replacement');
    expireCache();
    assert.equal(redact('original', scopeSecrets(secrets, 'shop')), KEY_REFERENCE);
    for (const other of ['blog', undefined]) assert.equal(redact('original', scopeSecrets(secrets, other)), 'original');
  });
});

describe('reading secrets', () => {
  test('the names of a namespace are its own files, the shared files and the variables', (t) => {
    const { secrets, directory, write } = createSecretsFixture(t, { XCRON_SECRET_API_KEY: 'variable', HOME: 'other' });
    for (const namespace of ['shop', 'blog']) mkdirSync(join(directory, namespace));
    for (const path of ['shared', 'shop/own', 'blog/foreign']) write(path, path);
    const listValues = (namespace?: string) =>
      secrets.listNames(namespace).flatMap((name) => {
        const found = secrets.read(name, namespace);
        return found.ok ? found.value : [];
      });
    assert.deepEqual(listValues('shop'), ['shop/own', 'shared', 'variable']);
    for (const namespace of [undefined, 'missing']) assert.deepEqual(listValues(namespace), ['shared', 'variable']);
  });

  test('a secret is read from its file, one value per line, and re-read after it changes', (t) => {
    const { secrets, directory, write, expireCache } = createSecretsFixture(t);
    write('billing', '\uFEFFone\r\n\n  two \n');
    assert.deepEqual(secrets.read('billing'), { ok: true, value: ['one', 'two'] });
    write('billing', 'three\n');
    expireCache();
    assert.deepEqual(secrets.read('billing'), { ok: true, value: ['three'] });
    rmSync(join(directory, 'billing'));
    expireCache();
    assert.match(
      errorOf(secrets, 'billing'),
      /secret "billing" does not exist.*no such file.*XCRON_SECRET_BILLING is not set/,
    );
  });

  test('a secret falls back to its environment variable when there is no file', (t) => {
    const { secrets, write, expireCache } = createSecretsFixture(t, {
      XCRON_SECRET_BILLING_KEY: 'from the environment',
    });
    assert.deepEqual(secrets.read('billing-key'), { ok: true, value: ['from the environment'] });
    write('billing-key', 'from a file');
    expireCache();
    assert.deepEqual(secrets.read('billing-key'), { ok: true, value: ['from a file'] });
  });

  test('a namespace reads its own secret, and learns nothing about those of another, even from the cache', (t) => {
    const { secrets, directory, write } = createSecretsFixture(t);
    mkdirSync(join(directory, 'shop'));
    for (const name of ['key', 'shop/key', 'shop/own']) write(name, name);
    assert.deepEqual(secrets.read('key', 'shop'), { ok: true, value: ['shop/key'] });
    assert.deepEqual(secrets.read('key', 'sales'), { ok: true, value: ['key'] });
    assert.match(errorOf(secrets, 'own'), /belongs to a namespace/);
    for (const name of ['own', 'shop']) assert.match(JSON.stringify(secrets.read(name, 'sales')), /does not exist/);
  });

  test('the cache holds at most 1,000 secrets, including missing ones', () => {
    const environment = { XCRON_SECRET_KEY: 'cached' };
    const secrets = createSecretStore({ clock: { monotonicMs: () => 0 }, directory: null, environment });
    secrets.read('key');
    environment.XCRON_SECRET_KEY = 'read again';
    for (let count = 1; count < 1_000; count += 1) secrets.read(`missing-${count}`);
    assert.deepEqual(secrets.read('key'), { ok: true, value: ['cached'] });
    secrets.read('one-more');
    assert.deepEqual(secrets.read('key'), { ok: true, value: ['read again'] });
  });

  test('a secret whose file cannot be read does not fall back to another value', (t) => {
    const { secrets, directory } = createSecretsFixture(t, { XCRON_SECRET_KEY: 'from the environment' });
    symlinkSync('key', join(directory, 'key'));
    assert.match(errorOf(secrets, 'key'), /cannot be read: ELOOP/);
  });

  test('an empty, oversized or badly named secret gets a specific error message', (t) => {
    const { secrets, directory, write } = createSecretsFixture(t);
    write('empty', '\n\n');
    write('large', 'x'.repeat(16_385));
    write('long', 'x\n'.repeat(9));
    mkdirSync(join(directory, 'folder'));
    assert.match(errorOf(secrets, 'empty'), /"empty" is empty/);
    assert.match(errorOf(secrets, 'large'), /more than 16384 bytes/);
    assert.match(errorOf(secrets, 'long'), /more than 8 lines/);
    assert.match(errorOf(secrets, 'folder'), /not a regular file/);
    for (const name of ['../empty', '..', '.hidden', 'a/b', '', 'x'.repeat(101)])
      assert.match(errorOf(secrets, name), /name may have up to 100 letters/);
  });

  test('a secret is normalized across encodings, line endings and copy-and-paste artifacts', (t) => {
    const { secrets, write, warnings } = createSecretsFixture(t);
    const wide = (text: string): Buffer => Buffer.from(text, 'utf16le');
    const saved = {
      powershell: wide('\uFEFFsesame\r\n'),
      'big-endian': wide('\uFEFFsesame\n').swap16(),
      notepad: '\uFEFFsesame\r\n',
      'old-mac': 'sesame\r',
      cmd: 'sesame \r\n',
      'web-page': '\u200b\u00a0sesame\u200b \t\n',
      'chat-program': '\u201csesame\u201d\n',
      'german-letter': '\u201esesame\u201c',
      'french-letter': '\u00ab\u00a0sesame\u00a0\u00bb',
      'c-program': 'sesame\0',
    };
    for (const [name, text] of Object.entries(saved)) {
      write(name, text);
      assert.deepEqual(secrets.read(name), { ok: true, value: ['sesame'] }, name);
    }
    write('without-mark', wide('sesame\r\n'));
    assert.match(errorOf(secrets, 'without-mark'), /not UTF-8/);
    write('rotated', wide('\uFEFFnew\r\nold\r\n'));
    assert.deepEqual(secrets.read('rotated'), { ok: true, value: ['new', 'old'] });
    assert.deepEqual(warnings, []);
  });

  test('a secret with an invalid character is rejected with the cause, without revealing its value', (t) => {
    const { secrets, write } = createSecretsFixture(t);
    for (const [name, text, cause] of [
      ['space', 'ses\u200bame', /invisible character inside \(U\+200B\): remove it/],
      ['soft-hyphen', 'ses\u00adame', /invisible character inside \(U\+00AD\)/],
      ['blank', 'ses\u00a0ame', /invisible character inside \(U\+00A0\)/],
      ['control', 'ses\u0007ame', /invisible character inside \(U\+0007\)/],
      ['mark', 'ses\u201dame', /typographic quotation mark inside \(U\+201D\)/],
      ['half-marked', '\u201csesame', /typographic quotation mark inside \(U\+201C\)/],
      ['dash', 'ses\u2013ame', /typographic dash inside \(U\+2013\)/],
      ['umlaut', 'ses\u00e4me', /a non-ASCII character/],
      ['old-page', Buffer.from('ses\u00e4me', 'latin1'), /are not UTF-8: save it as UTF-8/],
    ] as const) {
      write(name, text);
      assert.match(errorOf(secrets, name), cause);
      assert.doesNotMatch(errorOf(secrets, name), /ses|ame/);
    }
    // Headers use only the first line, so later lines may contain any character.
    write('noted', Buffer.from('sesame\nf\u00fcr Z\u00fcrich', 'latin1'));
    assert.equal(secrets.read('noted').ok, true);
  });

  test('a secret in ASCII quotation marks keeps them, and causes a warning', (t) => {
    const { secrets, write, warnings } = createSecretsFixture(t, { XCRON_SECRET_VARIABLE: '"sesame"' });
    const written = { double: '"sesame"\n', single: "'sesame'", grave: '`sesame`\r\n' };
    for (const [name, text] of Object.entries(written)) {
      write(name, text);
      assert.deepEqual(secrets.read(name), { ok: true, value: [text.trim()] });
      assert.match(
        warnings.at(-1) ?? '',
        new RegExp(`quotation marks around the secret "${name}" count as part of it`),
      );
    }
    secrets.read('variable');
    assert.match(warnings.at(-1) ?? '', /"variable"/);
    for (const [name, text] of [
      ['etag', 'W/"1"'],
      ['pair', '"a" or b'],
      ['end', 'inch"'],
    ] as const) {
      write(name, text);
      assert.deepEqual(secrets.read(name), { ok: true, value: [text] });
    }
    assert.equal(warnings.length, 4);
  });
});

describe('signing callbacks', () => {
  test('a signed callback verifies with the Standard Webhooks library and with xcron’s, for each key of the secret', async (t) => {
    const { secrets, write, expireCache } = createSecretsFixture(t);
    const target = await startHttpTarget(t);
    const sender = createTestSender(t, { secrets });
    const body = '{"price": 1.0, "who": "Zoë"}';
    write('billing', KEY);
    await sendAndWait(sender, createCallbackRequest(target.url, { signature: 'billing', body }));
    write('billing', `${NEXT_KEY}\n${KEY}`);
    expireCache();
    await sendAndWait(sender, createCallbackRequest(target.url, { signature: 'billing', body, attempt: 2 }));
    await sendAndWait(sender, createCallbackRequest(target.url, { signature: 'billing', method: 'GET', body: null }));
    const [first, second, bare] = target.received;
    assert.ok(first !== undefined && second !== undefined && bare !== undefined);
    const verify = (request: typeof first, secret: string): unknown =>
      new Webhook(secret).verify(request.body.toString(), request.headers as Record<string, string>);
    assert.deepEqual(verify(first, KEY), JSON.parse(body));
    assert.throws(() => verify(first, NEXT_KEY), /signature/i);
    for (const secret of [KEY, NEXT_KEY]) {
      assert.deepEqual(verify(second, secret), JSON.parse(body));
      assert.deepEqual(verifyCallback({ ...second, secret }).json, JSON.parse(body));
      assert.equal(verifyCallback({ ...bare, secret }).text, '');
    }
  });

  test('callback signing distinguishes one key that is wrapped over several lines from several keys on separate lines', async (t) => {
    const { secrets, write, warnings } = createSecretsFixture(t);
    const target = await startHttpTarget(t);
    const sender = createTestSender(t, { secrets });
    const key = (bytes: number, seed: number): string =>
      Buffer.from(Array.from({ length: bytes }, (_, at) => (at * 31 + seed * 97) % 251)).toString('base64');
    const wrapped = (text: string, width = 64): string => text.replace(new RegExp(`.{${width}}(?=.)`, 'g'), '$&\n');
    const hex = (seed: number): string => Buffer.from(key(24, seed)).toString('hex').slice(0, 64);
    const cases: readonly (readonly [text: string, keys: readonly string[], signatures: number])[] = [
      // The output of `openssl rand -base64` for 96, 64, 80 and 128 bytes, then of the Linux `base64` command.
      [wrapped(key(96, 1)), [key(96, 1)], 3],
      [wrapped(key(64, 1)), [key(64, 1)], 1],
      [wrapped(key(80, 1)), [key(80, 1)], 3],
      [wrapped(key(128, 1)).replaceAll('\n', '\r\n'), [key(128, 1)], 6],
      [wrapped(key(96, 1), 76), [key(96, 1)], 3],
      [`whsec_${wrapped(key(96, 1))}`, [key(96, 1)], 3],
      // Rotations, the new key first.
      [`${key(48, 2)}\n${key(48, 1)}`, [key(48, 2), key(48, 1)], 3],
      [`${wrapped(key(96, 2))}\n${wrapped(key(96, 1))}`, [key(96, 2), key(96, 1)], 10],
      [`${wrapped(key(96, 2))}\n${key(32, 1)}`, [key(96, 2), key(32, 1)], 6],
      [`${key(32, 2)}\n${wrapped(key(96, 1))}`, [key(32, 2), key(96, 1)], 4],
      [`${hex(2)}\n${hex(1)}`, [hex(2), hex(1)], 2],
      [`whsec_${key(48, 2)}\nwhsec_${key(48, 1)}`, [key(48, 2), key(48, 1)], 2],
    ];
    for (const [at, [text, keys, signatures]] of cases.entries()) {
      write(`key-${at}`, `${text}\n`);
      await sendAndWait(sender, createCallbackRequest(target.url, { signature: `key-${at}` }));
      const request = target.received.at(-1) ?? assert.fail();
      for (const secret of keys) assert.deepEqual(verifyCallback({ ...request, secret }).json, {}, text);
      assert.equal(String(request.headers['webhook-signature']).split(' ').length, signatures, text);
    }
    assert.match(warnings[0] ?? '', /lines of the secret "key-0" may be one wrapped value; .* write it on one line/);
    assert.equal(warnings.length, 10);
  });

  test('an invalid signing key fails the attempt with secret_missing, and nothing is sent', async (t) => {
    const { secrets, write } = createSecretsFixture(t);
    const target = await startHttpTarget(t);
    const sender = createTestSender(t, { secrets });
    write('password', 'password');
    write('half', `${KEY}\nhunter2`);
    write('long-half', `${Buffer.alloc(48, 7).toString('base64')}\nhunter2`);
    write('quoted', `"${KEY}"`);
    write('strange', `${KEY}\n${KEY.replace('B', 'B\u200b')}`);
    const causes: Readonly<Record<string, RegExp>> = {
      quoted: /remove the quotation marks/,
      strange: /invisible character inside \(U\+200B\)/,
    };
    for (const signature of ['password', 'half', 'long-half', 'quoted', 'strange', 'absent']) {
      const outcome = await sendAndWait(sender, createCallbackRequest(target.url, { signature }));
      assert.ok(outcome.kind === 'error');
      assert.deepEqual([outcome.error, outcome.sent], ['secret_missing', false]);
      assert.match(outcome.detail, new RegExp(`secret "${signature}"`));
      assert.match(outcome.detail, causes[signature] ?? /secret ".*" does not exist|each line must be base64/);
      assert.doesNotMatch(outcome.detail, /hunter2|BwcH/);
    }
    assert.equal(target.received.length, 0);
    // Each failed attempt must free its slot.
    assert.deepEqual(sender.counts, { sending: 0, waiting: 0, targets: 0, connections: 0, idleConnections: 0 });
  });
});

describe('secrets in headers', () => {
  test('a secret reference in a header is replaced with the first line of the secret when sent', async (t) => {
    const { secrets, write } = createSecretsFixture(t);
    const target = await startHttpTarget(t);
    write('token', 'one$&\ntwo');
    write('user', 'xcron');
    const headers = {
      authorization: `Bearer ${reference('token')}`,
      'x-both': `${reference('user')}:${reference('token')}`,
    };
    await sendAndWait(createTestSender(t, { secrets }), createCallbackRequest(target.url, { headers }));
    assert.equal(target.received[0]?.headers.authorization, 'Bearer one$&');
    assert.equal(target.received[0]?.headers['x-both'], 'xcron:one$&');
  });

  test('a header secret is redacted from the response in any encoding, even when truncated', async (t) => {
    const { secrets, write } = createSecretsFixture(t);
    const secret = 'top "secret" value';
    write('token', secret);
    const responses = [
      secret,
      JSON.stringify({ was: secret }),
      encodeURIComponent(secret),
      `${'x'.repeat(1_010)}${secret}`,
    ];
    const target = await startHttpTarget(t, (request, response) => {
      response.statusCode = 401;
      response.end(responses[Number(request.headers['xcron-attempt']) - 1]);
    });
    const sender = createTestSender(t, { secrets });
    for (const [at] of responses.entries()) {
      const request = createCallbackRequest(target.url, {
        headers: { authorization: reference('token') },
        attempt: at + 1,
      });
      const outcome = await sendAndWait(sender, request);
      assert.ok(outcome.kind === 'response' && outcome.excerpt !== null);
      assert.doesNotMatch(outcome.excerpt, /top/);
      assert.match(outcome.excerpt, /secret:token/);
    }
  });

  test('a header secret is redacted before the excerpt of a successful response is truncated', async (t) => {
    const { secrets, write } = createSecretsFixture(t);
    write('token', 'top-secret-token');
    const target = await startHttpTarget(t, (_, response) => response.end(`${'x'.repeat(190)}top-secret-token`));
    const request = createCallbackRequest(target.url, { headers: { authorization: reference('token') } });
    const outcome = await sendAndWait(createTestSender(t, { secrets }), request);
    assert.ok(outcome.kind === 'response');
    assert.equal(outcome.excerpt, `${'x'.repeat(190)}${reference('token').slice(0, 10)}`);
  });

  test('decoded Basic credentials are redacted from the response, as a pair or as the password alone', async (t) => {
    const { secrets, write } = createSecretsFixture(t);
    const target = await startHttpTarget(t, (_, response) => {
      response.statusCode = 401;
      response.end(`no user xcron:open/sesame, and no <b>open&#x2F;sesame</b>; billing is known`);
    });
    write('pair', Buffer.from('xcron:open/sesame').toString('base64'));
    const headers = { authorization: `Basic ${reference('pair')}` };
    const outcome = await sendAndWait(createTestSender(t, { secrets }), createCallbackRequest(target.url, { headers }));
    assert.ok(outcome.kind === 'response');
    const name = reference('pair');
    assert.equal(outcome.excerpt, `no user ${name}, and no <b>${name}</b>; billing is known`);
  });

  test('a secret that is invalid in a header fails the attempt without revealing its value', async (t) => {
    const { secrets, write } = createSecretsFixture(t);
    const target = await startHttpTarget(t);
    write('umlaut', 'schlüssel');
    write('long', 'x'.repeat(5_000));
    for (const name of ['umlaut', 'long']) {
      const outcome = await sendAndWait(
        createTestSender(t, { secrets }),
        createCallbackRequest(target.url, { headers: { a: reference(name) } }),
      );
      assert.ok(outcome.kind === 'error');
      assert.equal(outcome.error, 'secret_missing');
      assert.match(outcome.detail, new RegExp(name));
      assert.doesNotMatch(outcome.detail, /schl|xxx/);
    }
  });
});

function errorOf(secrets: SecretStore, name: string): string {
  const found = secrets.read(name);
  assert.ok(!found.ok);
  return found.error;
}
