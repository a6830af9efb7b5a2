import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { type TestContext, test } from 'node:test';
import { type Clock, systemClock } from '../../src/lib/base/clock.ts';
import { CONNECT_TIMEOUT_MS } from '../../src/transport/limits.ts';
import { ReconnectingConnection } from '../../src/transport/reconnecting-connection.ts';
import { until } from '../harness/wait.ts';

const INFO = 'INFO {"server_id":"S","version":"2.10.0","proto":1,"headers":true,"max_payload":1048576}\r\n';
const BUSY_MS = 3_000;
const EXTENDED_TIMEOUT_MS = CONNECT_TIMEOUT_MS + 2 * BUSY_MS;

/** Starts a server that drops its first `dropCount` connections, and returns its URL. */
async function startServer(t: TestContext, dropCount: number): Promise<string> {
  let connectionCount = 0;
  const server = createServer((socket) => {
    connectionCount += 1;
    if (connectionCount <= dropCount) return void socket.destroy();
    socket.on('error', () => {}).write(INFO);
    socket.on('data', (data) => {
      if (data.includes('PING\r\n')) socket.write('PONG\r\n');
    });
  }).listen(0, '127.0.0.1');
  t.after(() => void server.close());
  await once(server, 'listening');
  return `nats://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Connects to the fallback, because the node's own server drops the first attempt. The busy time is mocked. */
async function connectToFallback(t: TestContext, busyMs: number) {
  const servers = [await startServer(t, 1), await startServer(t, 0)];
  const state = { busyMs, timeoutsMs: [] as number[] };
  t.mock.method(performance, 'eventLoopUtilization', () => ({ active: state.busyMs, idle: 0, utilization: 0 }));
  const timers = new Set<() => void>();
  let lastDelayMs = 0;
  let monotonicMs = 0;
  const clock: Clock = {
    ...systemClock,
    // This clock leaps past the delay between two attempts.
    monotonicMs: () => (monotonicMs += 1_000),
    setTimer(ms, fire) {
      lastDelayMs = ms;
      timers.add(fire);
      return { cancel: () => void timers.delete(fire) };
    },
  };
  const connection = new ReconnectingConnection({
    access: { servers, prefersFirst: true, credential: { kind: 'none' }, tls: null },
    name: 'test',
    clock,
    subscriptions: [],
    // The last timer of an attempt is its timeout.
    connected: () => void state.timeoutsMs.push(lastDelayMs),
    disconnected: () => {},
    refused: () => {},
    permitted: () => {},
  });
  t.after(() => connection.close());
  const waitUntil = (condition: () => boolean) => until(condition, () => JSON.stringify(state));
  await waitUntil(() => state.timeoutsMs.length === 1);
  async function returnToOwnServer(): Promise<void> {
    for (let probe = 0; probe < 2; probe += 1) {
      await waitUntil(() => timers.size === 1);
      const [fire] = timers;
      timers.clear();
      fire?.();
    }
    await waitUntil(() => state.timeoutsMs.length === 2);
  }
  return { state, returnToOwnServer };
}

test('a busy node whose attempt has failed allows the next server more time', async (t) => {
  const { state } = await connectToFallback(t, BUSY_MS);
  assert.deepEqual(state.timeoutsMs, [EXTENDED_TIMEOUT_MS]);
});

test('a node that was busy during its probes allows more time when it returns to its own server', async (t) => {
  const { state, returnToOwnServer } = await connectToFallback(t, 0);
  state.busyMs = BUSY_MS;
  await returnToOwnServer();
  assert.deepEqual(state.timeoutsMs, [CONNECT_TIMEOUT_MS, EXTENDED_TIMEOUT_MS]);
});

test('an idle node keeps its short timeout for the fallback and for the return', async (t) => {
  const { state, returnToOwnServer } = await connectToFallback(t, 0);
  await returnToOwnServer();
  assert.deepEqual(state.timeoutsMs, [CONNECT_TIMEOUT_MS, CONNECT_TIMEOUT_MS]);
});
