import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { TLSSocket } from 'node:tls';
import { CONNECT_TIMEOUT_MS, CONNECT_TIMEOUT_MS_MAX } from '../../src/transport/limits.ts';
import { probeServer } from '../../src/transport/server-probe.ts';
import { createAuthority } from '../node/delivery/http/self-signed.ts';

/** Probes a server whose first `silentCount` connections time out. The timeouts and the busy time are mocked. */
async function probeSlowServer(t: TestContext, busyMs: number, silentCount: number) {
  const authority = createAuthority('test');
  const timeouts: { readonly ms: number; readonly controller: AbortController }[] = [];
  t.mock.method(performance, 'eventLoopUtilization', () => ({ active: busyMs, idle: 0, utilization: 0 }));
  t.mock.method(AbortSignal, 'timeout', (ms: number) => {
    const controller = new AbortController();
    timeouts.push({ ms, controller });
    return controller.signal;
  });
  const server = createServer((socket) => {
    t.after(() => void socket.destroy());
    socket.on('error', () => {});
    if (timeouts.length <= silentCount) {
      // The first bytes of the handshake show that the probe is connected.
      socket.once('data', () => timeouts.at(-1)?.controller.abort());
    } else new TLSSocket(socket, { isServer: true, ...authority.issue('localhost') }).on('error', () => {});
  }).listen(0, '127.0.0.1');
  t.after(() => void server.close());
  await once(server, 'listening');
  const url = new URL(`tls://localhost:${(server.address() as AddressInfo).port}`);
  const { kind } = await probeServer(url, { ca: authority.cert }, true);
  return { kind, timeoutsMs: timeouts.map(({ ms }) => ms) };
}

test('a busy node repeats a probe that timed out, and finds the server open', async (t) => {
  assert.deepEqual(await probeSlowServer(t, CONNECT_TIMEOUT_MS, 1), {
    kind: 'open',
    timeoutsMs: [CONNECT_TIMEOUT_MS, CONNECT_TIMEOUT_MS_MAX],
  });
});

test('a busy node reports a server that is also silent during the longer probe', async (t) => {
  assert.deepEqual(await probeSlowServer(t, CONNECT_TIMEOUT_MS, 2), {
    kind: 'noHandshake',
    timeoutsMs: [CONNECT_TIMEOUT_MS, CONNECT_TIMEOUT_MS_MAX],
  });
});

test('an idle node reports a silent server after the short timeout', async (t) => {
  assert.deepEqual(await probeSlowServer(t, 0, 1), { kind: 'noHandshake', timeoutsMs: [CONNECT_TIMEOUT_MS] });
});
