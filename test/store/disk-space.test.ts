import assert from 'node:assert/strict';
import { test } from 'node:test';
import { toDiskSpace } from '../../src/store/disk-space.ts';

test('blocks count in frsize, and in bsize only where that is missing', () => {
  const counts = { bavail: 10, blocks: 100 };
  for (const sizes of [{ bsize: 2 ** 20, frsize: 4_096 }, { bsize: 4_096 }, { bsize: 4_096, frsize: 0 }])
    assert.deepEqual(toDiskSpace({ ...counts, ...sizes }), { freeBytes: 40_960, totalBytes: 409_600 });
});
