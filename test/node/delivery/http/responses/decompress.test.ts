import assert from 'node:assert/strict';
import { test } from 'node:test';
import { constants, zstdCompressSync } from 'node:zlib';
import { decompress } from '../../../../../src/node/delivery/http/responses/decompress.ts';

const SKIPPABLE = Buffer.from('532a4d1802000000ffff', 'hex');
const decode = (...frames: Buffer[]) =>
  decompress({ bytes: Buffer.concat(frames), extent: 'whole' }, ['zstd'], 2 ** 20);

test('zstd frames of every header form are decoded in sequence, and a cut anywhere in one is noticed', async () => {
  for (const text of ['', '12345', 'ab'.repeat(200), 'c'.repeat(16_384), 'a'.repeat(300_000)])
    for (const checksum of [0, 1])
      for (const pledgedSrcSize of [undefined, text.length]) {
        const params = {
          [constants.ZSTD_c_checksumFlag]: checksum,
          [constants.ZSTD_c_contentSizeFlag]: Number(pledgedSrcSize !== undefined),
        };
        const frame = zstdCompressSync(text, { params, pledgedSrcSize });
        assert.deepEqual(await decode(SKIPPABLE, frame, frame), { bytes: Buffer.from(text + text), extent: 'whole' });
        // The first byte alone is the text "(", which passes for a body that a proxy has decoded.
        for (let end = 2; end < frame.length; end++)
          assert.equal((await decode(frame.subarray(0, end))).extent, 'damaged');
        assert.equal((await decode(frame, frame.subarray(0, -1))).extent, 'damaged');
      }
});

test('a zstd body of many tiny frames is read to its end', async () => {
  const frames = [...Array(10_000).fill(SKIPPABLE), zstdCompressSync('end')];
  assert.deepEqual(await decode(...frames), { bytes: Buffer.from('end'), extent: 'whole' });
});
