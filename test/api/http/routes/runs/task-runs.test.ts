import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Compile } from 'typebox/compile';
import { pageSchema, taskSchema } from '../../../../../src/api/http/responses/schemas.ts';
import type { TaskId } from '../../../../../src/tasks/task.ts';
import { assertProblem, createTestServer, jsonBodyOf, type TestServer } from '../../test-server.ts';

/** Run-related parts of the task API: the timeout, the result of the last run, and running a task again. */

const task = Compile(taskSchema);
const tasks = Compile(pageSchema(taskSchema));
const SOON = '2027-01-01T00:00:01Z';
const CALLBACK = { url: 'https://example.com/hook' };
const times = { startedAtMs: 1, endedAtMs: 2 };
const responseOutcome = (status: number) =>
  ({ kind: 'response', status, retryAfterMs: null, excerpt: null, ...times }) as const;
const REFUSED = { kind: 'error', error: 'connect_refused', detail: '', sent: false, ...times } as const;

async function create(server: TestServer, fields: object = {}): Promise<TaskId> {
  const response = await server.inject('POST', '/v1/tasks', {
    json: { schedule: SOON, callback: CALLBACK, ...fields },
  });
  assert.equal(response.status, 201, response.text);
  return String(jsonBodyOf(response).id) as TaskId;
}

async function read(server: TestServer, id: string): Promise<Readonly<Record<string, unknown>>> {
  const response = await server.inject('GET', `/v1/tasks/${id}`);
  assert.ok(task.Check(response.json), response.text);
  return jsonBodyOf(response);
}

test('a task’s timeout is stored, can be updated, and must be within its limits', async () => {
  const server = createTestServer();
  const id = await create(server, { timeout: '120s' });
  assert.equal((await read(server, id)).timeout, '2m');
  const change = (timeout: unknown) => server.inject('PATCH', `/v1/tasks/${id}`, { json: { timeout } });
  assert.equal(jsonBodyOf(await change('90s')).timeout, '90s');
  assert.equal(jsonBodyOf(await server.inject('PATCH', `/v1/tasks/${id}`, { json: { name: 'x' } })).timeout, '90s');
  assert.equal(jsonBodyOf(await change('1h')).timeout, '1h');
  for (const bad of ['61m', '0s', '99ms', 30, '30', ''])
    assertProblem(await change(bad), 'validation_failed', '/timeout');
  assert.equal(jsonBodyOf(await change(null)).timeout, '30s');
  assert.equal(jsonBodyOf(await change('30s')).timeout, '30s');
});

test('last_run shows the latest run from its first attempt on, in single reads and in lists', async () => {
  const server = createTestServer();
  const id = await create(server, { retry: { attempts: 2, backoff: '0s', backoff_max: '0s' } });
  const other = await create(server, { schedule: '@daily' });
  const lastRun = async () => (await read(server, id)).last_run as Readonly<Record<string, unknown>> | null;
  assert.equal(await lastRun(), null);
  server.clock.advance(1_000);
  server.node.fire(id, REFUSED);
  const run = { id: `${id}-${Date.parse(SOON)}`, scheduled_at: '2027-01-01T00:00:01.000Z' };
  assert.deepEqual(await lastRun(), {
    ...run,
    state: 'waiting',
    ended_at: null,
    status: null,
    error: 'connect_refused',
    attempts: 1,
  });
  server.node.fire(id, responseOutcome(503));
  const { state, last_run: ended } = await read(server, id);
  assert.deepEqual(
    { state, ended },
    {
      state: 'completed',
      ended: {
        ...run,
        state: 'failed',
        ended_at: '2027-01-01T00:00:01.000Z',
        status: 503,
        error: null,
        attempts: 2,
      },
    },
  );
  const page = await server.inject('GET', '/v1/tasks');
  assert.ok(tasks.Check(page.json), page.text);
  const { items } = page.json as { items: { id: string; last_run: { state: string } | null }[] };
  assert.deepEqual(
    items.map((item) => [item.id, item.last_run?.state]),
    [
      [id, 'failed'],
      [other, undefined],
    ],
  );
});

test('a completed task can be run again repeatedly, each time as a new execution', async () => {
  const server = createTestServer();
  const id = await create(server);
  server.clock.advance(1_000);
  server.node.fire(id, responseOutcome(400));
  for (const [run, status, state] of [
    [2, 400, 'failed'],
    [3, 200, 'succeeded'],
  ] as const) {
    server.clock.advance(60_000);
    const response = await server.inject('POST', `/v1/tasks/${id}/run`);
    assert.equal(response.status, 202, response.text);
    const { state: open, finished_at: none, version, last_run: last } = jsonBodyOf(response);
    assert.deepEqual([open, none, version], ['scheduled', null, 1]);
    assert.equal((last as { id: string }).id, `${id}-run-${run}`);
    server.node.fire(id, responseOutcome(status));
    const after = await read(server, id);
    assert.equal(after.state, 'completed');
    assert.equal(after.finished_at, new Date(server.clock.nowMs()).toISOString());
    assert.equal((after.last_run as { state: string }).state, state);
  }
  const version = { headers: { 'if-match': '"2"' } };
  assertProblem(await server.inject('POST', `/v1/tasks/${id}/run`, version), 'version_mismatch');
  assertProblem(await server.inject('DELETE', `/v1/tasks/${id}`), 'task_finished');
});

test('a string body is stored as text by /v1 and as verbatim JSON by the createTask API', async () => {
  const server = createTestServer();
  const storedBody = (id: string) => {
    const { body, isText } = server.node.tasks.get(id as TaskId)?.definition.callback ?? {};
    return { body, isText };
  };
  const body = 'a=1&b=2';
  const id = await create(server, { callback: { ...CALLBACK, body } });
  assert.deepEqual(storedBody(id), { body: '"a=1&b=2"', isText: true });
  assert.equal(((await read(server, id)).callback as { body: string }).body, body);
  await server.inject('PATCH', `/v1/tasks/${id}`, { json: { callback: { headers: { 'x-a': '1' } } } });
  assert.deepEqual(storedBody(id), { body: '"a=1&b=2"', isText: true });
  await server.inject('PATCH', `/v1/tasks/${id}`, { json: { callback: { body: { a: 1 } } } });
  assert.deepEqual(storedBody(id), { body: '{"a":1}', isText: undefined });
  const text = `{"schedule":"@daily","callback":{"url":"https://example.com/","body":"\\ud800"}}`;
  assertProblem(await server.inject('POST', '/v1/tasks', { text }), 'validation_failed', '/callback/body');

  const original = { type: 1, format: '* * * * *', callback: { url: 'https://example.com/', body: 'hello' } };
  const response = await server.inject('POST', '/xcron/createTask', { json: original });
  const { task_id: originalId } = jsonBodyOf(response).data as { task_id: string };
  assert.deepEqual(storedBody(originalId), { body: '"hello"', isText: undefined });
});
