import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatTaskReference } from '../../src/cli/client/task-responses.ts';
import { formatTaskLabel } from '../../src/tasks/task-label.ts';

const DIGEST = { id: '7', name: 'shop:digest', key: 'shop:digest:acme' };

test('a schedule whose key extends its name is labelled by the key, as a task and as a reference', () => {
  for (const schedule of ['0 9 * * *', '@every 5m', '@manual', '0 0 9 * * *'])
    assert.equal(formatTaskLabel({ ...DIGEST, schedule }), 'shop:digest:acme');
  assert.equal(formatTaskLabel({ ...DIGEST, recurring: true, namespace: 'eu' }), 'eu/shop:digest:acme');
  assert.equal(formatTaskLabel({ ...DIGEST, recurring: true, key: 'shop:digests' }), 'shop:digest');
});

test('a one-time job is labelled by its type', () => {
  for (const schedule of ['2031-01-01T00:00:00Z', '1924992000', '1924992000000', undefined])
    assert.equal(formatTaskLabel({ ...DIGEST, schedule }), 'shop:digest');
});

test('a reference begins with the argument that selects the task in a command', () => {
  assert.equal(formatTaskReference({ ...DIGEST, recurring: true, namespace: 'eu' }, null), 'eu/key:shop:digest:acme');
  assert.equal(formatTaskReference({ id: '7', key: 'sync', name: 'Nightly' }, null), 'key:sync Nightly');
  assert.equal(formatTaskReference({ id: '7', name: 'Nightly', namespace: 'eu' }, 'eu'), '7 Nightly');
  assert.equal(formatTaskReference({ id: '7', route: 'https://shop.example/a' }, null), '7 https://shop.example/a');
  assert.equal(formatTaskReference({ id: '7' }, null), '7');
});
