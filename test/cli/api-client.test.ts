import assert from 'node:assert/strict';
import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { createApiClient } from '../../src/cli/client/api-client.ts';

test('a command that computes for longer than the keep-alive timeout sends its next request on a new connection', async (t) => {
  const clientPorts = new Set();
  const server = createServer((request, response) => {
    clientPorts.add(request.socket.remotePort);
    // undici subtracts two seconds, so it may reuse the connection for one.
    response.writeHead(200, {
      'content-type': 'application/json',
      connection: 'keep-alive',
      'keep-alive': 'timeout=3',
    });
    response.end('{"ok":true}');
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const client = createApiClient({ server: `http://127.0.0.1:${server.address().port}`, token: null, namespace: null });

  assert.equal((await client.send({ method: 'POST', path: '/', body: '{}' })).ok, true);
  // Like the parsing of a large task file, the computation follows file I/O.
  await stat(import.meta.filename);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
  assert.equal((await client.send({ method: 'POST', path: '/', body: '{}' })).ok, true);

  assert.equal(clientPorts.size, 2);
});
