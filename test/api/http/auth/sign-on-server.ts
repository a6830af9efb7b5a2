import { type Agent, type IncomingMessage, request } from 'node:http';
import type { TestContext } from 'node:test';
import { createSecureContext } from 'node:tls';
import type { SingleSignOn } from '../../../../src/api/http/auth/single-sign-on.ts';
import type { HttpServerOptions } from '../../../../src/api/http/server.ts';
import { parseGroupGrant } from '../../../../src/tasks/access/group-grants.ts';
import {
  type Claims,
  MOCK_AUDIENCE,
  type MockIdentityProvider,
  startMockIdentityProvider,
} from '../../../support/mock-identity-provider.ts';
import { OIDC_GRANTS } from '../../../support/sign-on-node.ts';
import { createSteppedClock, type SteppedClock } from '../../../support/stepped-clock.ts';
import { createTestServer, jsonBodyOf, type TestServer } from '../test-server.ts';

export const API_TOKEN = 'token-of-the-node';
export const ADMIN: Claims = { groups: ['platform'] };

export interface SignOnServer {
  readonly server: TestServer;
  readonly url: string;
  readonly provider: MockIdentityProvider;
  /** The clock of the provider and of the verification. */
  readonly clock: SteppedClock;
  /** The logged reasons why the keys could not be read. */
  readonly outages: readonly string[];
  /** Returns the body of `GET /v1/whoami`. */
  whoAmI(token: string): Promise<Readonly<Record<string, unknown>>>;
  /** Returns the error code of `GET /v1/whoami`, or `accepted`. */
  check(token: string): Promise<unknown>;
}

/** Starts the HTTP server of the fake node with single sign-on. */
export async function startSignOnServer(
  t: TestContext,
  changes: (issuer: string) => Partial<SingleSignOn> = () => ({}),
  options: Partial<HttpServerOptions> = {},
): Promise<SignOnServer> {
  // This time is far from the real one, so a verification that reads the system clock fails.
  const clock = createSteppedClock(Date.UTC(2020, 0, 1));
  const provider = await startMockIdentityProvider(clock.nowMs);
  const outages: string[] = [];
  const singleSignOn: SingleSignOn = {
    issuer: provider.issuer,
    audiences: [MOCK_AUDIENCE],
    keysUrl: null,
    header: null,
    nameClaim: 'email',
    groupsClaim: 'groups',
    grants: OIDC_GRANTS.flatMap((text) => parseGroupGrant(text) ?? []),
    clock,
    createTlsContext: async () => createSecureContext(),
    onUnreachable: (why) => void outages.push(why),
    ...changes(provider.issuer),
  };
  const server = createTestServer({
    token: API_TOKEN,
    singleSignOn,
    connectionLimits: { closeGraceMs: 0 },
    ...options,
  });
  const { port } = await server.http.listen('127.0.0.1', 0);
  t.after(async () => {
    await provider.close();
    let isClosed = false;
    const closing = server.http.close().then(() => {
      isClosed = true;
    });
    while (!isClosed) {
      server.clock.advance(1_000);
      await new Promise(setImmediate);
    }
    await closing;
  });
  const whoAmI = async (token: string) =>
    jsonBodyOf(await server.inject('GET', '/v1/whoami', { headers: bearer(token) }));
  const check = async (token: string) => (await whoAmI(token)).code ?? 'accepted';
  return { server, url: `http://127.0.0.1:${port}`, provider, clock, outages, whoAmI, check };
}

export const bearer = (token: string): Record<string, string> => ({ authorization: `Bearer ${token}` });

/** Resolves with the head of the response. Without an agent, a request has its own connection, on the fast path. */
export function openRequest(
  method: string,
  url: string,
  headers: Readonly<Record<string, string>>,
  body?: unknown,
  agent: Agent | false = false,
): Promise<IncomingMessage> {
  const payload = body === undefined ? '' : JSON.stringify(body);
  const content = payload === '' ? {} : { 'content-type': 'application/json', 'content-length': payload.length };
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, agent, headers: { ...headers, ...content } });
    sent.on('response', resolve).on('error', reject).end(payload);
  });
}
