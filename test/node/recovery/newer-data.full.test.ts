import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import Database from 'better-sqlite3';
import { removeOwn } from '../../../ops/tools/remove-own.mjs';
import { backupStore } from '../../../src/node/recovery/offline-backup.ts';
import { rescueStore } from '../../../src/node/recovery/salvage/rescue-command.ts';
import type { NodeId } from '../../../src/raft/types.ts';
import { parseChecksummedJson, toChecksummedJson } from '../../../src/store/checksummed-json.ts';
import { type IdentityRecord, openDataDirectory, writeIdentity } from '../../../src/store/data-directory.ts';
import { openLogStore } from '../../../src/store/log/sqlite-log-store.ts';
import { restoreStore } from '../../../src/store/repair/store-restore.ts';
import { NEWER_DATA_REMEDY, STORE_FORMAT_VERSION } from '../../../src/store/store-format.ts';
import { identityPaths } from '../../../src/store/store-layout.ts';
import { ENTRY_VERSION } from '../../../src/tasks/log/entry-version.ts';
import { startReadyNode } from '../../harness/running-node.ts';

/** Tests that this build rejects data from a newer xcron version. */

async function createDataDirectory(t: TestContext, featureLevel: number): Promise<string> {
  const directory = mkdtempSync(join(tmpdir(), 'xcron-newer-'));
  t.after(() => removeOwn(directory));
  const node = await startReadyNode(directory, [], undefined, { featureLevel });
  await node.stop();
  return directory;
}

test('startup rejects a data directory of a newer version with a remedy', async (t) => {
  const directory = await createDataDirectory(t, ENTRY_VERSION + 1);
  const refusal = { name: 'StorageRefused', code: 'format', remedy: NEWER_DATA_REMEDY };
  const known = `this xcron supports up to ${STORE_FORMAT_VERSION}`;
  await assert.rejects(startReadyNode(directory), {
    ...refusal,
    message: `${directory} has format ${STORE_FORMAT_VERSION + 1}; ${known}`,
  });
  // Simulates an operator restoring an older copy of the `identity` file.
  const found = readFileSync(identityPaths(directory)[0], 'utf8');
  writeIdentity(directory, {
    ...(parseChecksummedJson(found) as unknown as IdentityRecord),
    format: STORE_FORMAT_VERSION,
  });
  await assert.rejects(startReadyNode(directory), {
    ...refusal,
    message: `the log in ${directory} has entries of version ${ENTRY_VERSION + 1}; this xcron only reads up to version ${ENTRY_VERSION}`,
  });
});

test('restore and rescue reject a backup of a newer version', async (t) => {
  const directory = await createDataDirectory(t, ENTRY_VERSION);
  const file = join(directory, 'backup');
  assert.ok((await backupStore(directory, file, 0, () => {})).ok);
  const database = new Database(file);
  const record = parseChecksummedJson(database.prepare('SELECT record FROM backup').pluck().get() as string);
  assert.equal(record?.format, STORE_FORMAT_VERSION);
  database
    .prepare('UPDATE backup SET record = ?')
    .run(toChecksummedJson({ ...record, format: STORE_FORMAT_VERSION + 1 }));
  database.close();
  const isRefused = {
    code: 'format',
    message: new RegExp(`format ${STORE_FORMAT_VERSION + 1}`),
    remedy: NEWER_DATA_REMEDY,
  };
  await assert.rejects(restoreStore(file, join(directory, 'restored'), 'n1' as NodeId), isRefused);
  await assert.rejects(
    rescueStore(file, join(directory, 'rescued'), 0, () => {}),
    isRefused,
  );
});

test('a backup fails with an error that names the log entry if a newer xcron version wrote that entry', async (t) => {
  const directory = await createDataDirectory(t, ENTRY_VERSION);
  const opened = openDataDirectory(directory, 'n1' as NodeId);
  const log = openLogStore(opened, {});
  const index = log.lastIndex + 1;
  const data = JSON.stringify({ v: ENTRY_VERSION + 1, atMs: 0, pairs: [] });
  log.persist({ entries: [{ index, term: log.hardState.term, kind: 'events', data }] });
  log.close();
  opened.close();
  const file = join(directory, 'backup');
  await assert.rejects(
    backupStore(directory, file, 0, () => {}),
    {
      code: 'format',
      message: new RegExp(`^entry ${index} is an entry of version ${ENTRY_VERSION + 1}`),
      remedy: NEWER_DATA_REMEDY,
    },
  );
});
