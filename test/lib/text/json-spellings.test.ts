import assert from 'node:assert/strict';
import { test } from 'node:test';
import { findJsonExcerpt, listJsonSpellings } from '../../../src/lib/text/json-spellings.ts';

const COMPACT = '{"to":"Smith, Ann: home","order":90417,"items":[1,2]}';
const SPACED = '{"to": "Smith, Ann: home", "order": 90417, "items": [1, 2]}';

test('a piece of JSON is found whether or not it or the body has spaces after separators', () => {
  for (const text of [
    '"order": 90417',
    '"order":90417',
    'order": 90417',
    '[1, 2]',
    '"to": "Smith, Ann',
    '"to": "Smith, Ann: home",\n  "order": 90417',
  ])
    for (const body of [COMPACT, SPACED]) assert.ok(findJsonExcerpt(body, text), `${text} in ${body}`);
});

test('the spaces of plain text and of strings are significant', () => {
  assert.deepEqual(listJsonSpellings('Smith, Ann'), ['Smith, Ann']);
  assert.equal(findJsonExcerpt(COMPACT, '"Smith,Ann'), undefined);
});

test('an excerpt keeps the spelling of the body, and marks where it is cut', () => {
  const padding = 'x'.repeat(40);
  assert.match(findJsonExcerpt(`["${padding}M\\u00FCller (a)${padding}"]`, 'müller (A)') ?? '', /^…x{16}M.+\)x{16}…$/);
  assert.equal(findJsonExcerpt('{"id":157819915468800001}', '468800001'), '{"id":157819915468800001}');
});
