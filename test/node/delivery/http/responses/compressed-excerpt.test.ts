import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { brotliCompressSync, constants, deflateRawSync, deflateSync, gzipSync, zstdCompressSync } from 'node:zlib';
import { createCallbackRequest, createTestSender, sendAndWait } from '../sender-fixture.ts';
import { startHttpTarget } from '../test-servers.ts';

async function readExcerpt(t: TestContext, encoding: string, body: Buffer): Promise<string | null> {
  const target = await startHttpTarget(t, (_, response) => {
    response.writeHead(500, { 'content-encoding': encoding }).end(body);
  });
  const outcome = await sendAndWait(createTestSender(t), createCallbackRequest(target.url));
  assert.ok(outcome.kind === 'response' && outcome.status === 500, JSON.stringify(outcome));
  return outcome.excerpt;
}

const CODINGS: readonly (readonly [string, (body: Buffer) => Buffer])[] = [
  ['gzip', gzipSync],
  ['X-Gzip', gzipSync],
  ['deflate', deflateSync],
  ['deflate', deflateRawSync],
  ['br', (body) => brotliCompressSync(body, { params: { [constants.BROTLI_PARAM_QUALITY]: 2 } })],
  ['zstd', zstdCompressSync],
  ['gzip, zstd', (body) => zstdCompressSync(gzipSync(body))],
];

test('a compressed response is stored as text, and only its start is decoded', async (t) => {
  const bomb = Buffer.alloc(20_000_000, 'a');
  for (const [encoding, compress] of CODINGS) {
    assert.equal(await readExcerpt(t, encoding, compress(Buffer.from('no café'))), 'no café', encoding);
    assert.equal(await readExcerpt(t, encoding, compress(bomb)), `${'a'.repeat(1_017)}\n[…]`, encoding);
    assert.equal(await readExcerpt(t, encoding, compress(Buffer.alloc(0))), null, encoding);
  }
});

test('a truncated, mislabelled or corrupt body still yields the response', async (t) => {
  assert.equal(await readExcerpt(t, 'gzip', gzipSync('no database').subarray(0, -8)), 'no database\n[…]');
  for (const encoding of ['gzip', 'zstd', 'identity', 'utf-8'])
    assert.equal(await readExcerpt(t, encoding, Buffer.from('plain text')), 'plain text', encoding);
  assert.equal(await readExcerpt(t, 'gzip', Buffer.alloc(20, 0xff)), '(the compressed body cannot be decoded)');
  assert.equal(await readExcerpt(t, 'br', Buffer.alloc(0)), null);
});
