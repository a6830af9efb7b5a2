import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Compile } from 'typebox/compile';
import { taskSchema } from '../../../../../src/api/http/responses/schemas.ts';
import { assertProblem, createTestServer, jsonBodyOf, type TestResponse, type TestServer } from '../../test-server.ts';

const TASK = { schedule: '*/5 * * * *', callback: { url: 'https://example.com/hook' } };
const PATH = '/v1/tasks/key:nightly-report';
const conforms = Compile(taskSchema);

const put = (server: TestServer, fields: object = {}, path = PATH, headers = {}): Promise<TestResponse> =>
  server.inject('PUT', path, { json: { ...TASK, ...fields }, headers });
const resultOf = ({ status, headers }: TestResponse) => [status, headers['xcron-result']];

test('PUT by key creates a task, replaces its fields, and reports unchanged for the same body', async () => {
  const server = createTestServer();
  const created = await put(server, { name: 'a', tags: ['x', 'y'] });
  assert.deepEqual(resultOf(created), [201, 'created']);
  assert.ok(conforms.Check(created.json), created.text);
  const { id, key } = jsonBodyOf(created);
  assert.equal(key, 'nightly-report');
  assert.equal(created.headers.location, `/v1/tasks/${id}`);

  const same = await put(server, { tags: ['y', 'x'], name: 'a', key: 'nightly-report', timezone: 'utc' });
  assert.deepEqual([...resultOf(same), same.text], [200, 'unchanged', created.text]);

  const changed = await put(server, { tags: ['x'] });
  assert.deepEqual(resultOf(changed), [200, 'changed']);
  assert.deepEqual([jsonBodyOf(changed).id, jsonBodyOf(changed).name, jsonBodyOf(changed).version], [id, null, 2]);
  assert.equal(server.node.tasks.size, 1);
});

test('every task route accepts a key in place of the ID', async () => {
  const server = createTestServer();
  const path = `/v1/tasks/key:${encodeURIComponent('Ärger / 100% ?#')}`;
  const { id } = jsonBodyOf(await put(server, {}, path));
  assert.equal(jsonBodyOf(await server.inject('GET', path)).id, id);
  assert.equal(jsonBodyOf(await server.inject('POST', `${path}/pause`)).state, 'paused');
  assert.deepEqual(resultOf(await put(server, { name: 'b' }, path)), [200, 'changed']);
  assert.equal(jsonBodyOf(await server.inject('GET', path)).state, 'paused', 'PUT does not resume a paused task');
  assert.equal(jsonBodyOf(await server.inject('POST', `${path}/resume`)).state, 'scheduled');
  assert.equal(jsonBodyOf(await server.inject('PATCH', path, { json: { name: 'c' } })).name, 'c');
  assert.equal((await server.inject('POST', `${path}/run`)).status, 202);
  for (const part of ['executions', 'executions/1', 'events'])
    assert.equal((await server.inject('GET', `${path}/${part}`)).status, 200, part);
  const name = 'key:Ärger / 100% ?#';
  const run = await server.inject('POST', '/v1/cluster/run-task', { json: { task_id: name } });
  assert.deepEqual([jsonBodyOf(run).task_id, jsonBodyOf(run).run_count], [id, 2], run.text);
  assertProblem(
    await server.inject('POST', '/v1/cluster/run-task', { json: { task_id: 'key:none' } }),
    'task_not_found',
  );
  assertProblem(await server.inject('GET', '/v1/events?task_id=key:none'), 'task_not_found');
  assert.equal(jsonBodyOf(await server.inject('DELETE', path)).state, 'cancelled');
  assert.equal(jsonBodyOf(await server.inject('GET', path)).id, id, 'a cancelled task is readable until it is purged');
  const next = await put(server, {}, path);
  assert.equal(next.status, 201);
  assert.notEqual(jsonBodyOf(next).id, id);
  const listed = jsonBodyOf(await server.inject('GET', `/v1/tasks?key=${encodeURIComponent('Ärger / 100% ?#')}`)).items;
  assert.equal((listed as unknown[]).length, 2);
});

test('creating a task with the key of an active task fails with key_taken and that task’s ID', async () => {
  const server = createTestServer();
  const first = await server.inject('POST', '/v1/tasks', { json: { ...TASK, key: 'a' } });
  assert.deepEqual([first.status, jsonBodyOf(first).key], [201, 'a']);
  const second = await server.inject('POST', '/v1/tasks', { json: { ...TASK, key: 'a' } });
  assertProblem(second, 'key_taken');
  assert.equal(jsonBodyOf(second).task_id, jsonBodyOf(first).id);
  await server.inject('DELETE', '/v1/tasks/key:a');
  assert.equal((await server.inject('POST', '/v1/tasks', { json: { ...TASK, key: 'a' } })).status, 201);
});

test('PUT honors If-Match with a version or with *', async () => {
  const server = createTestServer();
  assertProblem(await put(server, {}, PATH, { 'if-match': '*' }), 'version_mismatch');
  assertProblem(await put(server, {}, PATH, { 'if-match': '"1"' }), 'version_mismatch');
  await put(server);
  assertProblem(await put(server, { name: 'b' }, PATH, { 'if-match': '"2"' }), 'version_mismatch');
  assert.deepEqual(resultOf(await put(server, { name: 'b' }, PATH, { 'if-match': '"1"' })), [200, 'changed']);
  assert.deepEqual(resultOf(await put(server, { name: 'b' }, PATH, { 'if-match': '*' })), [200, 'unchanged']);
});

test('an invalid task key is rejected with a validation error', async () => {
  const server = createTestServer();
  for (const key of ['', ' a', 'a ', 'a\nb', 'k'.repeat(201), '\u0085'])
    assertProblem(await server.inject('POST', '/v1/tasks', { json: { ...TASK, key } }), 'validation_failed');
  assertProblem(
    await server.inject('POST', '/v1/tasks', { text: `{"key":"\\ud800",${JSON.stringify(TASK).slice(1)}` }),
    'validation_failed',
  );
  for (const name of ['12', 'key:', 'key:%20a', `key:${'k'.repeat(201)}`, 'nightly'])
    assertProblem(await put(server, {}, `/v1/tasks/${name}`), 'validation_failed');
  assertProblem(await put(server, { key: 'other' }), 'validation_failed');
  assertProblem(await server.inject('GET', '/v1/tasks/key:none'), 'task_not_found');
  assert.equal((await server.inject('POST', '/v1/tasks', { json: { ...TASK, key: '🌒'.repeat(200) } })).status, 201);
});
