import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { test } from 'node:test';
import { setTimeout as pause } from 'node:timers/promises';
import { systemClock } from '../../src/lib/base/clock.ts';
import { ReconnectingConnection } from '../../src/transport/reconnecting-connection.ts';

/** Only ends a test that would otherwise hang. */
const CLOSE_TIMEOUT_MS = 60_000;

test('an unresponsive NATS server does not block the node’s shutdown', async () => {
  let isUnresponsive = false;
  const sockets: Socket[] = [];
  const server = createServer((socket) => {
    sockets.push(socket);
    socket.on('error', () => undefined);
    socket.write('INFO {"server_id":"S","version":"2.10.0","proto":1,"headers":true,"max_payload":1048576}\r\n');
    socket.on('data', (data) => {
      if (!isUnresponsive) for (const _ of data.toString().matchAll(/PING\r\n/g)) socket.write('PONG\r\n');
    });
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const connected = Promise.withResolvers<void>();
  const connection = new ReconnectingConnection({
    access: {
      servers: [`nats://127.0.0.1:${(server.address() as AddressInfo).port}`],
      credential: { kind: 'none' },
      tls: null,
    },
    name: 'test',
    clock: systemClock,
    subscriptions: [{ subject: 'a', onMessage: () => undefined }],
    connected: () => connected.resolve(),
    disconnected: () => undefined,
    refused: () => undefined,
    permitted: () => undefined,
  });
  try {
    await connected.promise;
    isUnresponsive = true;
    const closed = connection.stopListening().then(() => connection.close());
    assert.equal(
      await Promise.race([closed.then(() => 'ended'), pause(CLOSE_TIMEOUT_MS, 'hangs', { ref: false })]),
      'ended',
    );
  } finally {
    for (const socket of sockets) socket.destroy();
    server.close();
    await connection.close();
  }
});
