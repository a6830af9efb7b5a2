import assert from 'node:assert/strict';
import { test } from 'node:test';
import { draftKept } from '../../../src/http/requests/task-draft.ts';
import type { CallbackRules } from '../../../src/node/sending/callback-guard.ts';

const RULES: CallbackRules = {
  validateUrl: (url) => (url.startsWith('http') ? null : 'not a URL'),
  validateHeaders: () => [],
  validateSignature: () => null,
};
const drafted = (callback: string) =>
  draftKept(`{"task_id":"1","callback":${callback}}`, '4102444800', { timezone: 'UTC' }, RULES);

test('a task of the original keeps its body as it was written, and null if it had none', () => {
  const [kept, without] = ['{"url":"http://a/","data":{"n":1.0}}', '{"url":"http://a/"}'].map(drafted);
  assert.deepEqual(
    [kept?.ok && kept.value.callback.body, without?.ok && without.value.callback.body],
    ['{"n":1.0}', 'null'],
  );
});

test('a task without a usable URL is refused in words, and keeps no other task back', () => {
  for (const callback of ['{"url":null}', '{"url":["http://a/"]}', '{}', 'null']) {
    const draft = drafted(callback);
    assert.match(draft.ok ? 'accepted' : draft.error, /not a URL/, callback);
  }
});

test('a URL of the original is called as it was, whatever stands in it', () => {
  for (const url of ['http://a/re\u200bport', 'http://a/x”', 'http://a/a–b']) {
    const draft = drafted(JSON.stringify({ url }));
    assert.equal(draft.ok && draft.value.callback.url, url);
  }
});
