import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import * as fc from 'fast-check';
import { canFragment, FrameReassembler, fragmentFrame } from '../../src/transport/fragments.ts';
import { FRAME_BYTES_MAX, PARTIAL_FRAMES_MAX } from '../../src/transport/limits.ts';
import { randomizedTest } from '../support/randomized.ts';

const frameOf = (length: number, first = 0): Uint8Array => Uint8Array.from({ length }, (_, at) => (first + at) % 251);
const FRAGMENT_BYTES_MIN = 256;

describe('frame fragmentation', () => {
  randomizedTest('a fragmented frame is reassembled for any frame length and fragment size', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 5_000 }),
        fc.integer({ min: FRAGMENT_BYTES_MIN, max: 2_000 }),
        (length, limit) => {
          const reassembler = new FrameReassembler();
          const frame = frameOf(length);
          const fragments = fragmentFrame(frame, 1, limit);
          assert.ok(fragments.every((fragment) => fragment.length <= limit));
          const results = fragments.map((fragment) => reassembler.reassemble('a', fragment));
          assert.deepEqual(results.slice(0, -1), Array(fragments.length - 1).fill(null));
          assert.deepEqual(Uint8Array.from(results.at(-1) ?? []), frame);
        },
      ),
    );
    assert.deepEqual([canFragment(FRAGMENT_BYTES_MIN), canFragment(FRAGMENT_BYTES_MIN - 1)], [true, false]);
  });

  test('interleaved fragments from several subjects and unfragmented messages do not mix', () => {
    const reassembler = new FrameReassembler();
    const a = fragmentFrame(frameOf(900), 1, 300);
    const b = fragmentFrame(frameOf(900, 7), 1, 300);
    const frames = a.flatMap((fragment, at) => [
      reassembler.reassemble('a', fragment),
      reassembler.reassemble('b', b[at] ?? new Uint8Array()),
      reassembler.reassemble('a', frameOf(20)),
    ]);
    assert.deepEqual(
      frames.flatMap((frame) => (frame === null ? [] : [frame.length])),
      [20, 20, 20, 900, 900, 20],
    );
  });

  test('a lost, duplicated or reordered fragment drops its frame but not the next one', () => {
    const fragments = fragmentFrame(frameOf(1_200), 1, 300);
    for (const [label, order] of [
      ['lost', [0, 2, 3, 4]],
      ['the first lost', [1, 2, 3, 4]],
      ['the last lost', [0, 1, 2, 3]],
      ['twice', [0, 1, 1, 2, 3, 4]],
      ['in another order', [0, 2, 1, 3, 4]],
    ] as const) {
      const reassembler = new FrameReassembler();
      for (const at of order) assert.equal(reassembler.reassemble('a', fragments[at] ?? new Uint8Array()), null, label);
      const next = fragmentFrame(frameOf(500), 2, 300).map((fragment) => reassembler.reassemble('a', fragment));
      assert.equal(next.at(-1)?.length, 500, label);
    }
  });

  test('reassembly limits the frame size and the number of incomplete frames', () => {
    const reassembler = new FrameReassembler();
    const [first, ...rest] = fragmentFrame(frameOf(FRAME_BYTES_MAX + 1), 1, FRAME_BYTES_MAX);
    for (const fragment of [first, ...rest])
      assert.equal(reassembler.reassemble('a', fragment ?? new Uint8Array()), null);
    const [begin, end] = fragmentFrame(frameOf(400), 1, 300);
    assert.ok(begin !== undefined && end !== undefined);
    for (let at = 0; at <= PARTIAL_FRAMES_MAX; at += 1) reassembler.reassemble(`${at}`, begin);
    assert.equal(reassembler.reassemble('0', end), null, 'the oldest incomplete frame must be evicted');
    assert.equal(reassembler.reassemble('1', end)?.length, 400);
  });
});
