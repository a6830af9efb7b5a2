import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BULK_ACTION_BATCH_SIZE } from '../../../../../src/api/http/limits.ts';
import { createTestServer, jsonBodyOf, type TestServer } from '../../test-server.ts';

const RESPONSE = { kind: 'response', retryAfterMs: null, excerpt: null, startedAtMs: 1, endedAtMs: 2 } as const;

/** Creates a task with a single run, which ends with a 400 and so is not retried. */
async function createFailedTask(server: TestServer, tag: string, url: string) {
  const json = { schedule: '* * * * * *', tags: [tag], callback: { url } };
  const { id } = jsonBodyOf(await server.inject('POST', '/v1/tasks', { json }));
  server.clock.advance(1_000);
  server.node.fire(id as never, { ...RESPONSE, status: 400 });
  return id;
}

test('dead letters can be retried by target or individually, and a repeated bulk retry matches nothing', async () => {
  const server = createTestServer();
  const ids = [
    await createFailedTask(server, 'a', 'http://127.0.0.1:9000/x'),
    await createFailedTask(server, 'b', 'http://127.0.0.1:9000/y'),
    await createFailedTask(server, 'b', 'http://127.0.0.1:9001/y'),
  ];
  const retry = async (json: object) => jsonBodyOf(await server.inject('POST', '/v1/dead-letters/retry', { json }));
  assert.deepEqual(await retry({ filter: { target: 'http://127.0.0.1:9000/' }, dry_run: true }), {
    matched: 2,
    done: 0,
    next_cursor: null,
  });
  assert.equal((await retry({ filter: { target: 'http://127.0.0.1:9000/' } })).done, 2);
  assert.equal((await retry({ filter: { target: 'http://127.0.0.1:9000/' } })).matched, 0);
  assert.equal((await retry({ filter: { tag: 'a' } })).matched, 0);

  const one = `/v1/tasks/${ids[2]}/executions/1/retry`;
  assert.equal((await server.inject('POST', one)).status, 202);
  // The run is now waiting, and a waiting run can be retried too.
  assert.equal((await server.inject('POST', one)).status, 202);
  assert.equal(
    jsonBodyOf(await server.inject('POST', `/v1/tasks/${ids[2]}/executions/2/retry`)).code,
    'run_not_failed',
  );
});

test('a bulk retry reports its progress and a cursor when the node becomes unavailable midway', async () => {
  const server = createTestServer();
  for (let task = 0; task <= BULK_ACTION_BATCH_SIZE; task += 1)
    await createFailedTask(server, 'a', 'http://127.0.0.1:9000/x');
  const { read } = server.node;
  let lists = 0;
  Object.assign(server.node, {
    read: (...args: Parameters<typeof read>) =>
      args[0] === 'deadLetters' && ++lists === 2 ? { ok: false, reason: 'no_leader', retryAfterMs: 1 } : read(...args),
  });
  const retry = async (json: object) => jsonBodyOf(await server.inject('POST', '/v1/dead-letters/retry', { json }));
  const first = await retry({ filter: { all: true } });
  assert.equal(first.done, BULK_ACTION_BATCH_SIZE);
  assert.notEqual(first.next_cursor, null);
});

test('a bulk retry gives the reason for each dead letter that it skips', async () => {
  const server = createTestServer();
  const id = await createFailedTask(server, 'a', 'http://127.0.0.1:9000/x');
  await server.inject('DELETE', `/v1/tasks/${id}`);
  const response = await server.inject('POST', '/v1/dead-letters/retry', { json: { filter: { all: true } } });
  const { matched, done, refused, skipped } = JSON.parse(response.text);
  assert.deepEqual([matched, done, refused, skipped.length], [1, 0, undefined, 1]);
  assert.deepEqual([skipped[0].task_id, skipped[0].error.code], [id, 'task_finished']);
});

test('`target` selects the same runs among dead letters as among all runs, and ends at a boundary', async () => {
  const server = createTestServer();
  const urls = [
    'http://a:1812/orders/7?shop=1',
    'http://a:1812/orders/8?shop=12',
    'http://a:1812/orders-old',
    'http://a:18123/',
  ];
  for (const url of urls) await createFailedTask(server, 'a', url);
  const discard = (target: string) =>
    server.inject('POST', '/v1/dead-letters/discard', { json: { filter: { target }, dry_run: true } });
  const count = async (path: string, target: string) =>
    jsonBodyOf(await server.inject('GET', `/v1/${path}?target=${encodeURIComponent(target)}`)).items.length;
  const expected = {
    'http://a:1812': 3,
    'HTTP://A:1812/': 3,
    'http://a:1812/orders': 2,
    'http://a:1812/orders/*': 2,
    'http://a:181': 0,
  };
  for (const [target, runs] of Object.entries(expected)) {
    const counts = [await count('executions', target), await count('dead-letters/groups', target)];
    assert.deepEqual([...counts, jsonBodyOf(await discard(target)).matched], [runs, runs, runs], target);
  }
  for (const [target, runs] of [
    ['orders/7?shop=1', 1],
    ['orders?shop=1', 1],
    ['orders/8?shop=1', 0],
  ])
    assert.equal(jsonBodyOf(await discard(`http://a:1812/${target}`)).matched, runs, target);
  assert.match((await discard('http')).text, /must be a URL/);
  assert.match((await discard('mailto:ops@example.com')).text, /smtp:\/\/relay selects all mail/);
});

test('a filter by reason or error type omits the runs that have never failed', async () => {
  const server = createTestServer();
  const failed = await createFailedTask(server, 'a', 'http://a/');
  const json = { schedule: '* * * * * *', callback: { url: 'http://a/' } };
  const { id } = jsonBodyOf(await server.inject('POST', '/v1/tasks', { json }));
  server.clock.advance(1_000);
  server.node.fire(id as never, { ...RESPONSE, status: 204 });
  const list = async (query: string) =>
    jsonBodyOf(await server.inject('GET', `/v1/executions?${query}`)).items.map(({ task }) => task.id);
  assert.deepEqual([await list('error_type=-'), await list('reason=unknown')], [[failed], []]);
});
