import assert from 'node:assert/strict';
import type { FileHandle } from 'node:fs/promises';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { createBackupStager } from '../../../src/node/recovery/staged-backup.ts';
import { createDiskSampler } from '../../../src/node/startup/disk-sampler.ts';
import { openStores } from '../../../src/node/startup/open-stores.ts';
import type { NodeId } from '../../../src/raft/types.ts';
import { openDataDirectory } from '../../../src/store/data-directory.ts';
import { removeDirectory, temporaryDirectory } from '../../store/projection-directory.ts';
import { fakeStatfs } from '../../support/fake-statfs.ts';
import { collectFailures } from '../../support/ignored-events.ts';

test('a staged backup counts as temporary space until it is closed', async (t) => {
  const dataDirectory = temporaryDirectory();
  const directory = openDataDirectory(dataDirectory, 'n1' as NodeId);
  const stores = await openStores({ dataDirectory, events: collectFailures([]) }, directory);
  t.after(async () => {
    await stores.projection.close();
    stores.log.close();
    directory.close();
    removeDirectory(dataDirectory);
  });
  // A disk with ample space is not measured in detail.
  fakeStatfs(t, () => ({ bsize: 1e6, frsize: 1e6, bavail: 500 }));
  const unlinkedFiles = new Set<FileHandle>();
  async function measure(): Promise<number | undefined> {
    const { sample, close } = createDiskSampler(dataDirectory, stores.projection, unlinkedFiles, stores.clock);
    while (sample() === null) await nextTurn();
    await close();
    return sample()?.usage?.temporaryBytes;
  }
  const backup = await createBackupStager(stores, unlinkedFiles)();
  assert.ok(backup.ok, JSON.stringify(backup));
  assert.ok(Number(await measure()) > 0);
  await backup.value.close();
  assert.deepEqual([await measure(), unlinkedFiles.size], [0, 0]);
});
