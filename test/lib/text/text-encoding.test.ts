import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeText, findEncoding, UNDECODABLE_MARKER } from '../../../src/lib/text/text-encoding.ts';

const decode = (hex: string, label: string): string => decodeText(Buffer.from(hex, 'hex'), findEncoding(label));

test('Windows code pages are known by their numbers, with their vendor characters', () => {
  assert.equal(decode('8f6a93fa8740', 'cp932'), '祝日①');
  assert.equal(decode('b2b9b0e08140', 'CP936'), '补班丂');
  assert.equal(decode('b0f8c8dec0cf', 'cp949'), '공휴일');
  assert.equal(decode('b8c9af5af9d6', 'cp950'), '補班碁');
  assert.equal(decode('938094', 'cp1252'), '“€”');
  assert.equal(findEncoding('cp931'), undefined);
});

test('a syllable that only code page 949 has is never silently misread', () => {
  const text = decode('8c63', 'cp949');
  assert.ok(text === '똠' || text.includes(UNDECODABLE_MARKER), JSON.stringify(text));
});
