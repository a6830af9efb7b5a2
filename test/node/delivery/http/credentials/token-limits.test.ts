import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { CallbackOutcome } from '../../../../../src/node/delivery/http/callback.ts';
import type { OAuthClient } from '../../../../../src/node/delivery/http/credentials/callback-credentials.ts';
import { wrapSender } from '../../../../../src/node/delivery/http/credentials/credential-sender.ts';
import { TokenCache } from '../../../../../src/node/delivery/http/credentials/token-cache.ts';
import type { Sender } from '../../../../../src/node/delivery/http/sender.ts';
import { formatSecretReference } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import { createManualClock } from '../../../../api/http/manual-clock.ts';
import { createCallbackRequest } from '../sender-fixture.ts';

const ORIGIN = 'https://app.test';
const CLIENT: OAuthClient = {
  name: 'app',
  origins: [ORIGIN],
  namespaces: null,
  tokenUrl: 'https://login.test/token',
  clientId: 'xcron',
  clientSecret: 'client-secret',
  clientAuth: 'basic',
  params: {},
};
const LIFETIME_MS = 60_000;
const SUCCESS: CallbackOutcome = {
  kind: 'response',
  status: 200,
  retryAfterMs: null,
  excerpt: null,
  startedAtMs: 0,
  endedAtMs: 0,
};

/** Makes one attempt through fake senders. Its first `expiries` tokens expire while it is connecting. */
async function sendWithExpiringTokens(expiries: number, { isWithheld = false } = {}) {
  let nowMs = 0;
  let issued = 0;
  const sentTokens: (string | undefined)[] = [];
  const provider = {
    send({ onData }, _, settled) {
      issued += 1;
      onData?.(Buffer.from(JSON.stringify({ access_token: `token-${issued}`, expires_in: LIFETIME_MS / 1_000 })));
      settled(SUCCESS);
    },
  } as Sender;
  const target = {
    withhold(_key) {},
    send({ key, readToken }, maySend, settled) {
      if (isWithheld) sender.withhold(key);
      const token = readToken?.().values[0];
      if (issued <= expiries) nowMs += LIFETIME_MS;
      if (!maySend()) return settled({ kind: 'withheld', reason: 'may_not_send' });
      sentTokens.push(token);
      settled(SUCCESS);
    },
  } as Sender;
  const clock = { ...createManualClock(), monotonicMs: () => nowMs };
  const current = { oauth2: new Map([['app', CLIENT]]), certificates: new Map() };
  const sender = wrapSender(target, provider, { current }, { clock });
  const headers = { authorization: `Bearer ${formatSecretReference('app')}` };
  const request = createCallbackRequest(`${ORIGIN}/`, { headers });
  const outcome = await new Promise<CallbackOutcome>((settled) => sender.send(request, () => true, settled));
  return { outcome, sentTokens };
}

test('an attempt whose token expires twice is sent once, with the third token', async () => {
  assert.deepEqual(await sendWithExpiringTokens(2), { outcome: SUCCESS, sentTokens: ['token-3'] });
});

test('an attempt whose token expires three times fails without being sent', async () => {
  const { outcome, sentTokens } = await sendWithExpiringTokens(3);
  assert.deepEqual(sentTokens, []);
  assert.partialDeepStrictEqual(outcome, {
    error: 'token_unavailable',
    detail: 'OAuth client "app": its tokens expire before the request can be sent',
    sent: false,
  });
});

test('a client tracks 1,000 routes, and then evicts the least recently used one', () => {
  const tokens = new TokenCache(createManualClock(), () => assert.fail('no token is needed'));
  const accessOf = (route: number) => tokens.accessOf(CLIENT, `${ORIGIN}/route-${route}`);
  const [first, second] = Array.from({ length: 1_000 }, (_, route) => accessOf(route));
  assert.equal(accessOf(0), first);
  accessOf(1_000);
  assert.equal(accessOf(0), first);
  assert.notEqual(accessOf(1), second);
});

test('an attempt that is withheld while its token expires is not restarted', async () => {
  assert.deepEqual(await sendWithExpiringTokens(1, { isWithheld: true }), {
    outcome: { kind: 'withheld', reason: 'may_not_send' },
    sentTokens: [],
  });
});
