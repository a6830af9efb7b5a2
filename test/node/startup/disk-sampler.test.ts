import assert from 'node:assert/strict';
import { mkdirSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { STAGED_PREFIX } from '../../../src/node/recovery/staged-backup.ts';
import { createDiskSampler } from '../../../src/node/startup/disk-sampler.ts';
import { toChecksummedJson } from '../../../src/store/checksummed-json.ts';
import { UNFINISHED_BACKUP_SUFFIX } from '../../../src/store/repair/backup-file.ts';
import { EMPTY_COUNTS } from '../../../src/store/state/rows/rows.ts';
import { groupPaths, spaceRecordPath } from '../../../src/store/store-layout.ts';
import { waitFor } from '../../harness/wait.ts';
import { removeDirectory, temporaryDirectory } from '../../store/projection-directory.ts';
import { fakeStatfs } from '../../support/fake-statfs.ts';

function setUp(t: TestContext) {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const space = { bsize: 1e6, frsize: 1e6, blocks: 2_000, bavail: 0 };
  fakeStatfs(t, () => space);
  /** Starts and stops a sampler beside a state of 100 MB, and returns the lent MB. */
  async function run(hour: number, freeMb: number): Promise<number> {
    space.bavail = freeMb;
    const projection = { counts: EMPTY_COUNTS, readUsedBytes: async () => 1e8 };
    const sampler = createDiskSampler(directory, projection, new Set(), { nowMs: () => hour * 3_600_000 });
    await waitFor(() => sampler.sample()?.lentBytes < space.blocks * 1e6, 'no complete sample');
    await sampler.close();
    return sampler.sample().lentBytes / 1e6;
  }
  /** Returns the first sample beside a state whose thread never responds. */
  async function sampleOnce() {
    const projection = { counts: EMPTY_COUNTS, readUsedBytes: () => new Promise<number>(() => {}) };
    const sampler = createDiskSampler(directory, projection, new Set(), { nowMs: () => 0 });
    await waitFor(() => sampler.sample() !== null, 'no sample');
    await sampler.close();
    return sampler.sample();
  }
  return { directory, space, run, sampleOnce };
}

test('lent space survives restarts, which do not prolong it', async (t) => {
  const { run } = setUp(t);
  assert.equal(await run(0, 900), 0);
  const lent = [];
  for (const hour of [100, 101, 101.9, 102, 103]) lent.push(await run(hour, 300));
  assert.deepEqual(lent, [600, 600, 600, 0, 0]);
});

test('without an intact record, space counts as lent only if no snapshot fits', async (t) => {
  const { directory, run } = setUp(t);
  for (const text of ['', '00000000 {}', toChecksummedJson({ bytes: '9' })])
    for (const freeMb of [300, 120]) {
      writeFileSync(spaceRecordPath(directory), text);
      assert.equal(await run(0, freeMb), freeMb === 300 ? 0 : 1_880);
    }
});

test('a directory that has moved lends no more than its new disk has', async (t) => {
  const { space, run } = setUp(t);
  await run(0, 900);
  space.blocks = 310;
  assert.equal(await run(0, 300), 10);
});

test('until the used size of the state is known, the whole disk counts as lent', async (t) => {
  const { space, sampleOnce } = setUp(t);
  space.bavail = 300;
  assert.equal((await sampleOnce()).lentBytes, 2e9);
});

test('space that is freed during a sample does not count as free yet', async (t) => {
  const { space, sampleOnce } = setUp(t);
  let reads = 0;
  Object.defineProperty(space, 'bavail', { get: () => (reads++ % 2 === 0 ? 300 : 900) });
  assert.equal((await sampleOnce()).freeBytes, 3e8);
});

test('unfinished copies count as temporary, and finished backups do not', async (t) => {
  const { directory, sampleOnce } = setUp(t);
  const { snapshot, state, partial } = groupPaths(directory);
  const backup = join(directory, 'backups', 'one');
  const staged = join(directory, `${STAGED_PREFIX}one`);
  const temporary = [`${snapshot}.new`, `${state}-wal`, partial, staged, `${backup}${UNFINISHED_BACKUP_SUFFIX}`];
  for (const file of [...temporary, snapshot, backup]) {
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, Buffer.alloc(8_192, 1), { flush: true });
  }
  const { usage } = await sampleOnce();
  assert.equal(usage.temporaryBytes, temporary.length * statSync(partial).blocks * 512);
});
