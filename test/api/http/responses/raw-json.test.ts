import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Type } from 'typebox';
import { appendMembers } from '../../../../src/api/http/responses/checked-json.ts';
import { optionalRawJson, RawJson, serializeJson } from '../../../../src/api/http/responses/raw-json.ts';

test('raw JSON is embedded byte for byte at any depth', () => {
  const text = '{ "id": 12345678901234567890, "id": 1.0, "name": "\\u00e9" }';
  assert.equal(serializeJson({ items: [{ body: new RawJson(text) }] }), `{"items":[{"body":${text}}]}`);
});

test('the values around raw JSON are serialized like JSON.stringify', () => {
  const around = (value: unknown) => ({ 'a"b': '\n', absent: undefined, list: [undefined, value, { text: '1' }] });
  assert.equal(serializeJson(around(new RawJson('7'))), JSON.stringify(around(7)));
});

test('a missing body is omitted, and the body null is kept', () => {
  assert.equal(appendMembers(Type.Unknown(), '{"id":1}', { body: optionalRawJson(null) }), '{"id":1}');
  assert.equal(appendMembers(Type.Unknown(), '{"id":1}', { body: optionalRawJson('null') }), '{"id":1,"body":null}');
});
