import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createBackupDirectory } from '../../src/node/recovery/backup-directory.ts';
import { createPartialSnapshot } from '../../src/store/snapshots/file-snapshot-store.ts';
import { toSnapshotChunk } from '../../src/store/snapshots/snapshot-store.ts';
import { openStateFile } from '../../src/store/state/projection-file.ts';
import { restoreProjection } from '../../src/store/state/projection-repair.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import { createMemoryBackup } from '../node/recovery/memory-backup.ts';
import { fakeStatfs } from '../support/fake-statfs.ts';
import { removeDirectory, temporaryDirectory } from './projection-directory.ts';

const MIB = 2 ** 20;
/** Not a multiple of a page, as in a download. */
const CHUNK_BYTES = 250_001;
const CONTENT = Buffer.alloc(4 * MIB);
for (const at of [0, 4_095, 4_096, 20_000, CHUNK_BYTES - 1, 2 * CHUNK_BYTES, 3 * MIB]) CONTENT[at] = 1;
const HEAD = { snapshotId: 'one', index: 1, term: 1, bytes: CONTENT.length, configuration: { members: [] } };
const whole = createMemoryBackup(CONTENT);
const BACKUP = { ...whole, read: () => whole.read(CHUNK_BYTES) };

/** A directory on a disk of 10 MiB, whose reserve is 1 MiB. */
function createDirectory(t: TestContext, readFreeBytes = () => 2 * MIB): string {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  fakeStatfs(t, () => ({ bsize: 1, frsize: 1, blocks: 10 * MIB, bavail: readFreeBytes() }));
  return directory;
}

function assertSparseCopy(file: string, content: Buffer): void {
  assert.ok(readFileSync(file).equals(content));
  // APFS and NTFS allocate small holes.
  if (process.platform === 'linux') assert.ok(statSync(file).blocks * 512 < MIB, 'zero pages take space');
}

async function receiveSnapshot(directory: string): Promise<void> {
  const paths = groupPaths(directory);
  mkdirSync(paths.directory, { recursive: true });
  const partial = createPartialSnapshot(paths);
  for (let offset = partial.receivedBytes(HEAD.snapshotId); offset < HEAD.bytes; offset += CHUNK_BYTES) {
    const data = CONTENT.subarray(offset, offset + CHUNK_BYTES);
    await partial.write(HEAD, offset, toSnapshotChunk(data));
    assert.equal(partial.receivedBytes(HEAD.snapshotId), offset + data.length);
  }
}

test('a received snapshot skips zero pages, and its length is always the end of the last chunk', async (t) => {
  const directory = createDirectory(t);
  await receiveSnapshot(directory);
  assertSparseCopy(groupPaths(directory).partial, CONTENT);
});

test('without sparse files, a received snapshot stops before the disk is full, and resumes with more room', async (t) => {
  let roomBytes = 2 * MIB;
  const readFreeBytes = (): number => roomBytes - statSync(groupPaths(directory).partial).size;
  const directory = createDirectory(t, readFreeBytes);
  await assert.rejects(receiveSnapshot(directory), { code: 'ENOSPC', message: /no space left for .*snapshot.partial/ });
  assert.ok(readFreeBytes() >= MIB / 2 && readFreeBytes() < MIB);
  roomBytes = CONTENT.length + MIB / 2;
  await receiveSnapshot(directory);
  assert.ok(readFileSync(groupPaths(directory).partial).equals(CONTENT));
});

test('a backup in a directory needs room only for its used pages', async (t) => {
  const directory = createDirectory(t);
  const { write } = createBackupDirectory(directory);
  await assert.rejects(write('one', { ...BACKUP, allocatedBytes: 3 * MIB }, t.signal), /it needs 4 MB/);
  await write('one', { ...BACKUP, allocatedBytes: MIB }, t.signal);
  assertSparseCopy(join(directory, 'one'), CONTENT);
});

test('a backup is written plainly if the mount refuses holes, and then needs its full size', async (t) => {
  let freeMib = 3;
  const directory = createDirectory(t, () => freeMib * MIB);
  const handle = await open(import.meta.filename);
  await handle.close();
  const refusal = Object.assign(new Error('operation not permitted'), { code: 'EPERM' });
  t.mock.method(Object.getPrototypeOf(handle), 'truncate', () => Promise.reject(refusal));
  const write = () => createBackupDirectory(directory).write('one', { ...BACKUP, allocatedBytes: MIB }, t.signal);
  await assert.rejects(write(), /it needs 5 MB/);
  freeMib = 9;
  await write();
  assert.deepEqual(readdirSync(directory), ['one']);
  assert.ok(readFileSync(join(directory, 'one')).equals(CONTENT));
  if (process.platform !== 'win32') assert.equal(statSync(join(directory, 'one')).mode & 0o777, 0o600);
});

test('a backup leaves no file if it is cancelled, or if other files take its room', async (t) => {
  let freeMib = 10;
  const directory = createDirectory(t, () => freeMib-- * MIB);
  const { write } = createBackupDirectory(directory);
  await assert.rejects(write('one', BACKUP, AbortSignal.abort()), { name: 'AbortError' });
  await assert.rejects(write('one', BACKUP, t.signal), { code: 'ENOSPC' });
  assert.deepEqual(readdirSync(directory), []);
});

test('a state that is restored from a snapshot skips zero pages, also after an interrupted attempt', async (t) => {
  const directory = createDirectory(t);
  const { snapshot, state } = groupPaths(directory);
  openStateFile(snapshot).close();
  truncateSync(snapshot, 4 * MIB);
  writeFileSync(`${state}.new`, Buffer.alloc(5 * MIB, 1));
  await restoreProjection(snapshot, directory);
  assertSparseCopy(state, readFileSync(snapshot));
});
