import { createHmac, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';

/** An OpenID Connect provider on loopback. It signs with node:crypto, so that jose is not checked against itself. */

export type Claims = Readonly<Record<string, unknown>>;

export interface MockIdentityProvider {
  readonly issuer: string;
  /** The paths of all requests so far. */
  readonly requests: readonly string[];
  /** Returns an ID token of ada@example.com that is valid for an hour. A claim that is undefined is omitted. */
  issue(claims?: Claims): string;
  /** Returns tokens with these claims that a node must reject, by their defect. */
  issueWrongTokens(claims?: Claims): Readonly<Record<string, string>>;
  /** Signs with a new key from here on, and withdraws the previous one. */
  rotateKey(): void;
  /** Omits `kid` from tokens and keys from here on, and lists these JSON Web Keys before the one that signs. */
  omitKeyIds(otherKeys: readonly object[]): void;
  /** Replaces every response, as in an outage. Null restores the provider. */
  respondWith(respond: ((response: ServerResponse) => void) | null): void;
  close(): Promise<void>;
}

export const MOCK_AUDIENCE = 'xcron';
export const MOCK_KEYS_PATH = '/keys';
const LIFETIME_S = 3_600;

interface SigningKey {
  readonly id: string | undefined;
  readonly publicKey: KeyObject;
  readonly privateKey: KeyObject;
}

const generateKey = (id: string | undefined): SigningKey => ({
  id,
  ...generateKeyPairSync('ec', { namedCurve: 'P-256' }),
});

const encode = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');

function signToken({ id, privateKey }: SigningKey, claims: Claims): string {
  const input = `${encode({ alg: 'ES256', kid: id })}.${encode(claims)}`;
  const signature = sign('sha256', Buffer.from(input), { key: privateKey, dsaEncoding: 'ieee-p1363' });
  return `${input}.${signature.toString('base64url')}`;
}

function signWithPublicKey({ id, publicKey }: SigningKey, claims: Claims): string {
  const input = `${encode({ alg: 'HS256', kid: id })}.${encode(claims)}`;
  const secret = publicKey.export({ type: 'spki', format: 'pem' });
  return `${input}.${createHmac('sha256', secret).update(input).digest('base64url')}`;
}

export async function startMockIdentityProvider(nowMs: () => number = Date.now): Promise<MockIdentityProvider> {
  const requests: string[] = [];
  let keyCount = 1;
  let key = generateKey('key-1');
  let others: readonly object[] = [];
  let replacement: ((response: ServerResponse) => void) | null = null;

  const server = createServer(({ url = '' }, response) => {
    requests.push(url);
    response.setHeader('connection', 'close');
    if (replacement !== null) replacement(response);
    else if (url === '/.well-known/openid-configuration')
      response.end(JSON.stringify({ issuer, jwks_uri: issuer + MOCK_KEYS_PATH }));
    else if (url === MOCK_KEYS_PATH)
      response.end(JSON.stringify({ keys: [...others, { ...key.publicKey.export({ format: 'jwk' }), kid: key.id }] }));
    else response.writeHead(404).end();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const issuer: string = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;

  const nowS = (): number => Math.floor(nowMs() / 1_000);
  const complete = (claims: Claims): Claims => ({
    iss: issuer,
    aud: MOCK_AUDIENCE,
    sub: '1001',
    email: 'ada@example.com',
    iat: nowS(),
    exp: nowS() + LIFETIME_S,
    ...claims,
  });
  const issue = (claims: Claims = {}): string => signToken(key, complete(claims));

  return {
    issuer,
    requests,
    issue,
    issueWrongTokens: (claims = {}) => ({
      expired: issue({ ...claims, exp: nowS() - 1 }),
      'without an expiry': issue({ ...claims, exp: undefined }),
      'not valid yet': issue({ ...claims, nbf: nowS() + LIFETIME_S / 2 }),
      unsigned: `${encode({ alg: 'none' })}.${encode(complete(claims))}.`,
      'of another issuer': issue({ ...claims, iss: `${issuer}/other` }),
      'of another application': issue({ ...claims, aud: 'wiki' }),
      'issued to another application': issue({ ...claims, aud: [MOCK_AUDIENCE, 'account'], azp: 'wiki' }),
      'signed with another key': signToken(generateKey(key.id), complete(claims)),
      'signed with the public key as a secret': signWithPublicKey(key, complete(claims)),
    }),
    rotateKey() {
      keyCount += 1;
      key = generateKey(key.id && `key-${keyCount}`);
    },
    omitKeyIds(otherKeys) {
      key = { ...key, id: undefined };
      others = otherKeys;
    },
    respondWith(respond) {
      replacement = respond;
    },
    async close() {
      server.closeAllConnections();
      await once(server.close(), 'close');
    },
  };
}
