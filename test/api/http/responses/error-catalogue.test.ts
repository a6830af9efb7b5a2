import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ERROR_CATALOGUE, ERROR_CODES } from '../../../../src/api/http/responses/error-catalogue.ts';

test('every error catalogue entry has well-formed texts, an error status and a legacy number from 1000 to 1099', () => {
  for (const code of ERROR_CODES) {
    const { number, status, title, meaning, remedy } = ERROR_CATALOGUE[code];
    assert.match(code, /^[a-z]+(?:_[a-z0-9]+)*$/);
    assert.ok(number >= 1000 && number <= 1099, code);
    assert.ok(status >= 400 && status < 600, code);
    assert.doesNotMatch(title, /\.$/, code);
    for (const text of [meaning, remedy]) assert.match(text, /^[A-Z].*\.$/s, code);
  }
});

test('the error numbers of the original API are unchanged', () => {
  const numberOf = (code: keyof typeof ERROR_CATALOGUE): number => ERROR_CATALOGUE[code].number;
  assert.deepEqual(
    [
      numberOf('json_malformed'),
      numberOf('schedule_refused'),
      numberOf('instant_past'),
      numberOf('callback_url_refused'),
      numberOf('no_leader'),
      numberOf('outcome_unknown'),
      numberOf('type_refused'),
    ],
    [1000, 1001, 1002, 1003, 1004, 1005, 1020],
  );
});
