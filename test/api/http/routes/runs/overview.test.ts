import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TSchema } from 'typebox';
import { Compile } from 'typebox/compile';
import type { TaskId } from '../../../../../src/tasks/task.ts';
import { assertProblem, createTestServer, jsonBodyOf, type TestServer } from '../../test-server.ts';

/** Creates three tasks: one healthy and two failing, one of them for two different reasons. */
async function seedTasks(server: TestServer): Promise<readonly string[]> {
  const ids: string[] = [];
  const task = async (name: string, url: string, statuses: readonly number[]): Promise<void> => {
    const json = { name, tags: [name], schedule: '* * * * *', callback: { url }, retry: { attempts: 1 } };
    const id = String(jsonBodyOf(await server.inject('POST', '/v1/tasks', { json })).id);
    ids.push(id);
    for (const status of statuses) {
      server.clock.advance(60_000);
      const times = { startedAtMs: server.clock.nowMs(), endedAtMs: server.clock.nowMs() };
      server.node.fire(id as TaskId, { kind: 'response', status, retryAfterMs: null, excerpt: null, ...times });
    }
  };
  await task('mail', 'https://mail.example.com/a', [200, 500, 500, 404]);
  await task('well', 'https://example.com/a', [500, 200]);
  await task('shop', 'https://shop.example.com/a', [200, 500]);
  return ids;
}

async function read<T>(server: TestServer, path: string): Promise<T> {
  const response = await server.inject('GET', path);
  assert.equal(response.status, 200, response.text);
  const route = server.http.routes.find((one) => one.path === path.split('?')[0] && one.method === 'GET');
  assert.ok(Compile(route?.success.schema as TSchema).Check(response.json), response.text);
  return response.json as T;
}

interface Page {
  readonly items: readonly {
    readonly name: string;
    readonly next_at: string;
    readonly failing_since: string;
    readonly recent_runs: readonly { readonly run: number; readonly status: number }[];
  }[];
  readonly next_cursor: string | null;
}

async function listNames(server: TestServer, query: string): Promise<readonly string[]> {
  const found: string[] = [];
  for (let cursor = ''; ;) {
    const page: Page = await read(server, `/v1/tasks?${query}${cursor}`);
    found.push(...page.items.map(({ name }) => name));
    if (page.next_cursor === null) return found;
    cursor = `&cursor=${page.next_cursor}`;
  }
}

test('failing=true lists the most recently failing tasks first, with their recent runs', async () => {
  const server = createTestServer();
  await seedTasks(server);
  const { items } = await read<Page>(server, '/v1/tasks?failing=true&runs=3');
  assert.deepEqual(
    items.map(({ name, recent_runs }) => [name, recent_runs.map(({ status }) => status)]),
    [
      ['shop', [500, 200]],
      ['mail', [404, 500, 500]],
    ],
  );
  assert.ok((items[0]?.failing_since ?? '') > (items[1]?.failing_since ?? ''));
  const { total, more } = await read<{ total: number; more: boolean }>(server, '/v1/tasks?failing=true&limit=1');
  assert.deepEqual([total, more], [2, false]);
  assert.deepEqual(await listNames(server, 'failing=true&limit=1'), ['shop', 'mail']);
  assert.deepEqual(await listNames(server, 'failing=true&tag=mail&limit=1'), ['mail']);
  assertProblem(await server.inject('GET', '/v1/tasks?runs=11'), 'validation_failed', '/runs');
  assertProblem(await server.inject('GET', '/v1/tasks?failing=true&cursor=x'), 'cursor_refused', '/cursor');
});

test('order=next lists scheduled tasks by their next run', async () => {
  const server = createTestServer();
  const json = { name: 'yearly', schedule: '0 0 1 1 *', callback: { url: 'https://example.com/a' } };
  const { id } = jsonBodyOf(await server.inject('POST', '/v1/tasks', { json }));
  await seedTasks(server);
  assert.deepEqual((await listNames(server, 'order=next&limit=1')).at(-1), 'yearly');
  assert.deepEqual(await listNames(server, 'order=next&name=SHOP'), ['shop']);
  await server.inject('POST', `/v1/tasks/${id}/pause`);
  assert.equal((await listNames(server, 'order=next')).length, 3);
});

test('search finds tasks by a substring of their callback URL', async () => {
  const server = createTestServer();
  await seedTasks(server);
  assert.deepEqual(await listNames(server, 'search=example.com/a&order=newest'), ['shop', 'well', 'mail']);
  assert.deepEqual(await listNames(server, 'search=//SHOP.&order=next'), ['shop']);
  assert.deepEqual(await listNames(server, 'search=//mail.&failing=true'), ['mail']);
  assertProblem(await server.inject('GET', `/v1/tasks?search=${'x'.repeat(301)}`), 'validation_failed', '/search');
});

interface Groups {
  readonly items: readonly {
    readonly task: { readonly name: string };
    readonly reason: string;
    readonly count: number;
  }[];
  readonly next_cursor: string | null;
}

test('dead letters are grouped by task and reason, and a group can be retried with the same filter', async () => {
  const server = createTestServer();
  await seedTasks(server);
  const groups = async (query = ''): Promise<readonly string[]> => {
    const { items } = await read<Groups>(server, `/v1/dead-letters/groups${query}`);
    return items.map(({ task, reason, count }) => `${task.name} ${count} × ${reason}`);
  };
  assert.deepEqual(await groups(), ['shop 1 × 500', 'well 1 × 500', 'mail 1 × 404', 'mail 2 × 500']);
  assert.deepEqual(await groups('?target=https://mail.example.com'), ['mail 1 × 404', 'mail 2 × 500']);
  assert.deepEqual(await groups('?reason=404'), ['mail 1 × 404']);
  const { items } = (await server.inject('GET', '/v1/dead-letters/groups')).json as { items: { last_at: string }[] };
  assert.deepEqual(await groups(`?from=${items[1]?.last_at}`), ['shop 1 × 500', 'well 1 × 500']);
  assert.deepEqual(await groups(`?to=${items[2]?.last_at}`), ['mail 2 × 500']);
  assertProblem(await server.inject('GET', '/v1/dead-letters/groups?from=today'), 'validation_failed', '/from');

  const first = await read<Groups>(server, '/v1/dead-letters/groups?limit=3');
  const rest = await read<Groups>(server, `/v1/dead-letters/groups?limit=3&cursor=${first.next_cursor}`);
  assert.deepEqual([rest.items.map(({ count }) => count), rest.next_cursor], [[2], null]);

  const retried = await server.inject('POST', '/v1/dead-letters/retry', {
    json: { filter: { name: 'mail', reason: '500' } },
  });
  assert.deepEqual(retried.json, { matched: 2, done: 2, next_cursor: null });
  assert.deepEqual(await groups('?name=mail'), ['mail 1 × 404']);
  const later = { filter: { from: items[0]?.last_at } };
  assert.equal(jsonBodyOf(await server.inject('POST', '/v1/dead-letters/retry', { json: later })).matched, 1);
});

test('the name filter for dead letters matches the key of an unnamed task', async () => {
  const server = createTestServer();
  const json = { schedule: '* * * * *', callback: { url: 'https://example.com/' }, retry: { attempts: 1 } };
  const { id } = jsonBodyOf(await server.inject('PUT', '/v1/tasks/key:nightly-report', { json }));
  server.clock.advance(60_000);
  const times = { startedAtMs: server.clock.nowMs(), endedAtMs: server.clock.nowMs() };
  server.node.fire(id as TaskId, { kind: 'response', status: 500, retryAfterMs: null, excerpt: null, ...times });
  const found = async (name: string) =>
    (await read<Groups>(server, `/v1/dead-letters/groups?name=${name}`)).items.length;
  assert.deepEqual([await found('REPORT'), await found('weekly')], [1, 0]);
});

test('the forecast and running endpoints return responses that match their schemas', async () => {
  const server = createTestServer();
  await seedTasks(server);
  const { minutes } = await read<{ minutes: readonly number[] }>(server, '/v1/schedule/forecast');
  assert.equal(minutes[100], 3);
  assert.deepEqual(await read(server, '/v1/running'), { items: [], more: false, running_count: 0, queued_count: 0 });
});
