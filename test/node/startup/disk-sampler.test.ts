import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { createDiskSampler } from '../../../src/node/startup/disk-sampler.ts';
import { toChecksummedJson } from '../../../src/store/checksummed-json.ts';
import { EMPTY_COUNTS } from '../../../src/store/state/rows.ts';
import { spaceRecordPath } from '../../../src/store/store-layout.ts';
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
  return { directory, space, run };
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
