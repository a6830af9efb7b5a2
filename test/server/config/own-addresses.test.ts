import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { formatNatsSettings } from '../../../src/cli/cluster/init-templates.ts';
import { listenWithFallback } from '../../../src/server/config/listen-address.ts';
import { useLoopbackForOwnServer } from '../../../src/server/config/own-nats-server.ts';
import { findOwnNodeUrl } from '../../../src/server/config/own-node-url.ts';
import { createSelfSigned } from '../../node/delivery/http/self-signed.ts';

const SETTINGS = { httpHost: '::', httpPort: 8000, httpBasePath: '/x', httpUrl: 'https://n1.test/x', tlsCert: null };

test('without TLS, the own node is reached where it listens', () => {
  const find = (httpHost: string) => findOwnNodeUrl({ ...SETTINGS, httpHost });
  assert.equal(find('::'), 'http://127.0.0.1:8000/x');
  assert.equal(find('0.0.0.0'), 'http://127.0.0.1:8000/x');
  assert.equal(find('127.0.0.2'), 'http://127.0.0.2:8000/x');
  assert.equal(find('::1'), 'http://[::1]:8000/x');
});

test('with TLS, the own node is reached at a host that its certificate names', (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-own-node-'));
  t.after(() => removeOwn(directory));
  const tlsCert = join(directory, 'cert.pem');
  assert.equal(findOwnNodeUrl({ ...SETTINGS, tlsCert }), SETTINGS.httpUrl);
  writeFileSync(tlsCert, createSelfSigned('n1.test').cert);
  assert.equal(findOwnNodeUrl({ ...SETTINGS, tlsCert }), SETTINGS.httpUrl);
  writeFileSync(tlsCert, createSelfSigned('localhost').cert);
  assert.equal(findOwnNodeUrl({ ...SETTINGS, tlsCert }), 'https://localhost:8000/x');
  assert.equal(findOwnNodeUrl({ ...SETTINGS, tlsCert, httpHost: '10.0.0.1' }), SETTINGS.httpUrl);
});

test('loopback replaces the first NATS URL only if that names the own server, which listens on all addresses', () => {
  const format = (listen: string, host: string) => `listen: "${listen}"\ncluster {\n  advertise: "${host}:6222"\n}\n`;
  const urls = ['tls://[fd00::1]:4222', 'tls://[fd00::2]:4222'];
  const own = { name: 'n1', host: 'fd00::1', role: 'voter' } as const;
  const generated = formatNatsSettings(own, { machines: [own], scheme: 'https', apiNames: [] }, new Map());
  assert.deepEqual(useLoopbackForOwnServer(urls, generated), {
    servers: ['tls://127.0.0.1:4222', urls[1]],
    ownHost: 'fd00::1',
  });
  const others = [
    format('[::]:4222', '[fd00::2]'),
    format('[::]:4223', '[fd00::1]'),
    format('[fd00::1]:4222', '[fd00::1]'),
    '',
  ];
  for (const config of others) assert.deepEqual(useLoopbackForOwnServer(urls, config), { servers: urls });
});

test('only :: falls back to IPv4, and only on a kernel without IPv6', async () => {
  const failIpv6 = (code: string) => async (host: string) => {
    if (host.includes(':')) throw Object.assign(new Error(code), { code });
    return host;
  };
  assert.equal(await listenWithFallback('::', failIpv6('EAFNOSUPPORT')), '0.0.0.0');
  await assert.rejects(listenWithFallback('::1', failIpv6('EAFNOSUPPORT')), /EAFNOSUPPORT/);
  await assert.rejects(listenWithFallback('::', failIpv6('EADDRINUSE')), /EADDRINUSE/);
});
