import assert from 'node:assert/strict';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { describe, test } from 'node:test';
import Database from 'better-sqlite3';
import type { Configuration } from '../../../src/raft/types.ts';
import { openGuardFile, readGuard } from '../../../src/store/log/guard-file.ts';
import { StorageRefused } from '../../../src/store/log/log-store.ts';
import { truncateStore } from '../../../src/store/repair/store-truncate.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { logRecoveryContract } from '../../contract/log-recovery.ts';
import { createMemoryLogDisk, openMemoryLogStore } from '../../sim/memory/memory-log-store.ts';
import { openLog, removeDirectory, temporaryDirectory } from '../log-directory.ts';
import { createCrashImage } from '../log-image.ts';
import { cluster, createCorruptLog, flipInWal, instanceOf, member, VOTE } from './corrupt-log.ts';

logRecoveryContract('memory', () => {
  const disk = createMemoryLogDisk();
  return {
    open: (options) => openMemoryLogStore(disk, options),
    loseTail: (count, guardToo) => disk.loseTail(count, guardToo),
    checkpoint: () => disk.saveForRollback(),
    remove: () => undefined,
  };
});

logRecoveryContract('SQLite', () => {
  const path = temporaryDirectory();
  let closeDirectory = (): void => undefined;
  return {
    open(options) {
      closeDirectory();
      const opened = openLog(path, { walPreallocatedBytes: 65536, ...options });
      closeDirectory = opened.closeDirectory;
      return opened.store;
    },
    loseTail(count, guardToo) {
      closeDirectory();
      closeDirectory = () => undefined;
      const { log, guard } = groupPaths(path);
      const database = new Database(log);
      database.prepare('DELETE FROM entries WHERE idx > (SELECT max(idx) FROM entries) - ?').run(count);
      const last = database.prepare('SELECT idx, checksum FROM entries ORDER BY idx DESC LIMIT 1');
      const { idx, checksum } = (last.get() ?? { idx: 0, checksum: 0 }) as {
        readonly idx: number;
        readonly checksum: number;
      };
      database.close();
      const found = readGuard(guard);
      if (guardToo && found.kind === 'read')
        openGuardFile(guard, { ...found.record, lastIndex: idx, checksum }).close();
    },
    checkpoint() {
      const image = createCrashImage(path);
      return (guardToo) => {
        closeDirectory();
        closeDirectory = () => undefined;
        const then = groupPaths(image);
        const now = groupPaths(path);
        for (const file of ['log', 'wal', ...(guardToo ? (['guard'] as const) : [])] as const)
          copyFileSync(then[file], now[file]);
        removeDirectory(image);
      };
    },
    remove() {
      closeDirectory();
      removeDirectory(path);
    },
  };
});

const isStorageError =
  (...words: string[]) =>
  (error: unknown): boolean => {
    assert.ok(error instanceof StorageRefused, String(error));
    for (const word of words)
      assert.ok(`${error.message} ${error.remedy}`.includes(word), `${error.message} ${error.remedy}`);
    return true;
  };

describe('SQLite log recovery after a lost tail', () => {
  test('log recovery restores a vote from the guard file when the WAL is corrupt (I8)', () => {
    const path = createCorruptLog(cluster, flipInWal);
    assert.throws(() => openLog(path), isStorageError('xcron store truncate'));
    const { store, close } = openLog(path, { onLostTail: 'recover' });
    assert.equal(store.lostTail, true);
    assert.ok(store.lastIndex > 5 && store.lastIndex < 30, `${store.lastIndex}`);
    assert.deepEqual(store.hardState, { term: 7, votedFor: VOTE });
    close();
    removeDirectory(path);
  });

  test('log recovery fails when the guard file is unreadable, because a vote may be lost (I8)', () => {
    const path = createCorruptLog(cluster, (image) => {
      flipInWal(image);
      writeFileSync(groupPaths(image).guard, 'rubbish');
    });
    assert.throws(() => openLog(path, { onLostTail: 'recover' }), isStorageError('guard', 'empty the directory'));
    removeDirectory(path);
  });

  for (const [name, members] of [
    ['a single node', (self: string): Configuration => ({ members: [member('n1', self)] })],
    [
      'the only voter next to a worker and a learner',
      (self: string): Configuration => ({
        members: [member('n1', self), member('n2', 'b', 'worker'), member('n3', 'c', 'learner')],
      }),
    ],
  ] as const)
    test(`${name} has no peer to recover from, so opening a corrupt log fails with a remedy`, () => {
      const path = createCorruptLog(members, flipInWal);
      const before = readFileSync(groupPaths(path).log);
      assert.throws(() => openLog(path, { onLostTail: 'recover' }), isStorageError('xcron store truncate'));
      assert.deepEqual(readFileSync(groupPaths(path).log), before);
      removeDirectory(path);
    });

  for (const [name, members] of [
    ['a member', cluster],
    ['a single node', (self: string): Configuration => ({ members: [member('n1', self)] })],
  ] as const)
    test(`${name} that reads a corrupt old log row compacts the log past that row at the next start`, () => {
      const path = createCorruptLog(members, () => undefined);
      openLog(path).close();
      const database = new Database(groupPaths(path).log);
      database.prepare("UPDATE entries SET data = 'other' WHERE idx = 20").run();
      database.close();
      const configuration = members(instanceOf(path));
      const state = { appliedIndex: 38, lastIncluded: { index: 38, term: 7, configuration } };
      const start = () => openLog(path, { verifyFrom: 39, onLostTail: 'recover', state });
      const firstStart = start();
      assert.equal(firstStart.store.lostTail, false);
      assert.throws(() => firstStart.store.termAt(20), isStorageError('entry 20', 'Restart the node'));
      firstStart.close();
      const { store, close } = start();
      assert.deepEqual([store.base.index, store.lastIndex, store.lostTail], [38, 40, false]);
      assert.equal(store.termAt(20), undefined);
      close();
      start().close();
      removeDirectory(path);
    });

  test('after store truncate, a cluster member starts in the recovering role, while a single node starts normally', () => {
    for (const [members, lostTail] of [
      [cluster, true],
      [(self: string): Configuration => ({ members: [member('n1', self)] }), false],
    ] as const) {
      const path = createCorruptLog(members, flipInWal);
      assert.ok(truncateStore(path, { acceptLoss: true, nowMs: 0 }).ok);
      const { store, close } = openLog(path);
      assert.equal(store.lostTail, lostTail);
      close();
      removeDirectory(path);
    }
  });
});
