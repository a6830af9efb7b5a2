import assert from 'node:assert/strict';
import { test } from 'node:test';
import { escapeBidiOverrides, formatTaskLabel, isolateBidi } from '../../src/ui/components/names.ts';
import { formatCount, formatMilliseconds, pluralize } from '../../src/ui/components/numbers.ts';

test('pluralize uses the singular only for a count of one', () => {
  const labels = [0, 1, 2_500].map((lines) => pluralize(lines, 'line', 'lines'));
  assert.deepEqual(labels, ['0 lines', '1 line', '2,500 lines']);
});

test('right-to-left names are isolated, and bidi overrides are escaped', () => {
  assert.equal(isolateBidi('created live'), 'created live');
  for (const name of ['דוח', 'تقرير']) assert.equal(isolateBidi(name), `\u2068${name}\u2069`);
  assert.equal(escapeBidiOverrides('fdp.\u202Ecba'), 'fdp.\\u{202e}cba');
  assert.equal(isolateBidi('\u202Ecba'), '\u2068\\u{202e}cba\u2069');
});

test('counts and milliseconds are formatted compactly', () => {
  assert.deepEqual([0, 999, 12_345, 91.123].map(formatCount), ['0', '999', '12.3K', '91.1']);
  assert.deepEqual([0, 999, 1_500, 90_000].map(formatMilliseconds), ['0 ms', '999 ms', '1.5 s', '1.5 min']);
});

test('a task without a name or key is labelled by its masked route', () => {
  const task = { id: '1', key: null, name: null };
  const labelOf = (url: string) => formatTaskLabel({ ...task, callback: { url } });
  assert.equal(labelOf('https://ann:pw@shop.example/cron/a1b2c3/run?token=abc#x'), 'https://shop.example/cron/*/run');
  assert.equal(labelOf('https://shop.example/cron?token=$' + '{secret:CRON}'), 'https://shop.example/cron');
  assert.equal(labelOf('xcron://shop/orders/17?token=abc'), 'xcron://shop/orders/*');
  assert.equal(labelOf('shop example?token=abc'), '1');
  assert.equal(formatTaskLabel({ ...task, route: 'https://shop.example/cron' }), 'https://shop.example/cron');
  assert.equal(formatTaskLabel(task), '1');
  assert.equal(formatTaskLabel({ ...task, key: 'cleanup', callback: { url: 'https://shop.example/' } }), 'cleanup');
});

test('a task label is prefixed with the task’s namespace', () => {
  const task = { id: '1', key: 'cleanup', name: null };
  const labels = [null, undefined, 'mail'].map((namespace) => formatTaskLabel({ ...task, namespace }));
  assert.deepEqual(labels, ['cleanup', 'cleanup', 'mail/cleanup']);
});
