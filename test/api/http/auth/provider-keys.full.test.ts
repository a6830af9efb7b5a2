import assert from 'node:assert/strict';
import { generateKeyPairSync, sign } from 'node:crypto';
import type { ServerResponse } from 'node:http';
import { test } from 'node:test';
import {
  ID_TOKEN_RECHECK_MS,
  PROVIDER_KEYS_REFRESH_MS,
  PROVIDER_KEYS_RETENTION_MS,
  PROVIDER_RESPONSE_BYTES_MAX,
  PROVIDER_RETRY_MS,
  PROVIDER_TIMEOUT_MS,
} from '../../../../src/api/http/limits.ts';
import { until } from '../../../harness/wait.ts';
import { MOCK_KEYS_PATH } from '../../../support/mock-identity-provider.ts';
import { ADMIN, API_TOKEN, startSignOnServer } from './sign-on-server.ts';

const UNREACHABLE = 'identity_provider_unreachable';
const failWith503 = (response: ServerResponse): void => void response.writeHead(503).end();

test('a new key is read at its first use, and a cached token does not outlive its withdrawn key', async (t) => {
  const { provider, clock, check } = await startSignOnServer(t);
  const old = provider.issue(ADMIN);
  assert.equal(await check(old), 'accepted');
  provider.rotateKey();
  clock.pass(PROVIDER_RETRY_MS);
  assert.equal(await check(provider.issue(ADMIN)), 'accepted');
  clock.pass(ID_TOKEN_RECHECK_MS);
  assert.equal(await check(old), 'id_token_refused');
});

test('a token without a key ID is checked against every key, and unusable keys are ignored', async (t) => {
  const { provider, whoAmI, check } = await startSignOnServer(t);
  const other = generateKeyPairSync('ec', { namedCurve: 'P-256' }).publicKey.export({ format: 'jwk' });
  provider.omitKeyIds([{ kty: 'future' }, { kty: 'EC', crv: 'P-256' }, { ...other, use: 'enc' }, other]);
  assert.equal(await check(provider.issue(ADMIN)), 'accepted');
  const wrongTokens = provider.issueWrongTokens(ADMIN);
  for (const [defect, token] of Object.entries(wrongTokens))
    assert.equal(await check(token), 'id_token_refused', defect);
  assert.match(String((await whoAmI(provider.issue({ aud: 'wiki' }))).detail), /its audience is not in oidc_audience$/);
  assert.match(String((await whoAmI(wrongTokens['signed with another key'] ?? '')).detail), /signature/);
});

test('an RSA key that is too short verifies nothing, and does not hide another with the same ID', async (t) => {
  const { provider, check } = await startSignOnServer(t, (issuer) => ({ keysUrl: issuer + MOCK_KEYS_PATH }));
  const pairs = [1_024, 2_048].map((modulusLength) => generateKeyPairSync('rsa', { modulusLength }));
  const keys = pairs.map(({ publicKey }) => ({ ...publicKey.export({ format: 'jwk' }), kid: 'same' }));
  provider.respondWith((response) => void response.end(JSON.stringify({ keys })));
  const header = Buffer.from(JSON.stringify({ alg: 'RS256', kid: 'same' })).toString('base64url');
  const input = `${header}.${provider.issue(ADMIN).split('.')[1]}`;
  const outcomes = pairs.map(({ privateKey }) =>
    check(`${input}.${sign('sha256', Buffer.from(input), privateKey).toString('base64url')}`),
  );
  assert.deepEqual(await Promise.all(outcomes), ['id_token_refused', 'accepted']);
});

test('a new key without an ID is read at its first use, but wrong signatures cause one request per delay', async (t) => {
  const { provider, clock, check } = await startSignOnServer(t, (issuer) => ({ keysUrl: issuer + MOCK_KEYS_PATH }));
  provider.omitKeyIds([]);
  assert.equal(await check(provider.issue(ADMIN)), 'accepted');
  const withdrawn = provider.issue(ADMIN);
  provider.rotateKey();
  clock.pass(PROVIDER_RETRY_MS);
  assert.equal(await check(provider.issue(ADMIN)), 'accepted');
  clock.pass(PROVIDER_RETRY_MS);
  for (let round = 0; round < 3; round += 1) assert.equal(await check(withdrawn), 'id_token_refused');
  assert.equal(provider.requests.length, 3);
});

test('an idle node refreshes its keys before it accepts a token', async (t) => {
  const { provider, clock, check } = await startSignOnServer(t);
  const old = provider.issue(ADMIN);
  assert.equal(await check(old), 'accepted');
  provider.rotateKey();
  clock.pass(PROVIDER_KEYS_REFRESH_MS + 1);
  assert.equal(await check(old), 'id_token_refused');
});

test('an idle node also refreshes its keys first if its last attempt failed long ago', async (t) => {
  const { provider, clock, check } = await startSignOnServer(t);
  const old = provider.issue(ADMIN);
  assert.equal(await check(old), 'accepted');
  provider.respondWith(failWith503);
  clock.pass(PROVIDER_KEYS_REFRESH_MS + 1);
  assert.equal(await check(old), 'accepted');
  provider.respondWith(null);
  provider.rotateKey();
  clock.pass(PROVIDER_KEYS_REFRESH_MS + 1);
  assert.equal(await check(old), 'id_token_refused');
});

test('while the provider is down, API tokens work, and many logins cause one request and one log line', async (t) => {
  const { provider, clock, check, outages } = await startSignOnServer(t);
  provider.respondWith(failWith503);
  const signIn = () => check(provider.issue(ADMIN));
  for (let round = 1; round <= 2; round += 1) {
    assert.deepEqual(
      [await Promise.all([signIn(), signIn()]), await signIn()],
      [[UNREACHABLE, UNREACHABLE], UNREACHABLE],
    );
    assert.equal(provider.requests.length, round);
    clock.pass(PROVIDER_RETRY_MS);
  }
  assert.equal(await check(API_TOKEN), 'accepted');
  assert.deepEqual(outages, [`${provider.issuer}/.well-known/openid-configuration: the status is 503`]);
  provider.respondWith(null);
  assert.equal(await signIn(), 'accepted');
});

test('keys are retained for a day, and no login waits for a provider that is known to be down', async (t) => {
  const { provider, clock, check } = await startSignOnServer(t);
  const signIn = () => check(provider.issue(ADMIN));
  assert.equal(await signIn(), 'accepted');
  provider.respondWith(failWith503);
  clock.pass(PROVIDER_KEYS_REFRESH_MS + 1);
  assert.equal(await signIn(), 'accepted');
  clock.pass(PROVIDER_KEYS_RETENTION_MS - PROVIDER_KEYS_REFRESH_MS - 1 - PROVIDER_RETRY_MS);
  assert.equal(await signIn(), 'accepted');
  provider.respondWith(() => {});
  clock.pass(PROVIDER_RETRY_MS);
  assert.equal(await signIn(), 'accepted');
  provider.respondWith(failWith503);
  clock.pass(PROVIDER_TIMEOUT_MS);
  assert.equal(await signIn(), UNREACHABLE);
});

test('an unknown key is an outage while the provider is down', async (t) => {
  const { provider, clock, check } = await startSignOnServer(t);
  assert.equal(await check(provider.issue(ADMIN)), 'accepted');
  provider.rotateKey();
  provider.respondWith(failWith503);
  clock.pass(PROVIDER_RETRY_MS);
  assert.equal(await check(provider.issue(ADMIN)), UNREACHABLE);
});

test('a response that never ends times out', async (t) => {
  const { provider, clock, check, outages } = await startSignOnServer(t);
  provider.respondWith((response) => void response.write('{'));
  const outcome = check(provider.issue(ADMIN));
  await until(
    () => provider.requests.length === 1,
    () => 'the provider got no request',
  );
  clock.pass(PROVIDER_TIMEOUT_MS);
  assert.equal(await outcome, UNREACHABLE);
  assert.match(outages.join(), /no complete response within 5000 ms$/);
});

test('the log names what is wrong with a response of the provider', async (t) => {
  const { provider, clock, check, outages } = await startSignOnServer(t);
  const { issuer } = provider;
  const insecure = issuer.replace('127.0.0.1', 'localhost');
  const cases: readonly (readonly [(response: ServerResponse) => unknown, RegExp])[] = [
    [(response) => response.write(' '.repeat(PROVIDER_RESPONSE_BYTES_MAX + 1)), /more than 1048576 bytes$/],
    [(response) => response.writeHead(302, { location: issuer }).end(), /the status is 302$/],
    [(response) => response.end('<html>'), /not a JSON object$/],
    [(response) => response.end(JSON.stringify({ issuer: `${issuer}/` })), /\/", which differs from oidc_issuer$/],
    [(response) => response.end('null'), /not a JSON object$/],
    [(response) => response.end(JSON.stringify({ issuer, jwks_uri: insecure })), /jwks_uri is not an https URL$/],
    [(response) => response.end(JSON.stringify({ issuer, jwks_uri: issuer })), /not a JSON Web Key Set$/],
    [(response) => response.destroy(), /socket hang up|ECONNRESET/],
  ];
  for (const [respond, reason] of cases) {
    provider.respondWith(respond);
    assert.equal(await check(provider.issue(ADMIN)), UNREACHABLE);
    assert.match(outages.at(-1) ?? '', reason);
    clock.pass(PROVIDER_RETRY_MS);
  }
});

test('oidc_keys_url replaces discovery', async (t) => {
  const { provider, check } = await startSignOnServer(t, (issuer) => ({ keysUrl: issuer + MOCK_KEYS_PATH }));
  assert.equal(await check(provider.issue(ADMIN)), 'accepted');
  assert.deepEqual(provider.requests, [MOCK_KEYS_PATH]);
});
