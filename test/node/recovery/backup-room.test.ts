import assert from 'node:assert/strict';
import { readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { ok } from '../../../src/lib/base/result.ts';
import { nameBackup } from '../../../src/node/recovery/backup-destination.ts';
import { createBackupDirectory } from '../../../src/node/recovery/backup-directory.ts';
import { type DataDisk, findBackupShortage } from '../../../src/node/recovery/backup-room.ts';
import { BackupScheduler } from '../../../src/node/recovery/backup-scheduler.ts';
import { assessDisk, DELETE_SHARE, hasRoom } from '../../../src/store/disk-rule.ts';
import { until } from '../../harness/wait.ts';
import { removeDirectory, temporaryDirectory } from '../../store/projection-directory.ts';
import { createDisk } from '../../support/disk-status.ts';
import { createMemoryBackup } from './memory-backup.ts';

const createDataDisk = (sizes: object, unfinishedTasks = 0) => ({ ...createDisk(sizes), unfinishedTasks }) as DataDisk;

test('backups stop before they cost work or history, and resume with the advised number', () => {
  for (const total of [2_000, 10_000, 100_000])
    for (let state = total / 25; state < total / 7; state *= 1.1)
      for (const unfinishedTasks of [0, (state * 1e6) / 1_300]) {
        const diskWith = (count: number) => createDataDisk({ total, state, other: count * state }, unfinishedTasks);
        const findShortage = (count: number, keep: number) =>
          findBackupShortage(diskWith(count), Array(count).fill(state * 1e6), keep);
        let count = 0;
        while (count < 24 && findShortage(count, 24) === null) count += 1;
        const { grade, loadBytes, capacityBytes } = assessDisk(diskWith(count), { unfinishedTasks, isAuto: true });
        assert.ok(hasRoom(grade));
        assert.ok(count === 1 || loadBytes <= DELETE_SHARE * capacityBytes);
        for (const stored of [count, Math.floor(diskWith(0).freeBytes / 1e6 / state)]) {
          const advised = Number(findShortage(stored, 24)?.match(/--backup-keep (\d+)$/)?.[1]);
          assert.ok(advised >= count - 2);
          assert.equal(findShortage(advised, advised), null);
        }
      }
});

test('backups are still replaced when history has grown to its target size', () => {
  for (const keep of [2, 3, 24]) {
    const diskWith = (state: number) => createDataDisk({ total: 10_000, state, other: keep * state });
    let state = 1;
    while (state * 1e6 < assessDisk(diskWith(state), { unfinishedTasks: 0 }).fittingBytes) state += 1;
    assert.equal(findBackupShortage(diskWith(state), Array(keep).fill(state * 1e6), keep), null);
  }
});

test('a small state is backed up on a disk that is 95% full', () => {
  for (const total of [4_000, 500_000]) {
    const disk = createDataDisk({ total, state: 1, log: 17, other: total * 0.95 + 24 });
    assert.equal(findBackupShortage(disk, Array(24).fill(1e6), 24), null);
  }
});

test('the only backup may cost history, but neither the reserve nor new work', () => {
  assert.equal(findBackupShortage(createDataDisk({ state: 180 }), [], 24), null);
  assert.match(findBackupShortage(createDataDisk({ state: 180, temporary: 60 }), [], 24) ?? '', /if this lasts$/);
  assert.match(findBackupShortage(createDataDisk({ state: 180 }, 100_000), [], 24) ?? '', /another one$/);
});

const STATE = Buffer.from('state');
const NAMES = [1, 2, 3, 4].map((atMs) => nameBackup('own', atMs, createMemoryBackup(STATE).sha256).name);

/** Attempts one backup beside four old ones and a partial file. The disk is full with more than `filesMax` files. */
async function attemptBackup(t: TestContext, keep: number, filesMax: number, corrupt: readonly string[] = []) {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  for (const name of [...NAMES, `${NAMES[0]}.partial`])
    writeFileSync(join(directory, name), corrupt.includes(name) ? 'corrupt' : STATE);
  const scheduler = new BackupScheduler({
    source: {
      dataDirectory: directory,
      measureDisk: async () => createDataDisk({ state: 1, other: readdirSync(directory).length > filesMax ? 800 : 0 }),
      leadership: () => ({ clusterId: 'own', term: 1 }),
      isInUse: async () => true,
      open: async () => ok(createMemoryBackup(STATE)),
    },
    destination: createBackupDirectory(directory),
    intervalMs: 1_000,
    keep,
    clock: { ...systemClock, nowMs: () => 10_000, monotonicMs: () => 0 },
    events: { stored() {}, failed() {}, rotationFailed() {} },
  });
  scheduler.start();
  await until(
    () => scheduler.check()[0]?.state !== 'unknown',
    () => 'no backup was attempted',
  );
  await scheduler.stop();
  return [scheduler.check()[0]?.state, NAMES.filter((name) => readdirSync(directory).includes(name))];
}

test('a full disk costs only partial files and the backups beyond --backup-keep', async (t) => {
  assert.deepEqual(await attemptBackup(t, 24, 4), ['ok', NAMES]);
  assert.deepEqual(await attemptBackup(t, 4, 3), ['failed', NAMES]);
  assert.deepEqual(await attemptBackup(t, 2, 2), ['ok', NAMES.slice(3)]);
  assert.deepEqual(await attemptBackup(t, 1, 0), ['failed', NAMES.slice(3)]);
});

test('a full disk costs no backup until one that stays is verified', async (t) => {
  assert.deepEqual(await attemptBackup(t, 1, 1, NAMES.slice(2)), ['failed', NAMES]);
});
