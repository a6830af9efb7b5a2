import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setBounded, setNewest } from '../../../src/lib/collections/recent-map.ts';

/** Sets each key to its index in a map of at most two entries, and lists the entries that remain. */
function fill(set: typeof setNewest, keys: readonly string[]): string[] {
  const map = new Map<string, number>();
  for (const [index, key] of keys.entries()) set(map, key, index, 2);
  return [...map].map(([key, value]) => `${key}=${value}`);
}

test('setNewest evicts the entry that was set longest ago', () => {
  assert.deepEqual(fill(setNewest, ['a', 'b', 'a']), ['b=1', 'a=2']);
  assert.deepEqual(fill(setNewest, ['a', 'b', 'a', 'c']), ['a=2', 'c=3']);
});

test('setBounded updates an entry in place, and evicts the one that was added first', () => {
  assert.deepEqual(fill(setBounded, ['a', 'b', 'a']), ['a=2', 'b=1']);
  assert.deepEqual(fill(setBounded, ['a', 'b', 'a', 'c']), ['b=1', 'c=3']);
});
