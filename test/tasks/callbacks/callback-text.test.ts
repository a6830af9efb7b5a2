import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toStoredBody, toWirePayload } from '../../../src/tasks/callbacks/callback-text.ts';
import type { Callback } from '../../../src/tasks/task.ts';

/** Returns the body and content type that the target receives if the body was given as this string. */
function sent(text: string, type?: string): { readonly body: string | null; readonly type: string | undefined } {
  const headers: Callback['headers'] = type === undefined ? {} : { 'Content-Type': type };
  const { headers: out, body } = toWirePayload({
    url: 'http://a.test/',
    method: 'POST',
    headers,
    ...toStoredBody(text, JSON.stringify(text), headers),
  });
  return { body, type: out['Content-Type'] ?? out['content-type'] };
}

const TEXT = 'text/plain; charset=utf-8';
const FORM = 'application/x-www-form-urlencoded';

test('a string body is sent as text, with the content type from the headers or text/plain', () => {
  assert.deepEqual(sent('a=1&b=2'), { body: 'a=1&b=2', type: TEXT });
  assert.deepEqual(sent('a=1&b=2', FORM), { body: 'a=1&b=2', type: FORM });
  assert.deepEqual(sent('{"a":1}', 'text/plain'), { body: '{"a":1}', type: 'text/plain' });
  assert.deepEqual(sent('"quoted"\n\u00e9'), { body: '"quoted"\n\u00e9', type: TEXT });
  assert.deepEqual(sent('42'), { body: '42', type: TEXT });
  assert.deepEqual(sent('{not JSON}'), { body: '{not JSON}', type: TEXT });
  assert.deepEqual(sent(''), { body: '', type: TEXT });
});

test('a double-encoded JSON object or array is sent as JSON', () => {
  assert.deepEqual(sent('{"a":1.0}'), { body: '{"a":1.0}', type: undefined });
  assert.deepEqual(sent(' [1]', 'application/json'), { body: ' [1]', type: 'application/json' });
});

test('a string body is sent as a JSON string when the content type is JSON', () => {
  for (const type of ['application/json', 'application/json; charset=utf-8', 'application/problem+json'])
    assert.deepEqual(sent('hello', type), { body: '"hello"', type });
});

test('a body stored by an earlier version is sent unchanged, regardless of the content type', () => {
  const callback: Callback = { url: 'http://a.test/', method: 'POST', headers: {}, body: '"hello"' };
  assert.deepEqual(toWirePayload(callback), callback);
  for (const body of ['"hello"', '{"a":"b"}', '[1]', '1.0', 'null', null])
    assert.equal(toWirePayload({ ...callback, headers: { 'content-type': FORM }, body }).body, body);
});
