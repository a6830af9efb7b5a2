import assert from 'node:assert/strict';
import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import { createServer } from 'node:http';
import { test } from 'node:test';
import { createApiClient, sendWithRetries } from '../../src/cli/client/api-client.ts';
import { runCliInProcess, startFakeNode } from './cli-harness.ts';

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

  assert.equal((await client.send({ route: 'createTask', method: 'POST', path: '/', body: '{}' })).ok, true);
  // Like the parsing of a large task file, the computation follows file I/O.
  await stat(import.meta.filename);
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1_100);
  assert.equal((await client.send({ route: 'createTask', method: 'POST', path: '/', body: '{}' })).ok, true);

  assert.equal(clientPorts.size, 2);
});

for (const status of [502, 503, 504])
  test(`only an idempotent request is retried after a gateway's ${status}`, async (t) => {
    const statuses = [status, status, 200];
    const node = await startFakeNode(t, () => ({ status: statuses.shift() ?? 500, body: '{"items":[]}' }));
    const client = createApiClient({ server: node.url, token: null, namespace: null });
    const request = { route: 'createTask', method: 'POST', path: '/', body: '{}' } as const;
    assert.equal((await sendWithRetries(client, request, false)).response.ok, false);
    assert.equal(node.requests.length, 1);
    const { response, mayHaveExecuted } = await sendWithRetries(client, request);
    assert.deepEqual([response.ok, mayHaveExecuted], [true, true]);
  });

test('job enqueue --wait polls for 10 s at a time, and outlasts the retries of one request', async (t) => {
  const node = await startFakeNode(t, () => {
    const count = node.requests.length;
    const item = count === 1 ? { id: '7', run: 1 } : { outcome: 'succeeded', result: 42 };
    return count > 1 && count < 8 ? { status: 504 } : { status: 200, body: JSON.stringify({ items: [item] }) };
  });
  const { code, out } = await runCliInProcess(['job', 'enqueue', 'shop:mail', '--wait', '--server', node.url]);
  assert.deepEqual([code, out, node.requests.at(-1)?.url], [0, '42', '/v1/jobs/results?wait=10s']);
});
