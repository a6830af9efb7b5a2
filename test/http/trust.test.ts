import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseJsonBody } from '../../src/http/requests/json-body.ts';
import { draftChanges } from '../../src/http/requests/task-draft.ts';
import { assertProblem, fieldsOf, serving } from './serving.ts';

const TASK = { schedule: '0 9 * * *', callback: { url: 'https://example.com/hook' } };
const DONE = 'https://example.com/done';

test('a signature is named, changed, and taken away; what cannot sign is refused', async () => {
  const at = serving();
  const created = fieldsOf(await at.ask('POST', '/v1/tasks', { json: { ...TASK, signature: 'billing' } }));
  assert.equal(created.signature, 'billing');
  const path = `/v1/tasks/${created.id}`;
  assert.equal(fieldsOf(await at.ask('PATCH', path, { json: { name: 'n' } })).signature, 'billing');
  assert.equal(fieldsOf(await at.ask('PATCH', path, { json: { signature: null } })).signature, null);
  for (const [method, to] of [
    ['POST', '/v1/tasks'],
    ['PATCH', path],
  ] as const) {
    const json = method === 'POST' ? { ...TASK, signature: 'absent' } : { signature: 'absent' };
    assertProblem(await at.ask(method, to, { json }), 'validation_failed', '/signature', /no secret "absent"/);
  }
});

test('a task that is put without its signature has none any more', async () => {
  const at = serving();
  const put = (fields: object) => at.ask('PUT', '/v1/tasks/key:a', { json: { ...TASK, ...fields } });
  await put({ signature: 'billing' });
  const told = await put({});
  assert.equal(told.headers['xcron-result'], 'changed');
  assert.equal(fieldsOf(told).signature, null);
});

test('who is told of failures and successes is said, changed, and taken away; what is no URL is refused', async () => {
  const at = serving();
  const told = { on_failure: { url: null }, on_success: { url: 'https://example.com/done' } };
  const created = fieldsOf(await at.ask('POST', '/v1/tasks', { json: { ...TASK, ...told } }));
  assert.deepEqual([created.on_failure, created.on_success], [told.on_failure, told.on_success]);
  const path = `/v1/tasks/${created.id}`;
  const json = { on_failure: { url: 'https://example.com/failed' }, on_success: null };
  const changed = fieldsOf(await at.ask('PATCH', path, { json }));
  assert.deepEqual([changed.on_failure, changed.on_success], [json.on_failure, null]);
  const malformed = { on_failure: { url: 'not a URL' } };
  assertProblem(await at.ask('PATCH', path, { json: malformed }), 'callback_url_refused', '/on_failure/url');
  assertProblem(await at.ask('PATCH', path, { json: { on_success: {} } }), 'validation_failed', '/on_success/url');
});

test('a call to who is told is changed member by member, and checked like a callback', async () => {
  const at = serving();
  const on_failure = { url: 'https://example.com/a', headers: { 'X-Team': 'ops', 'x-b': '1' }, format: 'chat' };
  const json = { ...TASK, on_failure: { ...on_failure, waiting: true, recovered: false }, on_success: { url: DONE } };
  const created = fieldsOf(await at.ask('POST', '/v1/tasks', { json }));
  assert.deepEqual([created.on_failure, created.on_success], [{ ...on_failure, waiting: true }, { url: DONE }]);
  const path = `/v1/tasks/${created.id}`;
  const changed = async (change: object) =>
    fieldsOf(await at.ask('PATCH', path, { json: { on_failure: change } })).on_failure;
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
  await at.ask('PATCH', path, { json: { on_failure: null } });
  for (const [wrong, code, field] of refusals) assertProblem(await at.ask('PATCH', path, { json: wrong }), code, field);
});

test('a URL that was copied with something around it is kept without that; inside, it is refused by name', async () => {
  const at = serving();
  const calls = (url: string) => ({ callback: { url }, on_failure: { url }, on_success: { url } });
  for (const around of [' ', '”', '\u200b\n']) {
    const created = fieldsOf(await at.ask('POST', '/v1/tasks', { json: { ...TASK, ...calls(DONE + around) } }));
    const { callback, on_failure, on_success } = created as Record<string, { url: string }>;
    assert.deepEqual([callback?.url, on_failure?.url, on_success?.url], [DONE, DONE, DONE]);
    const json = calls(`${around}${TASK.callback.url}${around}`);
    const changed = fieldsOf(await at.ask('PATCH', `/v1/tasks/${created.id}`, { json }));
    assert.equal((changed.callback as { url: string }).url, TASK.callback.url);
  }
  for (const [url, message] of [
    ['https://example.com/re\u200bport', /U\+200B, which cannot be seen/],
    ['https://example.com/“report', /U\+201C, a typographic quotation mark/],
    ['https://https://example.com/', /two beginnings/],
  ] as const) {
    for (const [field, call] of Object.entries(calls(url))) {
      const told = await at.ask('POST', '/v1/tasks', { json: { ...TASK, [field]: call } });
      assertProblem(told, 'callback_url_refused', `/${field}/url`, message);
    }
    const original = { type: 1, format: '1800000000', callback: { url } };
    assert.match((await at.ask('POST', '/xcron/createTask', { json: original })).text, message);
  }
});

test('a task that has an odd URL from an older version can be changed without it', async () => {
  const at = serving();
  await at.ask('POST', '/v1/tasks', { json: { ...TASK, on_failure: { url: DONE } } });
  const [task] = at.node.tasks.values();
  assert.ok(task);
  const url = 'https://example.com/re\u200bport';
  const { callback } = task.definition;
  const odd = { ...task, definition: { ...task.definition, callback: { ...callback, url }, onFailure: { url } } };
  const rules = { validateUrl: () => null, validateHeaders: () => [], validateSignature: () => null };
  for (const change of [{ method: 'PUT' }, { url }, { headers: { a: 'b' } }]) {
    const json = parseJsonBody(Buffer.from(JSON.stringify({ callback: change, on_failure: { format: 'chat' } })));
    const changes = json.ok ? draftChanges(json.value, odd, { timezone: 'UTC' }, rules) : json;
    assert.ok(changes.ok);
    assert.deepEqual([changes.value.callback?.url, changes.value.onFailure?.url], [url, url]);
  }
});
