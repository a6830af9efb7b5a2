import assert from 'node:assert/strict';
import { test } from 'node:test';
import { sortByDependencies } from '../../../src/lib/collections/dependency-order.ts';

/** An item is its key, followed by the keys that it names. */
const sort = (...items: string[]): string =>
  sortByDependencies(
    items,
    (item) => item[0],
    (item) => [...item.slice(1)],
  ).join(' ');

test('an item follows those that it names, and the others keep their order', () => {
  assert.equal(sort('x', 'dbc', 'ca', 'ba', 'a', 'y?'), 'x a ba ca dbc y?');
});

test('a cycle loses no item', () => {
  assert.equal(sort('ab', 'ba', 'cc'), 'ba ab cc');
});

test('a chain can be longer than the call stack', () => {
  const chain = Array.from({ length: 100_000 }, (_, at) => at);
  const sorted = sortByDependencies(chain.toReversed(), String, (at) => [String(at - 1)]);
  assert.ok(sorted.every((item, at) => item === at));
});
