import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { extractRawJson } from '../../src/lib/text/json-span.ts';
import { prettyPrintJson } from '../../src/ui/api/json-text.ts';
import { randomizedTest } from '../support/randomized.ts';

describe('token-level JSON functions', () => {
  test('extractRawJson returns the exact source text of a nested member', () => {
    const body = '{ "2":1, "1": 1.0, "k":[ 289057701458138645, "}\\"" ], "k":4 }';
    const response = `{"name":"body\\":{","body":"not this","callback":{"headers":{"body":"nor this"},"body":${body}},"x":[1]}`;
    assert.equal(extractRawJson(response, ['callback', 'body']), body);
    assert.equal(extractRawJson(response, ['callback', 'none']), null);
    assert.equal(extractRawJson(response, ['none', 'body']), null);
    for (const value of ['null', '"a:b"', '-1e3', '[]', '{}'])
      assert.equal(extractRawJson(`{"callback": {"body" : ${value} } }`, ['callback', 'body']), value);
  });

  test('prettyPrintJson does not backtrack exponentially on an unterminated string', () => {
    const unterminated = 'x'.repeat(1_000);
    // The result for invalid JSON does not matter, but the function must terminate.
    assert.equal(prettyPrintJson(`"${unterminated}`), unterminated);
  });

  test('prettyPrintJson puts one member on each line and preserves the tokens', () => {
    assert.equal(
      prettyPrintJson('{"a":1.0,"a":[],"b":[{},2]}'),
      '{\n  "a": 1.0,\n  "a": [],\n  "b": [\n    {},\n    2\n  ]\n}',
    );
    assert.equal(prettyPrintJson('"a, {b}: c"'), '"a, {b}: c"');
  });

  randomizedTest('prettyPrintJson matches JSON.stringify on canonical JSON', async () => {
    await fc.assert(
      fc.property(fc.json(), (text) => {
        const value = JSON.parse(text);
        assert.equal(prettyPrintJson(JSON.stringify(value)), JSON.stringify(value, null, 2));
        assert.equal(extractRawJson(`{"a":{"b":${text}}}`, ['a', 'b']), text);
      }),
    );
  });
});
