import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { type TestContext, test } from 'node:test';
import type { OAuthClient } from '../../../../../src/node/delivery/http/credentials/callback-credentials.ts';
import { createCredentialSender } from '../../../../../src/node/delivery/http/credentials/credential-sender.ts';
import { redactTokens } from '../../../../../src/node/delivery/http/mail/xoauth2.ts';
import { startMockRelay } from '../../../../harness/mock-relay.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { createSelfSigned } from '../self-signed.ts';
import { createCallbackRequest, createLoopbackGuard, sendAndWait } from '../sender-fixture.ts';
import { startHttpTarget, writeCertificateFile } from '../test-servers.ts';

const certificate = createSelfSigned('localhost');
/** About 2 KB, like those of Microsoft. */
const createToken = (nth: number): string =>
  Array.from({ length: 24 }, (_, at) => hash('sha512', `${nth}/${at}`, 'base64url')).join('');
const encodeLogin = (nth: number): string => btoa(`user=xcron@example.com\x01auth=Bearer ${createToken(nth)}\x01\x01`);

async function setUp(t: TestContext, mechanisms = 'LOGIN XOAUTH2') {
  const state = { issued: 0, valid: 1, isDown: false, loginMs: 0, refusal: '535' };
  const clock = createSteppedClock(0);
  const provider = await startHttpTarget(t, (_, response) => {
    if (state.isDown) response.writeHead(503).end();
    else response.end(JSON.stringify({ access_token: createToken(++state.issued), expires_in: 1_000 }));
  });
  const relay = await startMockRelay(t, {
    certificate,
    reply(line) {
      if (line.startsWith('EHLO')) return `250-mock\r\n250 AUTH ${mechanisms}`;
      if (line === 'AUTH XOAUTH2') return '334 ';
      if (line === '') return '535 after the challenge';
      if (line === '.') return `250 queued ${createToken(1)}`;
      if (!line.startsWith(btoa('use'))) return undefined;
      clock.pass(state.loginMs);
      return line === encodeLogin(state.valid) ? '235-welcome\r\n235 accepted' : `${state.refusal} refused: ${line}`;
    },
  });
  const client: OAuthClient = {
    name: 'mail',
    origins: [],
    namespaces: null,
    tokenUrl: provider.url,
    clientId: 'xcron',
    clientSecret: 'client-secret',
    clientAuth: 'post',
    params: {},
  };
  const sender = createCredentialSender({
    clock,
    guard: createLoopbackGuard(),
    userAgent: 'test',
    environment: { SSL_CERT_FILE: writeCertificateFile(t, certificate.cert) },
    credentials: { current: { oauth2: new Map([['mail', client]]), certificates: new Map() } },
    mail: {
      relay: { hostname: 'localhost', port: relay.port, tls: 'starttls' },
      readLogin: () => null,
      oauthName: 'mail',
      from: 'xcron@example.com',
      allow: ['example.com'],
      ownUrls: [],
    },
  });
  t.after(() => {
    const closed = sender.close(0);
    clock.pass(0);
    return closed;
  });
  const fields = { body: '{"subject":"a","text":"b"}', timeoutMs: 2_000_000 };
  const send = async () =>
    JSON.stringify(await sendAndWait(sender, createCallbackRequest('mailto:a@example.com', fields)));
  return { state, clock, relay, send };
}

const SENT = /"250 queued \(not shown\)"/;

test('logs in with a cached token, and starts over if it expires before the login', async (t) => {
  const { state, relay, send } = await setUp(t);
  assert.match(await send(), SENT);
  state.loginMs = 500_000;
  assert.match(await send(), SENT);
  state.valid = 2;
  assert.match(await send(), SENT);
  assert.equal(relay.messages.length, 3);
});

test('replaces a rejected token at most once a minute', async (t) => {
  const { state, clock, send } = await setUp(t);
  state.valid = 3;
  for (const stepMs of [0, 60_000, 1, 0, 60_000, 1]) {
    clock.pass(stepMs);
    assert.match(await send(), /mail_deferred.*see --smtp-oauth\): 535 refused: \(not shown\)"/);
  }
  assert.match(await send(), SENT);
});

test('waits for the token endpoint instead of repeating a rejected token', async (t) => {
  const { state, clock, send } = await setUp(t);
  await send();
  Object.assign(state, { valid: 2, isDown: true, refusal: '334' });
  clock.pass(61_000);
  assert.match(await send(), /535 after the challenge/);
  assert.match(await send(), /"cause":"token_outage"/);
  state.isDown = false;
  clock.pass(5_000);
  assert.match(await send(), SENT);
});

test('sends no token to a relay that lacks XOAUTH2', async (t) => {
  const { relay, send } = await setUp(t, 'PLAIN');
  assert.match(await send(), /mail_deferred.*does not offer XOAUTH2/);
  assert.doesNotMatch(relay.commands.join(), /AUTH/);
});

test('hides a token that is encoded, wrapped or truncated', () => {
  const token = createToken(1);
  for (const form of [token, btoa(token), btoa(`a${token}`), btoa(`ab${token}`)])
    for (const part of [form, form.slice(0, 30), form.slice(101, 150)])
      for (const line of [/.{1,7}/g, /.{1,76}/g, /.+/g]) {
        const reply = `535-refused:\n${part.replace(line, '535-5.7.3 $&\n')}535 [host]`;
        assert.equal(redactTokens(reply, [token]), '535-refused: (not shown) [host]');
      }
});
