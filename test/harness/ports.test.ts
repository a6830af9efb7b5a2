import assert from 'node:assert/strict';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { reservePort, reservePorts } from './ports.ts';

test('reserved ports are distinct and lie below the ephemeral range', async () => {
  const ports = await reservePorts(300);
  assert.equal(new Set(ports).size, 300);
  assert.ok(ports.every((port) => port < 32_768));
});

test('a reserved port accepts a TCP listener, and stays locked against other reservations', async (t) => {
  const port = await reservePort();
  const server = createServer().listen(port, '127.0.0.1');
  const lock = createSocket('udp4').bind(port, '127.0.0.1');
  t.after(() => [server.close(), lock.close()]);
  const [[error]] = await Promise.all([once(lock, 'error'), once(server, 'listening')]);
  assert.equal(error.code, 'EADDRINUSE');
});
