import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../src/lib/base/clock.ts';
import {
  CONNECT_TIMEOUT_MS,
  CONNECT_TIMEOUT_MS_MAX,
  MISSED_PINGS_MAX,
  OUTSTANDING_PINGS_MAX,
  RAFT_PING_INTERVAL_MS,
} from '../../src/transport/limits.ts';
import { ReconnectingConnection } from '../../src/transport/reconnecting-connection.ts';
import { until } from '../harness/wait.ts';

/** The sockets are real, but the timers and the event loop's busy time are mocked. */

const INFO = 'INFO {"server_id":"S","version":"2.10.0","proto":1,"headers":true,"max_payload":1048576}\r\n';

async function waitUntil(condition: () => boolean): Promise<void> {
  await new Promise((resolve) => setImmediate(resolve));
  await until(condition, () => String(condition));
}

/** Connects to a server that sends nothing until the test calls `greet`. */
async function openConnection(t: TestContext, busyMs: number) {
  const sockets: Socket[] = [];
  const server = createServer((socket) => sockets.push(socket.on('error', () => {}))).listen(0, '127.0.0.1');
  await once(server, 'listening');
  t.mock.timers.enable({ apis: ['setTimeout'] });
  t.mock.method(performance, 'eventLoopUtilization', () => ({ active: busyMs, idle: 0, utilization: 0 }));
  const state = { isConnected: false, messages: [] as string[], reasons: [] as string[], respondsToPings: true };
  let monotonicMs = 0;
  const connection = new ReconnectingConnection({
    access: {
      servers: [`nats://127.0.0.1:${(server.address() as AddressInfo).port}`],
      credential: { kind: 'none' },
      tls: null,
    },
    name: 'test',
    pingIntervalMs: RAFT_PING_INTERVAL_MS,
    // This clock leaps past the delay between two attempts.
    clock: { ...systemClock, monotonicMs: () => (monotonicMs += 1_000) },
    subscriptions: [{ subject: 'a', onMessage: ({ subject }) => state.messages.push(subject) }],
    connected: () => {
      state.isConnected = true;
    },
    disconnected: (reason) => void state.reasons.push(reason),
    refused: () => {},
    permitted: () => {},
  });
  async function advance(ms: number): Promise<void> {
    t.mock.timers.tick(ms);
    await waitUntil(() => true);
  }
  t.after(async () => {
    const closed = connection.close();
    // End any open attempt now, or it would cancel its timer among the mocked timers of the next test.
    await advance(0);
    await advance(CONNECT_TIMEOUT_MS_MAX);
    await closed;
    for (const socket of sockets) socket.destroy();
    server.close();
  });
  await waitUntil(() => sockets.length === 1);
  return {
    state,
    sockets,
    async greet(): Promise<void> {
      const socket = sockets.at(-1) ?? assert.fail();
      socket.on('data', (data) => {
        if (state.respondsToPings && data.includes('PING\r\n')) socket.write('PONG\r\n');
      });
      socket.write(INFO);
      await waitUntil(() => state.isConnected);
    },
    async sendMessage(): Promise<void> {
      const before = state.messages.length;
      sockets[0]?.write('MSG a 1 1\r\nx\r\n');
      await waitUntil(() => state.messages.length > before || state.reasons.length > 0);
    },
    advance,
  };
}

test('a busy node allows its next attempt more time, and does not suggest --nats-tls-first', async (t) => {
  const { state, sockets, greet, advance } = await openConnection(t, CONNECT_TIMEOUT_MS);
  await advance(CONNECT_TIMEOUT_MS);
  await waitUntil(() => sockets.length === 2);
  assert.match(state.reasons.join(), /: it does not respond \(this node may be short of CPU\)$/);
  await advance(2 * CONNECT_TIMEOUT_MS);
  await greet();
  assert.equal(sockets.length, 2);
});

test('a busy node suggests --nats-tls-first once the longer timeouts have not helped', async (t) => {
  const { state, sockets, advance } = await openConnection(t, CONNECT_TIMEOUT_MS);
  for (let attempts = 2; attempts <= 4; attempts += 1) {
    await advance(attempts === 2 ? CONNECT_TIMEOUT_MS : 3 * CONNECT_TIMEOUT_MS);
    await waitUntil(() => sockets.length === attempts);
  }
  assert.match(state.reasons.join(), /short of CPU.*set --nats-tls-first\)$/);
});

test('an idle node keeps its short timeout for a silent server, and suggests --nats-tls-first', async (t) => {
  const { state, sockets, advance } = await openConnection(t, 0);
  for (let attempts = 2; attempts <= 4; attempts += 1) {
    await advance(CONNECT_TIMEOUT_MS);
    await waitUntil(() => sockets.length === attempts);
  }
  assert.match(state.reasons.join(), /set --nats-tls-first\)$/);
});

for (const busyIntervals of [0, 8]) {
  test(`after ${busyIntervals} ping intervals with messages but no pong, two silent ones end the connection`, async (t) => {
    const { state, greet, sendMessage, advance } = await openConnection(t, 0);
    await greet();
    state.respondsToPings = false;
    await advance(RAFT_PING_INTERVAL_MS);
    for (let interval = 0; interval < busyIntervals; interval += 1) {
      await sendMessage();
      await advance(RAFT_PING_INTERVAL_MS);
    }
    for (let interval = 0; interval < MISSED_PINGS_MAX; interval += 1) {
      assert.equal(state.reasons.length, 0);
      await advance(RAFT_PING_INTERVAL_MS);
    }
    await waitUntil(() => state.reasons.length > 0);
    assert.match(state.reasons.join(), /: it does not respond$/);
  });
}

test('a server that sends messages but never responds to a ping is eventually given up', async (t) => {
  const { state, greet, sendMessage, advance } = await openConnection(t, 0);
  await greet();
  state.respondsToPings = false;
  for (let interval = 0; interval <= OUTSTANDING_PINGS_MAX; interval += 1) {
    await sendMessage();
    await advance(RAFT_PING_INTERVAL_MS);
  }
  await waitUntil(() => state.reasons.length > 0);
  assert.match(state.reasons.join(), /: it does not respond$/);
});
