import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertProblem, createTestServer, jsonBodyOf, type TestResponse, type TestServer } from './test-server.ts';

const TASK = { schedule: '*/5 * * * *', callback: { url: 'https://example.com/hook' } };

const put = (server: TestServer, path: string, fields: object = {}): Promise<TestResponse> =>
  server.inject('PUT', `/v1${path}`, { json: { ...TASK, ...fields } });
const idsIn = (response: TestResponse): unknown[] =>
  (jsonBodyOf(response).items as { id: unknown }[]).map(({ id }) => id);

test('the same task key identifies a separate task in each namespace, and a further task outside any namespace', async () => {
  const server = createTestServer();
  const paths = ['/tasks', '/namespaces/mail/tasks', '/namespaces/billing/tasks'];
  const ids = [];
  for (const path of paths) {
    const created = await put(server, `${path}/key:cleanup`, { name: path });
    assert.equal(created.status, 201, created.text);
    ids.push(jsonBodyOf(created).id);
  }
  assert.equal(new Set(ids).size, 3);
  for (const [index, path] of paths.entries()) {
    const read = jsonBodyOf(await server.inject('GET', `/v1${path}/key:cleanup`));
    assert.deepEqual([read.id, read.name, read.key], [ids[index], path, 'cleanup']);
    assert.equal((await put(server, `${path}/key:cleanup`, { name: path })).headers['xcron-result'], 'unchanged');
    assert.deepEqual(idsIn(await server.inject('GET', `/v1${path}?key=cleanup`)), [ids[index]]);
  }
  assert.deepEqual(idsIn(await server.inject('GET', '/v1/tasks')), ids, 'lists without a namespace have all tasks');
  assert.deepEqual(idsIn(await server.inject('GET', '/v1/namespaces/mail/tasks')), [ids[1]]);
  assertProblem(await server.inject('GET', `/v1/namespaces/mail/tasks/${ids[2]}`), 'task_not_found');
  assert.equal(jsonBodyOf(await server.inject('GET', `/v1/tasks/${ids[2]}`)).namespace, 'billing');
  assertProblem(await server.inject('GET', '/v1/namespaces/b%C3%A4r/tasks'), 'validation_failed');
});

test('a task stays in its namespace when its key changes', async () => {
  const server = createTestServer();
  const { id } = jsonBodyOf(await put(server, '/namespaces/mail/tasks/key:a'));
  assert.equal((await put(server, '/tasks/key:b')).status, 201);
  const changed = await server.inject('PATCH', `/v1/tasks/${id}`, { json: { key: 'b' } });
  assert.equal(changed.status, 200, changed.text);
  assert.equal(jsonBodyOf(await server.inject('GET', '/v1/namespaces/mail/tasks/key:b')).id, id);
  assertProblem(await server.inject('GET', '/v1/namespaces/mail/tasks/key:a'), 'task_not_found');
});

test('idempotency keys are scoped to their namespace', async () => {
  const server = createTestServer();
  const create = (path: string, name: string) =>
    server.inject('POST', `/v1${path}`, { json: { ...TASK, name }, headers: { 'idempotency-key': 'one' } });
  const first = await create('/namespaces/mail/tasks', 'a');
  const other = await create('/namespaces/billing/tasks', 'b');
  assert.deepEqual([first.status, other.status], [201, 201], other.text);
  assert.equal(jsonBodyOf(await create('/namespaces/mail/tasks', 'a')).id, jsonBodyOf(first).id);
});

test('a namespace-scoped token works only on paths of its own namespace, and its pagination cursors are encrypted', async () => {
  const server = createTestServer({ token: 'admin' });
  const { inject } = server;
  const admin = { authorization: 'Bearer admin' };
  const tokenFor = async (namespace: string) => {
    const response = await inject('POST', '/v1/tokens', {
      headers: admin,
      json: { name: namespace, role: 'editor', namespace },
    });
    assert.equal(response.status, 201, response.text);
    return { authorization: `Bearer ${jsonBodyOf(response).token}` };
  };
  const mail = await tokenFor('mail');
  const billing = await tokenFor('billing');
  const billingTasks = '/v1/namespaces/billing/tasks';
  const mailTasks = '/v1/namespaces/mail/tasks';
  const put = (path: string, headers: object) => inject('PUT', path, { headers: { ...headers }, json: TASK });
  const hidden = jsonBodyOf(await put(`${billingTasks}/key:cleanup`, billing)).id;
  const outside = jsonBodyOf(await put('/v1/tasks/key:cleanup', admin)).id;
  for (const key of ['cleanup', 'report', 'digest'])
    assert.equal((await put(`${mailTasks}/key:${key}`, mail)).status, 201, 'the key is free here');

  assertProblem(await put(`${billingTasks}/key:cleanup`, mail), 'forbidden');
  assertProblem(await put('/v1/tasks/key:other', mail), 'namespace_refused');
  assertProblem(await inject('POST', '/v1/tasks', { headers: mail, json: TASK }), 'namespace_refused');
  for (const path of ['/tasks/key:cleanup', '/tasks?key=cleanup', '/events?task_id=key:cleanup'])
    assertProblem(await inject('GET', `/v1${path}`, { headers: mail }), 'namespace_refused');
  assertProblem(await inject('DELETE', '/v1/tasks/key:cleanup', { headers: mail }), 'namespace_refused');
  for (const id of [hidden, outside]) {
    assertProblem(await inject('GET', `/v1/tasks/${id}`, { headers: mail }), 'task_not_found');
    assertProblem(await inject('DELETE', `/v1/tasks/${id}`, { headers: mail }), 'task_not_found');
  }
  const cancelled = await inject('POST', '/v1/tasks/bulk/cancel', { headers: mail, json: { filter: { all: true } } });
  assert.equal(jsonBodyOf(cancelled).matched ?? jsonBodyOf(cancelled).done, 3, cancelled.text);
  assert.equal(jsonBodyOf(await inject('GET', `/v1/tasks/${hidden}`, { headers: admin })).state, 'scheduled');

  const first = await inject('GET', `${mailTasks}?limit=2`, { headers: mail });
  const cursor = String(jsonBodyOf(first).next_cursor);
  assert.doesNotMatch(Buffer.from(cursor, 'base64url').toString('latin1'), /tasks|dGFza3M/, 'the cursor is encrypted');
  const next = (headers: object) => inject('GET', `${mailTasks}?limit=2&cursor=${cursor}`, { headers: { ...headers } });
  assert.equal(idsIn(await next(mail)).length, 1);
  assertProblem(await next(admin), 'cursor_refused');
});

for (const path of ['/v1/health', '/v1/schedule/upcoming'])
  test(`a namespace-scoped token may ask ${path} only about its own namespace`, async () => {
    const { inject } = createTestServer({ token: 'admin' });
    const created = await inject('POST', '/v1/tokens', {
      headers: { authorization: 'Bearer admin' },
      json: { name: 'mail', role: 'viewer', namespace: 'mail' },
    });
    const headers = { authorization: `Bearer ${jsonBodyOf(created).token}` };
    assertProblem(await inject('GET', `${path}?namespace=billing`, { headers }), 'forbidden');
    const own = await inject('GET', `${path}?namespace=mail`, { headers });
    assert.equal(own.status, 200, own.text);
  });
