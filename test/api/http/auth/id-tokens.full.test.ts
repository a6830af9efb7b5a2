import assert from 'node:assert/strict';
import { Agent } from 'node:http';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { isFastPathRoute } from '../../../../src/api/http/connections/fast-path.ts';
import { ID_TOKEN_LIFETIME_MS_MAX, TOKEN_POLL_INTERVAL_MS } from '../../../../src/api/http/limits.ts';
import { withNode } from '../../../harness/running-node.ts';
import { type Claims, MOCK_KEYS_PATH } from '../../../support/mock-identity-provider.ts';
import { createTestServer, jsonBodyOf } from '../test-server.ts';
import { ADMIN, API_TOKEN, bearer, openRequest, startSignOnServer } from './sign-on-server.ts';

const TASK = { schedule: '2100-01-01T00:00:00Z', callback: { url: 'https://example.com/' } };

test('every route rejects each kind of wrong ID token, also on the fast path', async (t) => {
  const { server, url, provider, check } = await startSignOnServer(t);
  assert.equal(await check(provider.issue(ADMIN)), 'accepted');
  const routes = server.http.routes.filter(({ isPublic }) => isPublic !== true);
  assert.ok(routes.some(isFastPathRoute));
  for (const [defect, token] of Object.entries(provider.issueWrongTokens(ADMIN))) {
    for (const { method, path } of routes) {
      const body = method === 'GET' ? undefined : TASK;
      const response = await openRequest(method, url + path.replace(/\{\w+\}/g, '1'), bearer(token), body);
      const what = `${method} ${path} with a token that is ${defect}`;
      assert.equal(response.statusCode, 401, what);
      assert.match(await text(response), /the ID token is not accepted/, what);
    }
  }
});

test('a token with a symmetric algorithm or none causes no request to the provider', async (t) => {
  const { provider, check } = await startSignOnServer(t);
  const { unsigned = '', 'signed with the public key as a secret': symmetric = '' } = provider.issueWrongTokens(ADMIN);
  assert.deepEqual([await check(unsigned), await check(symmetric)], ['id_token_refused', 'id_token_refused']);
  assert.deepEqual(provider.requests, []);
});

test('the client that a token was issued to must be in oidc_audience', async (t) => {
  const { provider, check } = await startSignOnServer(t, () => ({ audiences: ['xcron', 'cli'] }));
  const checkClaims = (claims: Claims) => check(provider.issue({ ...ADMIN, ...claims }));
  for (const claims of [{ aud: 'cli' }, { aud: ['xcron', 'cli'] }, { aud: ['xcron', 'account'], azp: 'cli' }])
    assert.equal(await checkClaims(claims), 'accepted', JSON.stringify(claims));
  for (const claims of [{ aud: ['xcron', 'wiki'] }, { client_id: 'wiki' }, { azp: [] }, { aud: 'wiki', azp: 'xcron' }])
    assert.equal(await checkClaims(claims), 'id_token_refused', JSON.stringify(claims));
});

test("only Google's issuer is also accepted without its scheme", async (t) => {
  for (const [host, outcome] of [
    ['accounts.google.com', 'accepted'],
    ['login.example.com', 'id_token_refused'],
  ] as const) {
    const issuer = `https://${host}`;
    const { provider, check } = await startSignOnServer(t, (mock) => ({ issuer, keysUrl: mock + MOCK_KEYS_PATH }));
    const checkIssuer = (iss: string) => check(provider.issue({ ...ADMIN, iss }));
    assert.equal(await checkIssuer(issuer), 'accepted');
    for (const iss of [host, 'accounts.google.com']) assert.equal(await checkIssuer(iss), outcome, iss);
    for (const iss of [`http://${host}`, `${host}/`]) assert.equal(await checkIssuer(iss), 'id_token_refused', iss);
  }
});

test('a person is named by a verified and harmless name, or else by the subject', async (t) => {
  const { provider, whoAmI, check } = await startSignOnServer(t);
  const readName = async (claims: Claims) => (await whoAmI(provider.issue({ ...ADMIN, ...claims }))).name;
  for (const verified of [undefined, true, 'true'])
    assert.equal(await readName({ email_verified: verified }), 'user:ada@example.com');
  for (const verified of [false, 'false', null, 0])
    assert.equal(await readName({ email_verified: verified, preferred_username: 'eve' }), 'user:sub:1001');
  for (const email of ['the root token', 'sub:1002', 'a\nb', 'a\u202eb', '', 'a'.repeat(256), 7])
    assert.equal(await readName({ email }), 'user:sub:1001');
  assert.equal(await check(provider.issue({ ...ADMIN, email: undefined, sub: undefined })), 'id_token_refused');
});

test('an unverified address is no group', async (t) => {
  const grants = [{ group: 'ada@example.com', role: 'admin', namespace: null }] as const;
  const { provider, whoAmI } = await startSignOnServer(t, () => ({ groupsClaim: 'email', grants }));
  assert.equal((await whoAmI(provider.issue())).role, 'admin');
  assert.match(String((await whoAmI(provider.issue({ email_verified: false }))).detail), /has not verified/);
});

test('a person without a role is told why', async (t) => {
  const { provider, whoAmI } = await startSignOnServer(t);
  for (const [claims, detail] of [
    [{ groups: ['Platform', 'platform ', 'platform-2', ['platform']] }, /^no group of user:ada@example.com/],
    [{ groups: [] }, /has a role in oidc_grants$/],
    [{ groups: 'sales' }, /has a role in oidc_grants$/],
    [{ groups: 'platform,sales' }, /is one string, which counts as one group$/],
    [{ groups: 'platform sales' }, /is one string, which counts as one group$/],
    [{ groups: '["platform"]' }, /is one string, which counts as one group$/],
    [{ groups: ['sales', 'cn=platform,dc=example'] }, /a grant cannot name a group with a comma$/],
    [{ groups: { platform: {} } }, /^the claim "groups" of user:ada@example.com is not a list of strings$/],
    [{ groups: [{ name: 'platform' }] }, /is not a list of strings$/],
    [{ groups: [7] }, /is not a list of strings$/],
    [{}, /has no claim "groups"$/],
    [{ _claim_names: { groups: 'src1' } }, /use app roles$/],
  ] as const) {
    const problem = await whoAmI(provider.issue(claims));
    assert.equal(problem.code, 'forbidden');
    assert.match(String(problem.detail), detail);
  }
});

test('a claim is read by its name or by its path', async (t) => {
  const changes = { groupsClaim: 'realm_access.roles', nameClaim: 'https://example.com/name' };
  const { provider, whoAmI } = await startSignOnServer(t, () => changes);
  const token = provider.issue({ realm_access: { roles: ['oncall'] }, 'https://example.com/name': 'ada' });
  assert.partialDeepStrictEqual(await whoAmI(token), { name: 'user:ada', role: 'operator' });
});

test('oidc_header carries the ID token, but does not replace a wrong API token', async (t) => {
  const { server, provider } = await startSignOnServer(t, () => ({ header: 'x-assertion' }));
  const send = async (headers: Record<string, string>) => {
    const all = { 'x-assertion': provider.issue(ADMIN), ...headers };
    const { name, code } = jsonBodyOf(await server.inject('GET', '/v1/whoami', { headers: all }));
    return name ?? code;
  };
  assert.equal(await send({ 'xcron-token': '' }), 'user:ada@example.com');
  assert.equal(await send({ 'xcron-token': API_TOKEN }), 'token');
  assert.equal(await send({ 'xcron-token': 'wrong' }), 'sign_in_required');
});

test("the provider's clock may be a minute ahead, and an enormous expiry counts as a day", async (t) => {
  const { provider, clock, whoAmI } = await startSignOnServer(t);
  const caller = await whoAmI(provider.issue({ ...ADMIN, nbf: clock.nowMs() / 1_000 + 60, exp: 1e300 }));
  assert.equal(Date.parse(String(caller.expires_at)), clock.nowMs() + ID_TOKEN_LIFETIME_MS_MAX);
});

test('a kept-alive connection on the fast path loses access at the expiry', async (t) => {
  const { url, provider, clock } = await startSignOnServer(t);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.after(() => agent.destroy());
  const headers = bearer(provider.issue({ ...ADMIN, exp: clock.nowMs() / 1_000 + 30 }));
  const ports = new Set<number | undefined>();
  const create = async () => {
    const response = await openRequest('POST', `${url}/v1/tasks`, headers, TASK, agent);
    ports.add(response.socket.localPort);
    await text(response);
    return response.statusCode;
  };
  assert.equal(await create(), 201);
  clock.pass(29_999);
  assert.equal(await create(), 201);
  clock.pass(1);
  assert.deepEqual([await create(), ports.size], [401, 1]);
});

test('an open event stream ends at the expiry', (t) =>
  withNode(async (node) => {
    const { server, url, provider, clock } = await startSignOnServer(t, undefined, { node });
    const token = provider.issue({ ...ADMIN, exp: clock.nowMs() / 1_000 + 90 });
    const stream = await openRequest('GET', `${url}/v1/events`, bearer(token));
    assert.equal(stream.statusCode, 200);
    clock.pass(90_000);
    server.clock.advance(TOKEN_POLL_INTERVAL_MS);
    assert.match(await text(stream), /event: end\n.*token/);
  }));

test('single sign-on allows 64 KB of headers, and the 431 names the limit that applies', async (t) => {
  const { url, provider } = await startSignOnServer(t);
  const groups = [...Array.from({ length: 199 }, (_, at) => String(at).padStart(36, '0')), 'platform'];
  const token = provider.issue({ groups });
  const accepted = await openRequest('GET', `${url}/v1/whoami`, { ...bearer(token), cookie: token + token });
  assert.equal(accepted.resume().statusCode, 200);
  assert.match(await text(await openRequest('GET', url, { cookie: 'a'.repeat(65_536) })), /more than 65536 bytes/);
  const plain = createTestServer();
  const { port } = await plain.http.listen('127.0.0.1', 0);
  t.after(() => plain.http.stopAccepting());
  const refused = await openRequest('GET', `http://127.0.0.1:${port}`, { cookie: 'a'.repeat(16_384) });
  assert.match(await text(refused), /more than 16384 bytes/);
});
