import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseJsonBody } from '../../../src/api/http/requests/json-body.ts';
import { draftTaskChanges } from '../../../src/api/http/requests/task-draft.ts';
import { assertProblem, createTestServer, jsonBodyOf } from './test-server.ts';

const TASK = { schedule: '0 9 * * *', callback: { url: 'https://example.com/hook' } };
const DONE = 'https://example.com/done';

test('a task’s signature can be set and cleared, and an unknown secret is rejected', async () => {
  const server = createTestServer();
  const created = jsonBodyOf(await server.inject('POST', '/v1/tasks', { json: { ...TASK, signature: 'billing' } }));
  assert.equal(created.signature, 'billing');
  const path = `/v1/tasks/${created.id}`;
  assert.equal(jsonBodyOf(await server.inject('PATCH', path, { json: { name: 'n' } })).signature, 'billing');
  assert.equal(jsonBodyOf(await server.inject('PATCH', path, { json: { signature: null } })).signature, null);
  for (const [method, to] of [
    ['POST', '/v1/tasks'],
    ['PATCH', path],
  ] as const) {
    const json = method === 'POST' ? { ...TASK, signature: 'absent' } : { signature: 'absent' };
    assertProblem(
      await server.inject(method, to, { json }),
      'validation_failed',
      '/signature',
      /secret "absent" does not exist/,
    );
  }
});

test('PUT without a signature removes the task’s signature', async () => {
  const server = createTestServer();
  const put = (fields: object) => server.inject('PUT', '/v1/tasks/key:a', { json: { ...TASK, ...fields } });
  await put({ signature: 'billing' });
  const response = await put({});
  assert.equal(response.headers['xcron-result'], 'changed');
  assert.equal(jsonBodyOf(response).signature, null);
});

test('on_failure and on_success can be set, changed and cleared, and invalid URLs are rejected', async () => {
  const server = createTestServer();
  const notifications = { on_failure: { url: null }, on_success: { url: 'https://example.com/done' } };
  const created = jsonBodyOf(await server.inject('POST', '/v1/tasks', { json: { ...TASK, ...notifications } }));
  assert.deepEqual([created.on_failure, created.on_success], [notifications.on_failure, notifications.on_success]);
  const path = `/v1/tasks/${created.id}`;
  const json = { on_failure: { url: 'https://example.com/failed' }, on_success: null };
  const changed = jsonBodyOf(await server.inject('PATCH', path, { json }));
  assert.deepEqual([changed.on_failure, changed.on_success], [json.on_failure, null]);
  const malformed = { on_failure: { url: 'not a URL' } };
  assertProblem(await server.inject('PATCH', path, { json: malformed }), 'callback_url_refused', '/on_failure/url');
  assertProblem(
    await server.inject('PATCH', path, { json: { on_success: {} } }),
    'validation_failed',
    '/on_success/url',
  );
});

test('a PATCH merges notification settings field by field, and validates them like a callback', async () => {
  const server = createTestServer();
  const on_failure = { url: 'https://example.com/a', headers: { 'X-Team': 'ops', 'x-b': '1' }, format: 'chat' };
  const json = { ...TASK, on_failure: { ...on_failure, waiting: true, recovered: false }, on_success: { url: DONE } };
  const created = jsonBodyOf(await server.inject('POST', '/v1/tasks', { json }));
  assert.deepEqual([created.on_failure, created.on_success], [{ ...on_failure, waiting: true }, { url: DONE }]);
  const path = `/v1/tasks/${created.id}`;
  const changed = async (change: object) =>
    jsonBodyOf(await server.inject('PATCH', path, { json: { on_failure: change } })).on_failure;
  const moved = { ...on_failure, url: 'https://example.com/b', waiting: true };
  assert.deepEqual(await changed({ url: moved.url }), moved);
  assert.deepEqual(await changed({ headers: { 'x-team': null }, recovered: true, waiting: null }), {
    ...{ url: moved.url, headers: { 'x-b': '1' }, format: 'chat', recovered: true },
  });
  assert.deepEqual(await changed({ headers: null, format: 'json', recovered: false }), { url: moved.url });
  assert.deepEqual(await changed({ url: null, format: 'chat' }), { url: null });
  const refusals = [
    [{ on_failure: { headers: { host: 'x' } } }, 'validation_failed', '/on_failure/url'],
    [{ on_success: { headers: { host: 'x' } } }, 'callback_headers_refused', '/on_success/headers/host'],
    [{ on_success: { recovered: true } }, 'validation_failed', '/on_success/recovered'],
    [{ on_success: { format: 'xml' } }, 'validation_failed', '/on_success/format'],
  ] as const;
  await server.inject('PATCH', path, { json: { on_failure: null } });
  for (const [wrong, code, field] of refusals)
    assertProblem(await server.inject('PATCH', path, { json: wrong }), code, field);
});

test('stray characters around a pasted URL are trimmed, and those inside it are rejected with an error that names them', async () => {
  const server = createTestServer();
  const calls = (url: string) => ({ callback: { url }, on_failure: { url }, on_success: { url } });
  for (const around of [' ', '”', '\u200b\n']) {
    const created = jsonBodyOf(
      await server.inject('POST', '/v1/tasks', { json: { ...TASK, ...calls(DONE + around) } }),
    );
    const { callback, on_failure, on_success } = created as Record<string, { url: string }>;
    assert.deepEqual([callback?.url, on_failure?.url, on_success?.url], [DONE, DONE, DONE]);
    const json = calls(`${around}${TASK.callback.url}${around}`);
    const changed = jsonBodyOf(await server.inject('PATCH', `/v1/tasks/${created.id}`, { json }));
    assert.equal((changed.callback as { url: string }).url, TASK.callback.url);
  }
  for (const [url, message] of [
    ['https://example.com/re\u200bport', /U\+200B, an invisible character/],
    ['https://example.com/“report', /U\+201C, a typographic quotation mark/],
    ['https://https://example.com/', /two schemes/],
  ] as const) {
    for (const [field, call] of Object.entries(calls(url))) {
      const response = await server.inject('POST', '/v1/tasks', { json: { ...TASK, [field]: call } });
      assertProblem(response, 'callback_url_refused', `/${field}/url`, message);
    }
    const original = { type: 1, format: '1800000000', callback: { url } };
    assert.match((await server.inject('POST', '/xcron/createTask', { json: original })).text, message);
  }
});

test('a task whose stored URL is no longer valid can still be updated', async () => {
  const server = createTestServer();
  await server.inject('POST', '/v1/tasks', { json: { ...TASK, on_failure: { url: DONE } } });
  const [task] = server.node.tasks.values();
  assert.ok(task);
  const url = 'https://example.com/re\u200bport';
  const { callback } = task.definition;
  const storedTask = {
    ...task,
    definition: { ...task.definition, callback: { ...callback, url }, onFailure: { url } },
  };
  const rules = { validateUrl: () => null, validateHeaders: () => [], validateSignature: () => null };
  for (const change of [{ method: 'PUT' }, { url }, { headers: { a: 'b' } }]) {
    const json = parseJsonBody(Buffer.from(JSON.stringify({ callback: change, on_failure: { format: 'chat' } })));
    const changes = json.ok ? draftTaskChanges(json.value, storedTask, { timezone: 'UTC' }, rules) : json;
    assert.ok(changes.ok);
    assert.deepEqual([changes.value.callback?.url, changes.value.onFailure?.url], [url, url]);
  }
});
