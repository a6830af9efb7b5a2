import assert from 'node:assert/strict';
import { test } from 'node:test';
import { assertRoom, getCopyMarginBytes, getReserveBytes, toDiskSpace } from '../../src/store/disk-space.ts';

test('blocks count in frsize, and in bsize only where that is zero', () => {
  const counts = { bavail: 10, blocks: 100 };
  for (const sizes of [
    { bsize: 2 ** 20, frsize: 4_096 },
    { bsize: 4_096, frsize: 0 },
  ])
    assert.deepEqual(toDiskSpace({ ...counts, ...sizes }), { freeBytes: 40_960, totalBytes: 409_600 });
});

test('a file system that reports no size is unknown, not full', () => {
  assert.equal(toDiskSpace({ bavail: 0, blocks: 0, bsize: 4_096 }), null);
  assert.doesNotThrow(() => assertRoom('snapshot.db', 1, null));
});

test('the reserve is a tenth of the disk, up to 100 MB', () => {
  const reserveOf = (totalBytes: number) => getReserveBytes({ totalBytes, freeBytes: 0 });
  assert.deepEqual([3e8, 1e9, 1e12].map(reserveOf), [3e7, 1e8, 1e8]);
});

test('a copy leaves half of its size free, up to half of the reserve', () => {
  const marginOf = (copyBytes: number) => getCopyMarginBytes(copyBytes, { totalBytes: 1e9, freeBytes: 0 });
  assert.deepEqual([2e6, 3e8].map(marginOf), [1e6, 5e7]);
});
