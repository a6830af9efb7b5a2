import { join } from 'node:path';
import { test } from 'node:test';
import { openTypeReader } from './type-reader.ts';

// A changed line is a changed format: it needs a new entry version or store format (CONTRIBUTING.md).
test('stored events, rows, files, peer messages and trace records keep their property names', (t) => {
  const types = openTypeReader();
  t.after(types.close);
  const lines = types.listKeySets('test/compatibility/serialized-types.ts', 'SerializedTypes');
  t.assert.fileSnapshot(lines, join(import.meta.dirname, 'formats.snap.txt'), {
    serializers: [(all) => `${all.join('\n')}\n`],
  });
});
