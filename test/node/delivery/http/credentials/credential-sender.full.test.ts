import assert from 'node:assert/strict';
import type { ServerResponse } from 'node:http';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import * as fc from 'fast-check';
import type { CallbackOutcome } from '../../../../../src/node/delivery/http/callback.ts';
import type {
  ClientCertificate,
  OAuthClient,
} from '../../../../../src/node/delivery/http/credentials/callback-credentials.ts';
import { createCredentialSender } from '../../../../../src/node/delivery/http/credentials/credential-sender.ts';
import type { OutgoingRequest } from '../../../../../src/node/delivery/http/sender.ts';
import { formatSecretReference } from '../../../../../src/tasks/callbacks/redact-secrets.ts';
import { randomizedTest } from '../../../../support/randomized.ts';
import { createSteppedClock } from '../../../../support/stepped-clock.ts';
import { createCallbackRequest, createLoopbackGuard, sendAndWait, until } from '../sender-fixture.ts';
import { startHttpTarget } from '../test-servers.ts';

const REFERENCE = formatSecretReference('billing');
const HEADERS = { authorization: `Bearer ${REFERENCE}` };
const CLIENT_SECRET = 'p+ss w:rd%/';

type Reply = (response: ServerResponse, nth: number) => void;
const issue =
  (fields: object = {}): Reply =>
  (response, nth) =>
    response.end(
      JSON.stringify({ access_token: `issued-${nth}-value`, token_type: 'bEaReR', expires_in: 100, ...fields }),
    );
const respond =
  (status: number, body = '', headers = {}): Reply =>
  (response) =>
    response.writeHead(status, headers).end(body);
const hang: Reply = () => {};

const summarize = (outcome: CallbackOutcome) =>
  'status' in outcome ? outcome.status : 'error' in outcome ? outcome.error : outcome.kind;

async function setUp(t: TestContext, overrides: Partial<OAuthClient> = {}, inFlightMax = 16) {
  const replies = { login: issue(), target: respond(200) };
  const counts = { login: 0, target: 0 };
  const serve = (name: keyof typeof replies) =>
    startHttpTarget(t, (_, response) => replies[name](response, ++counts[name]));
  const login = await serve('login');
  const target = await serve('target');
  const client: OAuthClient = {
    name: 'billing',
    origins: [new URL(target.url).origin],
    namespaces: ['finance'],
    tokenUrl: login.url,
    clientId: 'x:cron',
    clientSecret: CLIENT_SECRET,
    clientAuth: 'basic',
    params: { scope: 'a b' },
    ...overrides,
  };
  const current = { oauth2: new Map([['billing', client]]), certificates: new Map<string, ClientCertificate>() };
  const clock = createSteppedClock(0);
  const lookups: (() => void)[] = [];
  const sender = createCredentialSender({
    lookup: (_name, _options, done) => void lookups.push(() => done(null, [{ address: '127.0.0.1', family: 4 }])),
    clock,
    guard: createLoopbackGuard(),
    userAgent: 'xcron/test',
    credentials: { current },
    limits: { inFlightMax },
  });
  const close = (): Promise<void> => {
    const closed = sender.close(0);
    clock.pass(0);
    return closed;
  };
  t.after(close);
  const send = (changes: Partial<OutgoingRequest> = {}) =>
    sendAndWait(sender, createCallbackRequest(target.url, { namespace: 'finance', headers: HEADERS, ...changes }));
  const run = (changes: Partial<OutgoingRequest> = {}) => send(changes).then(summarize);
  const lastToken = () => target.received.at(-1)?.headers.authorization;
  return { replies, counts, login, target, client, current, clock, sender, close, send, run, lastToken, lookups };
}

test('without credentials, the sender is not wrapped', async () => {
  const sender = createCredentialSender({ clock: createSteppedClock(0), guard: createLoopbackGuard(), userAgent: 'x' });
  assert.ok('counts' in sender && sender.tokens === undefined);
  await sender.close(0);
});

test('a prefetch and a herd share one token request, with form-encoded Basic credentials', async (t) => {
  const { run, login, sender, target } = await setUp(t);
  sender.tokens?.prefetch({ url: target.url, headers: HEADERS }, 'finance');
  await until('the prefetch arrives', () => login.received.length === 1);
  assert.deepEqual(new Set(await Promise.all(Array.from({ length: 100 }, () => run()))), new Set([200]));
  assert.deepEqual(
    login.received.map(({ headers, body }) => [headers.authorization, String(body)]),
    [[`Basic ${btoa('x%3Acron:p%2Bss+w%3Ard%25%2F')}`, 'scope=a+b&grant_type=client_credentials']],
  );
});

test('client_auth "post" sends the credentials only in the body', async (t) => {
  const { run, login } = await setUp(t, { clientAuth: 'post' });
  await run();
  assert.equal(login.received[0]?.headers.authorization, undefined);
  assert.equal(new URLSearchParams(String(login.received[0]?.body)).get('client_secret'), CLIENT_SECRET);
});

test('a token is renewed in the background after 75% of its lifetime', async (t) => {
  const { run, clock, counts, replies } = await setUp(t);
  await run();
  replies.login = hang;
  clock.pass(74_999);
  assert.deepEqual([await run(), counts.login], [200, 1]);
  clock.pass(1);
  assert.equal(await run(), 200);
  await until('the renewal arrives', () => counts.login === 2);
});

for (const [expiresIn, usableMs] of [
  ['20', 18_000],
  [undefined, 270_000],
  [5, 4_000],
  [1e308, 77_760_000],
] as const)
  test(`a token with expires_in ${expiresIn} is used for ${usableMs} ms`, async (t) => {
    const { run, clock, replies } = await setUp(t);
    replies.login = issue({ expires_in: expiresIn });
    await run();
    replies.login = respond(500);
    clock.pass(usableMs - 1);
    assert.equal(await run(), 200);
    clock.pass(1);
    assert.equal(await run(), 'token_unavailable');
  });

for (const expiresIn of [0, -5])
  test(`a token with expires_in ${expiresIn} is requested once more, and then used for a second`, async (t) => {
    const { run, clock, replies, counts } = await setUp(t);
    const timers = t.mock.method(clock, 'setTimer');
    replies.login = issue({ expires_in: expiresIn, token_type: 'BearerToken' });
    const outcome = run();
    await until('the wait starts', () => counts.login === 1 && timers.mock.calls.at(-1)?.arguments[0] === 1_000);
    clock.pass(1_000);
    assert.deepEqual([await outcome, counts.login], [200, 2]);
    replies.login = respond(500);
    clock.pass(999);
    assert.equal(await run(), 200);
    clock.pass(1);
    assert.equal(await run(), 'token_unavailable');
  });

test('a repeated token is as old as its first receipt, until it is rejected', async (t) => {
  const { run, clock, replies, counts } = await setUp(t);
  replies.login = issue({ access_token: 'repeated' });
  await run();
  clock.pass(95_000);
  replies.target = respond(401);
  assert.deepEqual(
    [await run(), await run({ atMostOnce: true }), await run(), counts.login],
    ['token_rejected', 401, 401, 3],
  );
});

for (const [status, others] of [
  [401, 401],
  [403, 403],
  [403, 200],
] as const)
  test(`renewals back off on a route that responds with ${status}, and with ${others} to other tasks`, async (t) => {
    const { run, clock, replies, counts } = await setUp(t);
    replies.login = issue({ expires_in: 86_400 });
    const requestedAtMinutes: number[] = [];
    for (let minute = 0; minute < 60; minute += 1) {
      for (const expected of [status, others]) {
        replies.target = respond(expected);
        assert.equal(await run(), expected);
      }
      while (requestedAtMinutes.length < counts.login) requestedAtMinutes.push(minute);
      clock.pass(60_000);
    }
    assert.deepEqual(requestedAtMinutes, [0, 1, 3, 7, 15, 30, 45]);
    replies.target = respond(200);
    await run();
    clock.pass(3_600_000);
    assert.deepEqual([await run(), counts.login], [200, 8]);
  });

test('routes share a renewal after a 403, and keep the token if it fails', async (t) => {
  const { run, clock, replies, counts, target } = await setUp(t);
  replies.login = issue({ expires_in: 86_400 });
  replies.target = respond(403);
  for (const path of 'abcdefabcdef') {
    await run({ url: new URL(path, target.url).href });
    clock.pass(10_000);
  }
  assert.equal(counts.login, 2);
  replies.login = respond(503);
  clock.pass(900_000);
  assert.deepEqual([await run({ url: new URL('a', target.url).href }), counts.login], [403, 3]);
});

test('a failed token request names its cause, and is remembered for five seconds', async (t) => {
  const { send, run, clock, replies, counts, target } = await setUp(t);
  const cases: readonly (readonly [Reply, RegExp])[] = [
    [
      respond(401, JSON.stringify({ error: `invalid_client ${encodeURIComponent(CLIENT_SECRET)}` })),
      /401: invalid_client \$\{secret:billing\}$/,
    ],
    [
      respond(500, JSON.stringify({ error: 'invalid_client', error_description: `${CLIENT_SECRET} expired\r\nTrace` })),
      /^OAuth .*500: invalid_client: \$\{secret:billing\} expired$/,
    ],
    [
      respond(429, `Slow\ndown, ${CLIENT_SECRET}`),
      /^The token endpoint is unavailable\. .*429: Slow down, \$\{secret:billing\}$/,
    ],
    [respond(307, '', { location: target.url }), /status 307$/],
    [respond(200, 'access_token=issued'), /not a JSON object$/],
    [issue({ access_token: 7 }), /access_token is missing$/],
    [issue({ access_token: 'a\r\nb: c' }), /visible ASCII$/],
    [issue({ access_token: 'a'.repeat(8_193) }), /8192 characters$/],
    [issue({ id_token: 'a'.repeat(70_000) }), /65536 bytes$/],
    [issue({ token_type: 'DPoP' }), /not Bearer$/],
    [issue({ expires_in: '1h' }), /not a number of seconds$/],
    [(response) => response.destroy(), /connection_closed/],
  ];
  for (const [reply, cause] of cases) {
    replies.login = reply;
    const outcome = await send({ atMostOnce: true });
    assert.ok(outcome.kind === 'error' && !outcome.sent);
    assert.match(outcome.detail, cause);
    // Stored attempts are recognized by this wording.
    assert.equal(outcome.cause === 'token_outage', outcome.detail.startsWith('The token endpoint is unavailable. '));
    clock.pass(4_999);
    assert.equal(await run(), 'token_unavailable');
    clock.pass(1);
  }
  assert.deepEqual(counts, { login: cases.length, target: 0 });
});

test('the error of a token endpoint is cut, and quotes neither the Basic header nor a token (I11)', async (t) => {
  const { send, clock, replies, login } = await setUp(t);
  await send();
  for (const [body, quoted] of [
    [{ error: login.received[0]?.headers.authorization }, `Basic ${REFERENCE}`],
    [{ error: 'issued-1-value is active' }, `${REFERENCE} is active`],
    [{ access_token: 'never-used' }, `{"access_token":"${REFERENCE}"}`],
    [{ error: 'x'.repeat(301) }, 'x'.repeat(300)],
  ] as const) {
    clock.pass(100_000);
    replies.login = respond(400, JSON.stringify(body));
    const outcome = await send();
    assert.ok(outcome.kind === 'error');
    assert.equal(outcome.detail.split('status 400: ')[1], quoted);
  }
});

test('attempts that wait for a hanging token endpoint hold no slot, and fail after 20 seconds', async (t) => {
  const { run, clock, replies, counts } = await setUp(t, {}, 1);
  replies.login = hang;
  const waiting = run();
  await until('the token request arrives', () => counts.login === 1);
  assert.equal(await run({ url: (await startHttpTarget(t)).url, headers: {} }), 200);
  clock.pass(20_000);
  assert.equal(await waiting, 'token_unavailable');
});

for (const change of ['expires', 'is withdrawn'])
  test(`a token that ${change} while its attempt is queued is not sent`, async (t) => {
    const { run, clock, replies, lastToken, current, client } = await setUp(t, {}, 1);
    replies.login = issue({ expires_in: 10 });
    const held = Promise.withResolvers<ServerResponse>();
    replies.target = held.resolve;
    const outcomes = Promise.all([run(), run()]);
    const response = await held.promise;
    replies.target = respond(200);
    if (change === 'expires') clock.pass(9_000);
    else current.oauth2.set('billing', { ...client, namespaces: ['other'] });
    response.end();
    assert.deepEqual(await outcomes, [200, change === 'expires' ? 200 : 'secret_missing']);
    if (change === 'expires') assert.equal(lastToken(), 'Bearer issued-2-value');
  });

/** Starts an attempt behind another in the only slot. `release` ends that one, and returns the queued one's outcome. */
async function setUpQueued(t: TestContext, changes: Partial<OutgoingRequest> = {}) {
  const context = await setUp(t, {}, 1);
  const { run, replies } = context;
  const held = Promise.withResolvers<ServerResponse>();
  replies.target = held.resolve;
  const first = run();
  const response = await held.promise;
  const queued = run(changes);
  replies.target = respond(200);
  const release = (status = 200) => {
    response.writeHead(status).end();
    return first.then(() => queued);
  };
  return { ...context, release };
}

test('a queued attempt is not sent once its origin has a certificate of another namespace', async (t) => {
  const { release, current, client, counts, target } = await setUpQueued(t, { headers: {} });
  const certificate = { context: createSecureContext(), digest: '', expiresAtMs: 0, warnAtMs: 0 };
  const scope = { name: 'bank', origins: client.origins, namespaces: ['bank'] };
  current.certificates.set(new URL(target.url).origin, { ...certificate, ...scope });
  assert.deepEqual([await release(), counts.target], ['secret_missing', 1]);
});

test('a queued attempt does not use the token of a client that has been replaced', async (t) => {
  const { release, current, client, lastToken } = await setUpQueued(t);
  current.oauth2.set('billing', { ...client, clientId: 'other' });
  assert.deepEqual([await release(), lastToken()], [200, 'Bearer issued-2-value']);
});

test('a queued at_most_once attempt does not use a token that has just been rejected', async (t) => {
  const { release, clock, lastToken } = await setUpQueued(t, { atMostOnce: true });
  clock.stall(10_001);
  assert.deepEqual([await release(401), lastToken()], [200, 'Bearer issued-2-value']);
});

test('an attempt is not sent if it is stopped while it waits for a token', async (t) => {
  for (const cause of ['cancel', 'withhold', 'lost lease'] as const) {
    const { sender, target, counts } = await setUp(t);
    const request = createCallbackRequest(target.url, { namespace: 'finance', headers: HEADERS });
    const outcome = Promise.withResolvers<CallbackOutcome>();
    sender.send(request, () => cause !== 'lost lease', outcome.resolve);
    if (cause !== 'lost lease') sender[cause](request.key);
    assert.deepEqual([(await outcome.promise).kind, counts.target], ['withheld', 0], cause);
  }
});

test('the last three tokens of a client are kept for redaction', async (t) => {
  const { run, clock, sender } = await setUp(t);
  for (let count = 0; count < 4; count += 1) {
    clock.pass(100_000);
    await run();
  }
  assert.deepEqual(sender.tokens?.listRecent('billing'), ['issued-4-value', 'issued-3-value', 'issued-2-value']);
});

test('a 401 on a route that has worked replaces a token that is over ten seconds old, and allows one retry', async (t) => {
  const { run, clock, replies, counts, lastToken } = await setUp(t);
  await run();
  replies.target = respond(401);
  assert.deepEqual([await run(), await run(), counts.login], [401, 401, 1]);
  for (const [changes, expected] of [
    [{}, 'token_rejected'],
    [{ atMostOnce: true }, 401],
    [{ retryState: { tokenRejectedAtMs: 0 } }, 401],
    [{ successIf: { orStatus: [401] } }, 401],
  ] as const) {
    const before = counts.login;
    clock.pass(10_001);
    assert.equal(await run(changes), expected);
    assert.equal(await run({ atMostOnce: true }), 401);
    assert.equal(lastToken(), `Bearer issued-${before + 1}-value`);
  }
});

for (const ageMs of [1_000, 20_000])
  test(`retries after a 401 on another node replace a token that is ${ageMs} ms older, once`, async (t) => {
    const { run, clock, lastToken } = await setUp(t);
    await run();
    clock.pass(ageMs);
    const retryState = { tokenRejectedAtMs: clock.nowMs() };
    for (let count = 0; count < 2; count += 1) {
      clock.pass(500);
      assert.deepEqual([await run({ retryState }), lastToken()], [200, 'Bearer issued-2-value']);
    }
  });

test('a task that gets a 401 leaves the token to other tasks while the token endpoint hangs', async (t) => {
  const { run, clock, replies, counts } = await setUp(t);
  await run();
  clock.pass(20_000);
  replies.login = hang;
  replies.target = respond(401);
  assert.equal(await run(), 'token_rejected');
  replies.target = respond(200);
  const waiting = Promise.all([run({ atMostOnce: true }), run({ retryState: { isLastAttempt: true } })]);
  assert.equal(await run(), 200);
  await until('the renewal arrives', () => counts.login === 2);
  assert.equal(counts.target, 3);
  clock.pass(20_000);
  assert.deepEqual(await waiting, ['token_unavailable', 200]);
});

test('a slow name lookup does not count toward the timeout of a token request', async (t) => {
  const { run, clock, current, client, login, lookups, replies } = await setUp(t);
  replies.login = (response, nth) => {
    clock.pass(19_000);
    issue()(response, nth);
  };
  current.oauth2.set('billing', { ...client, tokenUrl: `http://login.example:${login.port}` });
  const outcome = run();
  await until('the lookup starts', () => lookups.length === 1);
  clock.pass(5_100);
  await nextTurn();
  lookups[0]?.();
  assert.equal(await outcome, 200);
});

test('a credential serves only its origins and namespaces, and a token only a header', async (t) => {
  const { run, target, current, replies } = await setUp(t);
  const other = await startHttpTarget(t);
  for (const changes of [
    { url: other.url },
    { url: 'xcron://app/job' },
    { namespace: 'Finance' },
    { url: `${target.url}?t=${REFERENCE}` },
    { signature: 'billing' },
    { headers: { a: REFERENCE + REFERENCE } },
    { headers: { ...HEADERS, host: 'other.example' } },
  ])
    assert.equal(await run(changes), 'secret_missing', JSON.stringify(changes));
  assert.equal(target.received.length, 0);
  replies.target = respond(307, '', { location: other.url });
  assert.equal(await run(), 307);
  const origin = `https://127.0.0.1:${other.port}`;
  current.certificates.set(origin, {
    name: 'bank',
    origins: [origin],
    namespaces: ['bank'],
    context: createSecureContext(),
    digest: '',
    expiresAtMs: 0,
    warnAtMs: 0,
  });
  assert.equal(await run({ url: origin, headers: {} }), 'secret_missing');
  assert.equal(other.received.length, 0);
});

for (const chars of [40, 8_192])
  test(`an echo of the current or previous token of ${chars} characters is in no outcome (I11)`, async (t) => {
    const { send, replies, clock, lastToken } = await setUp(t);
    const tokens = ['old', 'new'].map((start) => start.padEnd(chars, 'QZ+/'));
    for (const token of tokens) {
      clock.pass(100_000);
      replies.login = issue({ access_token: token, id_token: 'a'.repeat(20_000) });
      await send();
      assert.equal(lastToken(), `Bearer ${token}`);
    }
    for (const token of tokens)
      for (const reply of [
        respond(200, `echo ${token}`),
        respond(500, `echo ${encodeURIComponent(token)}`),
        respond(200, `<p>echo ${token}</p>`, { 'content-type': 'text/html' }),
        respond(200, JSON.stringify({ echo: token }), { 'xcron-result': 'json' }),
        respond(302, 'moved', { location: `/echo/${token}` }),
      ]) {
        replies.target = reply;
        const outcomes = JSON.stringify([await send(), await send({ successIf: { json: { echo: 1 } } })]);
        assert.match(outcomes, /echo/);
        assert.doesNotMatch(outcomes, /QZ/);
      }
  });

randomizedTest(
  'every attempt has one outcome, and is sent at most once, whatever the token endpoint does (I6)',
  async (t) => {
    const logins = [issue(), issue(), issue({ expires_in: 0 }), respond(503), respond(200, '{'), hang];
    const targets: Reply[] = [respond(200), respond(401), (response) => response.destroy()];
    const action = fc.constantFrom(
      'send',
      'send',
      'send',
      'send',
      'run',
      'run',
      'pass',
      'login',
      'target',
      'cancel',
      'withhold',
    );
    const steps = fc.array(fc.tuple(action, fc.nat(11)), { minLength: 40, maxLength: 60 });
    const property = fc.property(steps, async (plan) => {
      const { sender, replies, clock, target, close } = await setUp(t, { namespaces: null }, 4);
      const attempts: { readonly request: OutgoingRequest; readonly outcomes: CallbackOutcome[] }[] = [];
      const send = (atMostOnce: boolean): void => {
        const request = createCallbackRequest(target.url, { headers: HEADERS, atMostOnce });
        const outcomes: CallbackOutcome[] = [];
        sender.send(
          request,
          () => true,
          (outcome) => outcomes.push(outcome),
        );
        assert.equal(outcomes.length, 0);
        attempts.push({ request, outcomes });
      };
      for (const [step, n] of plan) {
        if (step === 'send') send(n % 3 > 0);
        else if (step === 'run') for (let turn = 0; turn < n; turn += 1) await nextTurn();
        else if (step === 'pass') clock.pass(n * 1_000);
        else if (step === 'login') replies.login = logins[n % logins.length] ?? hang;
        else if (step === 'target') replies.target = targets[n % targets.length] ?? hang;
        else sender[step](attempts.at(-1 - (n % 3))?.request.key ?? '');
      }
      const closed = close();
      send(true);
      await closed;
      assert.equal(sender.inFlight, 0);
      for (const {
        request,
        outcomes: [outcome, ...others],
      } of attempts) {
        assert.ok(outcome !== undefined && others.length === 0);
        const mayBeSent = outcome.kind === 'response' || (outcome.kind === 'error' && outcome.sent);
        const copies = target.received.filter(({ headers }) => headers['webhook-id'] === request.executionId);
        assert.ok(copies.length <= Number(mayBeSent));
        if (request.atMostOnce) assert.notEqual(summarize(outcome), 'token_rejected');
      }
    });
    await fc.assert(property, { numRuns: 30 });
  },
);
