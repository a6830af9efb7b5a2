import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { STORE_FORMAT_VERSION, selectStoreFormatVersion } from '../../src/store/store-format.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import { openTypeReader } from './type-reader.ts';

test('each feature level keeps its store format, so that a member can be downgraded until all are upgraded', () => {
  const formatOf = (featureLevel: number): number => selectStoreFormatVersion({ members: [], featureLevel });
  assert.deepEqual([7, 8, 9, 10, 11, 12, 13, 14].map(formatOf), [1, 1, 2, 3, 4, 5, 6, 7]);
  assert.equal(formatOf(ENTRY_VERSION), STORE_FORMAT_VERSION);
});

// A changed line is a changed format: it needs a new entry version or store format (CONTRIBUTING.md).
test('stored events, rows, files, peer messages and trace records keep their property names', (t) => {
  const types = openTypeReader();
  t.after(types.close);
  const lines = types.listKeySets('test/compatibility/serialized-types.ts', 'SerializedTypes');
  t.assert.fileSnapshot(lines, join(import.meta.dirname, 'formats.snap.txt'), {
    serializers: [(all) => `${all.join('\n')}\n`],
  });
});
