import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { createAuthenticator } from '../../../../src/api/http/auth/authenticate.ts';
import { handleReceiverUpgrades } from '../../../../src/api/http/connections/receiver-upgrade.ts';
import { UpgradeGate } from '../../../../src/api/http/connections/upgrade-gate.ts';
import { REQUEST_HEADERS_MAX } from '../../../../src/api/http/limits.ts';
import { UNAVAILABLE_TOKEN_VERIFIER } from '../../../../src/node/service/token-authenticator.ts';
import { createManualClock } from '../manual-clock.ts';

interface UpgradeCase {
  readonly token?: string | null;
  readonly headers?: Readonly<Record<string, string | undefined>>;
  readonly hasCapacity?: boolean;
  readonly rawHeaders?: readonly string[];
}

/** Requests an upgrade on an in-memory stream. Returns who took the connection, and the code of any error. */
async function upgrade({
  token = 'secret',
  headers,
  rawHeaders = [],
  hasCapacity = true,
}: UpgradeCase): Promise<string[]> {
  const outcomes: string[] = [];
  const server = createServer();
  const clock = createManualClock();
  handleReceiverUpgrades({
    server,
    clock,
    basePath: '',
    authenticator: createAuthenticator({ token, hostNames: [], tokens: () => UNAVAILABLE_TOKEN_VERIFIER }),
    receivers: {
      isClosed: false,
      hasCapacityFor: () => hasCapacity,
      join(receiver) {
        outcomes.push(`joined ${receiver}`);
        return () => {};
      },
    },
    gate: new UpgradeGate({ clock, isDrained: () => false, isReady: () => true }),
    returnToHttp: () => outcomes.push('returned to HTTP'),
    onUpgraded() {},
  });
  const socket = new PassThrough();
  Object.assign(socket, { setTimeout: () => socket, setNoDelay: () => socket, setKeepAlive: () => socket });
  socket.on('data', (chunk) => outcomes.push(...(/"code":"(\w+)"/.exec(String(chunk))?.slice(1) ?? [])));
  const sent = { host: 'localhost', upgrade: 'xcron', authorization: 'Bearer secret', ...headers };
  const request = { method: 'GET', url: '/v1/receivers/shop', httpVersion: '1.0', headers: sent, rawHeaders };
  server.emit('upgrade', request, socket, Buffer.alloc(0));
  await setImmediate();
  return outcomes;
}

test('a worker joins only with a valid token', async () => {
  assert.deepEqual(await upgrade({}), ['joined shop']);
  for (const authorization of [undefined, 'Bearer wrong'])
    assert.deepEqual(await upgrade({ headers: { authorization } }), ['unauthorized']);
});

test('a node without a token rejects a worker whose Host header is foreign or missing', async () => {
  assert.deepEqual(await upgrade({ token: null, headers: { authorization: undefined } }), ['joined shop']);
  for (const host of ['other.example', undefined])
    assert.deepEqual(await upgrade({ token: null, headers: { host, authorization: undefined } }), ['host_refused']);
});

test('a worker beyond the connection limit is rejected', async () => {
  assert.deepEqual(await upgrade({ hasCapacity: false }), ['too_many_connections']);
});

test('a connection that requests another protocol gets no callbacks', async () => {
  assert.deepEqual(await upgrade({ headers: { upgrade: 'h2c' } }), ['returned to HTTP']);
});

test('the limit on headers also applies to an upgrade', async () => {
  const rawHeaders = Array.from({ length: REQUEST_HEADERS_MAX + 1 }, (_, at) => [`x-${at}`, '1']).flat();
  assert.deepEqual(await upgrade({ rawHeaders }), ['head_too_large']);
});
