import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseOriginalApiBody } from '../../../../src/api/http/requests/original-body.ts';

test('the createTask API ignores any text after the JSON, but no invalid byte in it', () => {
  for (const rest of ['\0', '"open', '/* open', ',]', '"\\x"']) {
    const body = parseOriginalApiBody(Buffer.from(`{"type":1}${rest}`));
    assert.equal(body.ok && body.value.text, '{"type":1}', rest);
  }
  assert.equal(parseOriginalApiBody(Buffer.from('{"type":"é"}\0', 'latin1')).ok, false);
});
