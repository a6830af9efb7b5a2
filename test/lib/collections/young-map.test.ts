import assert from 'node:assert/strict';
import { test } from 'node:test';
import { MIN_INSERTIONS_BETWEEN_COPIES, YoungGenerationMap } from '../../../src/lib/collections/young-map.ts';
import { createRandom } from '../../../src/sim/random.ts';

test('a YoungGenerationMap, which periodically copies its backing Map, keeps the same entries and order as a plain Map', () => {
  const random = createRandom(1, 'young map');
  const young = new YoungGenerationMap<number, number>();
  const plain = new Map<number, number>();
  for (let step = 0; step < 20 * MIN_INSERTIONS_BETWEEN_COPIES; step += 1) {
    const key = Math.floor(random.between(0, 100));
    const isAdded = random.chance(0.6);
    assert.deepEqual([young.has(key), young.get(key), young.size], [plain.has(key), plain.get(key), plain.size]);
    for (const map of [young, plain]) {
      if (isAdded) map.set(key, step);
      else map.delete(key);
    }
    assert.deepEqual([...young], [...plain]);
  }
  assert.deepEqual([...young.values()], [...plain.values()]);
  young.clear();
  assert.equal(young.size, 0);
});
