import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseJsonBody } from '../../../../src/api/http/requests/json-body.ts';

function describeParsed(bytes: Buffer): string {
  const parsed = parseJsonBody(bytes);
  return parsed.ok ? parsed.value.text : parsed.error.code;
}

test('a body has the same text in ASCII, UTF-8 and UTF-16', () => {
  for (const text of ['{"a":"~\x7f"}', '{"a":"é"}', '{"a":"日本"}']) {
    assert.equal(describeParsed(Buffer.from(text)), text);
    assert.equal(describeParsed(Buffer.from(`\ufeff${text}`)), text);
    assert.equal(describeParsed(Buffer.from(`\ufeff${text}`, 'utf16le')), text);
  }
});

test('a body in Latin-1, or in UTF-16 without a byte-order mark, is refused', () => {
  assert.equal(describeParsed(Buffer.from('{"a":"é"}', 'latin1')), 'json_not_utf8');
  // All of these bytes are ASCII.
  assert.equal(describeParsed(Buffer.from('{"a":1}', 'utf16le')), 'json_not_utf8');
});
