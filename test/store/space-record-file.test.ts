import assert from 'node:assert/strict';
import { mkdirSync } from 'node:fs';
import fs from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import { join } from 'node:path';
import { test } from 'node:test';
import { SpaceRecordFile } from '../../src/store/space-record-file.ts';
import { removeDirectory, temporaryDirectory } from './log-directory.ts';

const TOTAL_BYTES = 1_000;
const OLD = { periodStartMs: 0, bytes: 100, previousBytes: 100, loadBytes: 10 };
const NEW = { ...OLD, bytes: 200 };

async function saveAndClose(path: string, record: typeof OLD): Promise<void> {
  const file = new SpaceRecordFile(path);
  file.saveIfChanged(record);
  await file.close();
}

test('a failed write of the space record throws nothing and keeps the previous record', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const path = join(directory, 'space');
  await saveAndClose(path, OLD);
  mkdirSync(`${path}.new`);
  await saveAndClose(path, NEW);
  assert.deepEqual(await new SpaceRecordFile(path).read(TOTAL_BYTES), OLD);
});

test('the next call repeats a failed write of the space record', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const file = new SpaceRecordFile(join(directory, 'space'));
  const writeFile = t.mock.method(fs, 'writeFile', () => Promise.reject(new Error('ENOSPC')));
  syncBuiltinESMExports();
  try {
    file.saveIfChanged(NEW);
  } finally {
    writeFile.mock.restore();
    syncBuiltinESMExports();
  }
  assert.equal(await file.read(TOTAL_BYTES), null);
  file.saveIfChanged(NEW);
  await file.close();
  assert.deepEqual(await file.read(TOTAL_BYTES), NEW);
});
