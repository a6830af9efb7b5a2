import assert from 'node:assert/strict';
import { once } from 'node:events';
import { Agent, request } from 'node:http';
import { json } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { createTestServer } from '../test-server.ts';

const H2C = { connection: 'Upgrade, HTTP2-Settings', upgrade: 'h2c', 'http2-settings': 'AAMAAABk' };
const TASK = { schedule: '2100-01-01T00:00:00Z', callback: { url: 'https://example.com/' } };

async function connect(t: TestContext) {
  const { http } = createTestServer();
  const { port } = await http.listen('127.0.0.1', 0);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.after(() => {
    agent.destroy();
    http.stopAccepting();
  });
  return async (method: string, path: string, headers: Readonly<Record<string, string>>, body?: object) => {
    const sent = request({ host: '127.0.0.1', port, agent, method, path, headers });
    if (body !== undefined) sent.setHeader('content-type', 'application/json');
    const [response] = await once(sent.end(body && JSON.stringify(body)), 'response');
    return { status: response.statusCode, body: await json(response), isReused: sent.reusedSocket };
  };
}

test('requests that offer HTTP/2 are served over HTTP/1.1, on one connection', async (t) => {
  const send = await connect(t);
  const created = await send('POST', '/v1/tasks', H2C, TASK);
  assert.equal(created.status, 201);
  const read = await send('GET', `/v1/tasks/${created.body.id}`, H2C);
  assert.deepEqual([read.status, read.body.id, read.isReused], [200, created.body.id, true]);
  const chunked = await send('POST', '/v1/tasks', { ...H2C, 'transfer-encoding': 'chunked' }, TASK);
  assert.deepEqual([chunked.status, chunked.isReused], [201, true]);
});

test('a worker of the Upgrade protocol is told to poll', async (t) => {
  const send = await connect(t);
  for (const path of ['/v1/receivers/shop', '/v1/namespaces/acme/receivers/shop']) {
    const { status, body } = await send('POST', path, { connection: 'upgrade', upgrade: 'xcron' });
    assert.equal(status, 404);
    assert.match(body.detail, /Upgrade protocol for workers was removed.*poll/);
  }
});
