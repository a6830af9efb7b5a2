import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { Heap } from '../../../src/lib/collections/heap.ts';
import { randomizedTest } from '../../support/randomized.ts';

randomizedTest('a heap pops in sorted order after filtering and further pushes', async () => {
  await fc.assert(
    fc.property(fc.array(fc.nat(50)), fc.array(fc.nat(50)), fc.nat(50), (before, after, maximum) => {
      const heap = new Heap<number>((a, b) => a - b);
      for (const item of before) heap.push(item);
      heap.retain((item) => item <= maximum);
      for (const item of after) heap.push(item);
      const popped: number[] = [];
      for (let item = heap.pop(); item !== undefined; item = heap.pop()) popped.push(item);
      const expected = [...before.filter((item) => item <= maximum), ...after].sort((a, b) => a - b);
      assert.deepEqual(popped, expected);
    }),
  );
});
