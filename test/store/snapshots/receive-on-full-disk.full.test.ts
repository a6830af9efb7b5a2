import assert from 'node:assert/strict';
import { existsSync, readFileSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { toSnapshotChunk } from '../../../src/store/snapshots/snapshot-store.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { fakeStatfs } from '../../support/fake-statfs.ts';
import { removeDirectory, temporaryDirectory } from '../log-directory.ts';
import { openSnapshotNode } from '../snapshot-node.ts';

const DISK_BYTES = 1e8;
const CHUNK_BYTES = 4_096;
const CHUNK = toSnapshotChunk(Buffer.alloc(CHUNK_BYTES, 1));
const HEADER = { snapshotId: 'one', index: 9, term: 1, bytes: 2 * CHUNK_BYTES, configuration: { members: [] } };

async function openReceiver(t: TestContext, isDiskFull: () => boolean) {
  const directory = temporaryDirectory();
  const { projection, snapshots, close } = await openSnapshotNode(directory);
  t.after(async () => {
    await close();
    removeDirectory(directory);
  });
  fakeStatfs(t, () => ({ bsize: 1, frsize: 1, blocks: DISK_BYTES, bavail: isDiskFull() ? 0 : DISK_BYTES }));
  const { snapshot, partial } = groupPaths(directory);
  return {
    takeOwnSnapshot: () => projection.copyTo(snapshot),
    hasOwnSnapshot: () => existsSync(snapshot),
    hasUnfinishedSnapshot: () => existsSync(`${snapshot}.new`),
    receiveChunk: (offset = 0) => snapshots.write(HEADER, offset, CHUNK),
    readReceived: () => readFileSync(partial),
    stop: () => projection.close({ flush: false }),
  };
}

test("a member with room keeps its own snapshot while it receives the leader's", async (t) => {
  const member = await openReceiver(t, () => false);
  await member.takeOwnSnapshot();
  assert.equal(await member.receiveChunk(), CHUNK_BYTES);
  assert.equal(member.hasOwnSnapshot(), true);
});

test("a member deletes its own snapshot if the leader's needs that space", async (t) => {
  const member = await openReceiver(t, () => member.hasOwnSnapshot());
  await member.receiveChunk();
  await member.takeOwnSnapshot();
  assert.equal(await member.receiveChunk(CHUNK_BYTES), HEADER.bytes);
  assert.deepEqual(member.readReceived(), Buffer.alloc(HEADER.bytes, 1));
  assert.equal(member.hasOwnSnapshot(), false);
});

test('a member that is still writing its own snapshot waits for it, and then deletes it', async (t) => {
  let isCopying = true;
  const member = await openReceiver(t, () => isCopying || member.hasOwnSnapshot());
  const copied = member.takeOwnSnapshot().finally(() => {
    isCopying = false;
  });
  while (isCopying && !member.hasUnfinishedSnapshot()) await nextTurn();
  const [receivedBytes] = await Promise.all([member.receiveChunk(), copied]);
  assert.equal(receivedBytes, CHUNK_BYTES);
  assert.equal(member.hasOwnSnapshot(), false);
});

test('a member that is stopping keeps its own snapshot', async (t) => {
  const member = await openReceiver(t, () => member.hasOwnSnapshot());
  await member.takeOwnSnapshot();
  await Promise.all([assert.rejects(member.receiveChunk(), { code: 'ENOSPC' }), member.stop()]);
  assert.equal(member.hasOwnSnapshot(), true);
});

test('a member that has no room even without its own snapshot reports a full disk', async (t) => {
  const member = await openReceiver(t, () => true);
  await member.takeOwnSnapshot();
  await assert.rejects(member.receiveChunk(), { code: 'ENOSPC' });
});
