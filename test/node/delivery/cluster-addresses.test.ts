import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createCallbackGuard, createClusterAddressProvider } from '../../../src/node/delivery/validate-callback.ts';
import { createSteppedClock } from '../../support/stepped-clock.ts';

const ADDRESS_TTL_MS = 1_000;

test('the SSRF guard denies the current HTTP addresses of members, and allows other ports on their hosts', () => {
  const clock = createSteppedClock(0);
  let bound: { host: string; port: number } | null = null;
  let httpUrls: readonly (string | null)[] = [];
  const ownAddresses = createClusterAddressProvider({ clock, bound: () => bound, httpUrls: () => httpUrls });
  const { guard, rules } = createCallbackGuard({ allowLoopback: true, allow: [], deny: [], ownAddresses });
  const isRefused = (url: string): boolean => rules.validateUrl(url) !== null;
  assert.deepEqual(guard.rules().own, []);
  bound = { host: '127.0.0.1', port: 8001 };
  assert.deepEqual(['http://127.0.0.1:8001/', 'http://127.0.0.1:8002/'].map(isRefused), [true, false]);

  httpUrls = ['http://127.0.0.1:8001', 'http://127.0.0.1:8002/x', null, 'http://n4:8000', 'https://proxy.example/n5'];
  clock.pass(ADDRESS_TTL_MS);
  for (const url of ['http://127.0.0.1:8001', 'http://localhost:8002/xcron/createTask', 'http://n4:8000/'])
    assert.ok(isRefused(url), url);
  for (const url of ['http://127.0.0.1:9000/', 'http://n4:9000/', 'https://proxy.example/hook'])
    assert.ok(!isRefused(url), url);
  assert.ok(
    guard.rules().own.some(({ port }) => port === 8002),
    'the rules for connections are updated too',
  );

  const before = ownAddresses();
  clock.pass(ADDRESS_TTL_MS);
  assert.equal(ownAddresses(), before, 'otherwise the URL cache would be cleared every second');
  // One address changes, but the number of addresses stays the same.
  httpUrls = httpUrls.with(1, 'http://127.0.0.1:9000');
  clock.pass(ADDRESS_TTL_MS);
  assert.deepEqual(['http://127.0.0.1:8002/', 'http://127.0.0.1:9000/'].map(isRefused), [false, true]);
});
