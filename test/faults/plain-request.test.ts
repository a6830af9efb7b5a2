import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { connect, createServer } from 'node:net';
import { test } from 'node:test';
import { portOf } from '../harness/ports.ts';
import { headerOf, pathOf, readRequests } from './http-parser.ts';

test('the raw HTTP parser emits each request once it is complete, however its bytes are split', async () => {
  const requests: string[] = [];
  const arrivals = new EventEmitter();
  const server = createServer((socket) => {
    readRequests(socket, (head) => {
      requests.push(`${pathOf(head)} ${headerOf(head, 'webhook-id')}${headerOf(head, 'nothing')}`);
      socket.write('+');
    });
    socket.on('data', () => arrivals.emit('data'));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const socket = connect({ port: portOf(server), host: '127.0.0.1', noDelay: true });
  const request = 'POST /7 HTTP/1.1\r\nhost: a\r\nwebhook-id: e1\r\ncontent-length: 12\r\n\r\n{"a":"\r\n\r\n"}';
  for (const at of [5, 30, request.length - 3]) {
    const arrived = once(arrivals, 'data');
    socket.write(request.slice(0, at));
    await arrived;
    const responded = once(socket, 'data');
    socket.write(request.slice(at));
    await responded;
  }
  socket.write('GET /8 HTTP/1.1\r\nwebhook-id: e2\r\n\r\n');
  await once(socket, 'data');
  assert.deepEqual(requests, ['/7 e1', '/7 e1', '/7 e1', '/8 e2']);
  socket.destroy();
  server.close();
});
