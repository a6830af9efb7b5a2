import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { startNode } from '../../src/embedded/embedded.ts';
import { systemClock } from '../../src/lib/base/clock.ts';
import { RESULT_BYTES_MAX } from '../../src/lib/text/run-result.ts';
import { formatSecretReference } from '../../src/tasks/callbacks/redact-secrets.ts';
import { until } from '../harness/wait.ts';

const SECRET = '1234-private';
const DECLARED = { 'xcron-result': 'json' };

async function setUp(t: TestContext) {
  const target = createServer().listen(0, '127.0.0.1');
  await once(target, 'listening');
  const node = await startNode({ dataDir: null, settings: { insecure_open: true }, secrets: { api: SECRET } });
  t.after(async () => {
    target.close().closeAllConnections();
    await node.stop();
  });
  const url = `http://127.0.0.1:${(target.address() as AddressInfo).port}/`;
  const callback = { url, headers: { 'x-key': formatSecretReference('api') } };
  const get = (path: string) => fetch(`${node.url}/v1${path}`);
  /** Creates a task, and resolves when the target has its request. */
  const start = async () => {
    const arrived = once(target, 'request');
    const task = await node.client.create({ schedule: 'now', callback });
    const [request, response] = await arrived;
    return { task, runId: request.headers['webhook-id'] as string, response: response as ServerResponse };
  };
  const run = async (body: string | Buffer, headers: Record<string, string> = DECLARED) => {
    const { runId, response } = await start();
    response.writeHead(200, headers).end(body);
    return (await get(`/executions/${runId}?wait=25s`)).text();
  };
  return { node, callback, get, start, run };
}

test('a declared response body is stored verbatim as the result, with secrets redacted', async (t) => {
  const { run } = await setUp(t);
  assert.match(await run('{"id": 12345678901234567890}'), /"result":\{"id": 12345678901234567890\}/);
  const largest = 'é'.repeat((RESULT_BYTES_MAX - 2) / 2);
  assert.equal(JSON.parse(await run(JSON.stringify(largest))).result, largest);
  assert.deepEqual(JSON.parse(await run(`["${SECRET}"]`)).result, [formatSecretReference('api')]);
  assert.equal(JSON.parse(await run('1234')).result, 1234);
  for (const text of [await run('{}', {}), await run('')]) {
    const { state, result } = JSON.parse(text);
    assert.deepEqual([state, result], ['succeeded', undefined]);
  }
});

test('a result that is too large or invalid is dropped from a succeeded run, which names the cause', async (t) => {
  const { run } = await setUp(t);
  for (const [body, cause] of [
    [JSON.stringify('x'.repeat(RESULT_BYTES_MAX - 1)), /more than 16384 bytes/],
    [JSON.stringify('x'.repeat(200_000)), /more than 16384 bytes/],
    ['done', /not valid JSON/],
    [Buffer.from([0x22, 0xff, 0x22]), /not valid JSON/],
  ] as const) {
    const { state, result, result_error, attempts } = JSON.parse(await run(body));
    assert.deepEqual([state, result, attempts.length], ['succeeded', undefined, 1]);
    assert.match(result_error, cause);
  }
});

test('a read with wait returns when the task or run finishes, or with the current state when time is over', async (t) => {
  // The long waits never time out, so only the end of the run can finish them.
  const { setTimer } = systemClock;
  let longWaits = 0;
  t.mock.method(systemClock, 'setTimer', (delayMs: number, run: () => void) => {
    if (delayMs !== 25_000) return setTimer(delayMs, run);
    longWaits += 1;
    return { cancel() {} };
  });
  const { get, start } = await setUp(t);
  const { task, runId, response } = await start();
  const paths = [`/tasks/${task.id}`, `/tasks/${task.id}/executions/1`, `/executions/${runId}`];
  const states = (wait: string) =>
    Promise.all(paths.map(async (path) => (await (await get(`${path}?wait=${wait}`)).json()).state));
  const finished = states('25s');
  assert.deepEqual(await states('50ms'), ['scheduled', 'attempting', 'attempting']);
  await until(
    () => longWaits === paths.length,
    () => `${longWaits} reads are waiting`,
  );
  response.end();
  assert.deepEqual(await finished, ['completed', 'succeeded', 'succeeded']);
  assert.match((await (await get(`${paths[0]}?wait=26s`)).json()).detail, /at most 25s/);
  assert.equal((await get(`/executions/${task.id}-1?wait=25s`)).status, 404);
});

test('a shutdown ends a wait with an error that sends the client to another node', async (t) => {
  const { node, callback, get } = await setUp(t);
  const { id } = await node.client.create({ schedule: 'in 1 hour', callback });
  const waiting = get(`/tasks/${id}?wait=25s`).then(async (response) => [
    response.status,
    (await response.json()).code,
  ]);
  await get(`/tasks/${id}?wait=50ms`);
  await node.stop();
  assert.deepEqual(await waiting, [503, 'stopping']);
});

test('the output of a polling worker is stored or rejected like a response body, and the worker counts as a poller', async (t) => {
  const { node, callback, get } = await setUp(t);
  let polls = 0;
  const poll = async (fields: object) => {
    polls += 1;
    const body = JSON.stringify({ id: `w-${polls}`, worker: 'w', concurrency: 3, ...fields });
    const headers = { 'content-type': 'application/json' };
    return (await fetch(`${node.url}/v1/receivers/mail/poll`, { method: 'POST', headers, body })).json();
  };
  const run = async (output: string) => {
    const polled = poll({ take: 1, wait_ms: 20_000 });
    await node.client.create({ schedule: 'now', callback: { ...callback, url: 'xcron://mail/' } });
    const [{ lease, headers }] = (await polled).jobs;
    await poll({ results: [{ lease, status: 204, output }] });
    const { result, result_error } = await (await get(`/executions/${headers['webhook-id']}?wait=25s`)).json();
    return result_error ?? result;
  };
  assert.deepEqual(await run(`["${SECRET}"]`), [formatSecretReference('api')]);
  assert.equal(await run('1234'), 1234);
  assert.match(await run(JSON.stringify('é'.repeat(RESULT_BYTES_MAX / 2))), /more than 16384 bytes/);
  const { items } = await (await get('/targets')).json();
  assert.deepEqual(items[0].worker, { depth: 0, oldest_scheduled_at: null, pollers: 1, slots: 3 });
});

test('a result whose lease names an impossible task id is ignored', async (t) => {
  const { node, run } = await setUp(t);
  const results = [{ lease: '9999999999999999999-1.1.1.token', status: 500, text: 'failed' }];
  const response = await fetch(`${node.url}/v1/receivers/mail/poll`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ id: 'a', results }),
  });
  assert.deepEqual(await response.json(), { jobs: [], stop: [] });
  assert.equal(JSON.parse(await run('1')).result, 1);
});
