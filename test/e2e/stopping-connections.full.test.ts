import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { Agent, createServer, request } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { createTask } from '../harness/client.ts';
import { startNodeProcess } from '../harness/node-process.ts';
import { portOf } from '../harness/ports.ts';
import { until } from '../harness/wait.ts';

/** Sends a request on the agent's only connection. */
async function send(agent, method, url, body) {
  const options = { method, headers: body && { 'content-type': 'application/json' } };
  const outgoing = request(url, { agent, ...options }).end(body && JSON.stringify(body));
  const [response] = await once(outgoing, 'response');
  await once(response.resume(), 'end');
  return { status: response.statusCode, connection: response.headers.connection, isReused: outgoing.reusedSocket };
}

test('a node that waits for a callback before it stops closes each connection after its response', async (t) => {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-stopping-'));
  const node = await startNodeProcess(directory, { flags: ['--stop-timeout', '10m'] });
  t.after(async () => {
    await node.kill('SIGKILL');
    removeOwn(directory);
  });
  const target = createServer();
  await once(target.listen(0, '127.0.0.1'), 'listening');
  t.after(() => target.close().closeAllConnections());
  const callback = { url: `http://127.0.0.1:${portOf(target)}/` };
  const called = once(target, 'request');
  await createTask(node.url, { schedule: 'now', timeout: '10m', callback });
  const [, slowResponse] = await called;

  // A plain POST takes the fast path, and a GET does not.
  const clients = [
    ['POST', '/xcron/createTask', { type: 1, format: '@every 24h', callback }],
    ['GET', '/v1/tasks'],
    ['GET', '/livez'],
    ['OPTIONS', '/v1/tasks'],
  ].map(([method, path, body]) => {
    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    t.after(() => agent.destroy());
    return () => send(agent, method, `${node.url}${path}`, body);
  });
  for (const sendNext of clients) assert.equal((await sendNext()).connection, 'keep-alive');

  const exited = node.kill('SIGTERM');
  await until(async () => (await fetch(`${node.url}/livez`)).headers.get('connection') === 'close', node.output);
  for (const sendNext of clients) {
    assert.partialDeepStrictEqual(await sendNext(), { connection: 'close', isReused: true });
    assert.partialDeepStrictEqual(await sendNext(), { connection: 'close', isReused: false });
  }
  assert.equal((await fetch(`${node.url}/livez`)).status, 200);
  slowResponse.end();
  assert.equal(await exited, 0);
});
