import assert from 'node:assert/strict';
import fc from 'fast-check';
import { Queue } from '../../src/collections/heap-and-queue.ts';
import { randomizedTest } from '../support/randomized.ts';

randomizedTest('a queue behaves like an array for any sequence of push and shift', () => {
  fc.assert(
    fc.property(fc.array(fc.option(fc.nat(), { nil: 'shift' as const }), { maxLength: 200 }), (steps) => {
      const queue = new Queue<number>();
      const items: number[] = [];
      for (const step of steps) {
        if (step === 'shift') assert.equal(queue.shift(), items.shift());
        else {
          queue.push(step);
          items.push(step);
        }
        assert.equal(queue.size, items.length);
      }
    }),
  );
});
