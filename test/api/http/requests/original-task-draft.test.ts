import assert from 'node:assert/strict';
import { test } from 'node:test';
import { draftLegacyTask } from '../../../../src/api/http/requests/task-draft.ts';
import type { CallbackRules } from '../../../../src/node/delivery/validate-callback.ts';

const RULES: CallbackRules = {
  validateUrl: (url) => (url.startsWith('http') ? null : 'not a URL'),
  validateHeaders: () => [],
  validateSignature: () => null,
};
const draftWithCallback = (callback: string) =>
  draftLegacyTask(`{"task_id":"1","callback":${callback}}`, '4102444800', { timezone: 'UTC' }, RULES);

test('a migrated legacy task keeps its body verbatim, or gets null if it had none', () => {
  const [withBody, withoutBody] = ['{"url":"http://a/","data":{"n":1.0}}', '{"url":"http://a/"}'].map(
    draftWithCallback,
  );
  assert.deepEqual(
    [withBody?.ok && withBody.value.callback.body, withoutBody?.ok && withoutBody.value.callback.body],
    ['{"n":1.0}', 'null'],
  );
});

test('a legacy task without a usable URL yields an error message instead of throwing', () => {
  for (const callback of ['{"url":null}', '{"url":["http://a/"]}', '{}', 'null']) {
    const draft = draftWithCallback(callback);
    assert.match(draft.ok ? 'accepted' : draft.error, /not a URL/, callback);
  }
});

test('the URL of a migrated legacy task is kept unchanged, even with unusual characters', () => {
  for (const url of ['http://a/re\u200bport', 'http://a/x”', 'http://a/a–b']) {
    const draft = draftWithCallback(JSON.stringify({ url }));
    assert.equal(draft.ok && draft.value.callback.url, url);
  }
});
