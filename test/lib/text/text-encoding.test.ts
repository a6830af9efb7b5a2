import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeText, findEncoding, findUndecodable } from '../../../src/lib/text/text-encoding.ts';

const decode = (hex: string, label: string): string => decodeText(Buffer.from(hex, 'hex'), findEncoding(label));

test('Windows code pages are known by their numbers, with their vendor characters', () => {
  assert.equal(decode('8f6a93fa8740', 'cp932'), '祝日①');
  assert.equal(decode('b2b9b0e08140', 'CP936'), '补班丂');
  assert.equal(decode('b0f8c8dec0cf', 'cp949'), '공휴일');
  assert.equal(decode('b8c9af5af9d6', 'cp950'), '補班碁');
  assert.equal(decode('938094', 'cp1252'), '“€”');
  assert.equal(findEncoding('cp931'), undefined);
});

test('the syllables that code page 949 adds to EUC-KR are decoded', () => assert.equal(decode('8c63', 'cp949'), '똠'));

test('a label without a decoder is unknown', () =>
  assert.deepEqual(['utf8mb4', 'iso-2022-kr', ''].map(findEncoding), [undefined, undefined, undefined]));

test('invalid bytes and NUL are undecodable, and U+FFFD in valid Unicode is not', () => {
  const find = (bytes: Buffer): number | null => findUndecodable(decodeText(bytes), bytes);
  assert.equal(find(Buffer.from('caf\ufffd')), null);
  assert.equal(find(Buffer.from('\ufeffcaf\ufffd', 'utf16le')), null);
  assert.equal(find(Buffer.from('café', 'latin1')), 3);
  assert.equal(find(Buffer.from('\ufeffcaf\ud800', 'utf16le')), 3);
  assert.equal(find(Buffer.from('cafe', 'utf16le')), 1);
  assert.equal(find(Buffer.from('fffe000063000000', 'hex')), 0);
});
