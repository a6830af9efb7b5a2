import assert from 'node:assert/strict';
import { test } from 'node:test';
import { packBatch, unpackBatch } from '../../src/transport/batch-codec.ts';
import { readMark, shortenMark } from '../../src/transport/leader-mark.ts';

test("a batch keeps its leader's mark", () => {
  for (const scheduling of [undefined, { term: 2, sinceMs: 0, throughMs: 900 }])
    for (const mark of [
      undefined,
      null,
      { term: 1, throughMs: 5 },
      { term: 2, throughMs: 800 },
      { term: 2, throughMs: 900 },
    ]) {
      const led = mark && shortenMark(mark, scheduling);
      const { headerJson } = packBatch({}, 'i', { raft: [], notes: [], clockMs: 1, clusterMs: 1, scheduling, led });
      const frame = { head: JSON.parse(headerJson), bytes: new Uint8Array() };
      assert.deepEqual(readMark(unpackBatch(frame, 'n1/i', 'n2').batch), mark ?? null);
    }
});
