import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatTable } from '../../../src/lib/text/table.ts';

test('emoji, combining accents and East Asian characters do not shift the columns of a table', () => {
  const rows = ['✅', 'e\u0301', '表', '👩‍👩‍👧'].map((name) => [name, 'x']);
  assert.deepEqual(formatTable(['NAME', 'X'], rows), ['NAME  X', '✅    x', 'e\u0301     x', '表    x', '👩‍👩‍👧    x']);
});
