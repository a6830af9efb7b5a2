import assert from 'node:assert/strict';
import { test } from 'node:test';
import { constants, zstdCompressSync } from 'node:zlib';
import { decompress } from '../../../../../src/node/delivery/http/responses/decompress.ts';
import { splitZstdFrames } from '../../../../../src/node/delivery/http/responses/zstd-frames.ts';

const SKIPPABLE = Buffer.from('532a4d1802000000ffff', 'hex');
const decode = (...frames: Buffer[]) =>
  decompress({ bytes: Buffer.concat(frames), extent: 'whole' }, ['zstd'], 2 ** 20);

test('frames of every header form are decoded in sequence, and a cut anywhere in one is noticed', async () => {
  for (const text of ['', '12345', 'ab'.repeat(200), 'c'.repeat(16_384), 'a'.repeat(300_000)])
    for (const checksum of [0, 1])
      for (const pledgedSrcSize of [undefined, text.length]) {
        const params = {
          [constants.ZSTD_c_checksumFlag]: checksum,
          [constants.ZSTD_c_contentSizeFlag]: Number(pledgedSrcSize !== undefined),
        };
        const frame = zstdCompressSync(text, { params, pledgedSrcSize });
        const frames = [SKIPPABLE, frame, frame];
        assert.deepEqual(splitZstdFrames(Buffer.concat(frames)), frames);
        assert.deepEqual(await decode(...frames), { bytes: Buffer.from(text + text), extent: 'whole' });
        for (let end = 1; end < frame.length; end++) assert.equal(splitZstdFrames(frame.subarray(0, end)), null);
        assert.equal((await decode(frame, frame.subarray(0, -1))).extent, 'damaged');
      }
});

test('a body of many tiny frames takes a bounded number of writes', () => {
  const input = Buffer.concat(Array(10_000).fill(SKIPPABLE));
  const parts = splitZstdFrames(input);
  assert.equal(parts.length, 256);
  assert.deepEqual(Buffer.concat(parts), input);
});
