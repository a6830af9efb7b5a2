import assert from 'node:assert/strict';
import { copyFileSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import Database from 'better-sqlite3';
import type { Configuration, Entry, HardState, InstanceId, MemberId, NodeId } from '../../../src/raft/types.ts';
import { openDataDirectory } from '../../../src/store/data-directory.ts';
import { StorageRefused } from '../../../src/store/log/log-store.ts';
import { checkStore, type StoreReport } from '../../../src/store/repair/store-check.ts';
import { type TruncationResult, truncateStore } from '../../../src/store/repair/store-truncate.ts';
import {
  openStateFile,
  readStateFileMetadata,
  writeStateFileMetadata,
} from '../../../src/store/state/projection-file.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { logEntries, logEntry } from '../../contract/log-store.ts';
import { openLog, removeDirectory, temporaryDirectory, testNode } from '../log-directory.ts';
import { createCrashImage, flipBit } from '../log-image.ts';

const NOW_MS = Date.UTC(2026, 10, 22, 9, 46, 0, 123);
const hardState: HardState = { term: 4, votedFor: 'n1/a' as MemberId };
const configuration: Configuration = {
  members: [{ nodeId: 'n1' as NodeId, instance: 'a' as InstanceId, kind: 'voter' }],
};

describe('xcron store check and truncate', () => {
  let directory: string;
  let paths: ReturnType<typeof groupPaths>;
  let written: Entry[];
  beforeEach(() => {
    directory = temporaryDirectory();
    paths = groupPaths(directory);
    written = [logEntry(1, 4, JSON.stringify(configuration), 'configuration'), ...logEntries(2, 100, 4)];
    const { store, close } = openLog(directory, { walPreallocatedBytes: 65536 });
    store.persist({ hardState, entries: written });
    close();
  });
  afterEach(() => removeDirectory(directory));

  const setApplied = (state: Database.Database, index: number): void => {
    writeStateFileMetadata(state, { ...readStateFileMetadata(state, paths.state), index });
  };
  /** Writes an intact state without tasks. */
  const createStateAt = (appliedIndex: number): void => {
    const state = openStateFile(paths.state);
    setApplied(state, appliedIndex);
    state.close();
    // Reopening the file rebuilds the derived tables for that index.
    openStateFile(paths.state).close();
  };
  /** Changes the data of an entry directly in SQLite, bypassing the store. */
  const corruptEntry = (index: number): void => {
    const log = new Database(paths.log);
    log.prepare("UPDATE entries SET data = data || '!' WHERE idx = ?").run(index);
    log.close();
  };
  const compact = (through: number): void => {
    const { store, close } = openLog(directory);
    store.compact(through, configuration, 1000);
    close();
  };
  const readAll = (): readonly Entry[] => {
    const { store, close } = openLog(directory);
    try {
      return store.read(store.base.index + 1, Number.MAX_SAFE_INTEGER);
    } finally {
      close();
    }
  };
  const corruptReport = (): StoreReport & { kind: 'damaged' } => {
    const report = checkStore(directory);
    assert.ok(report.kind === 'damaged', report.kind);
    return report;
  };
  const truncate = (): TruncationResult & { kind: 'truncated' } => {
    const done = truncateStore(directory, { acceptLoss: true, nowMs: NOW_MS });
    assert.ok(done.ok && done.value.kind === 'truncated', JSON.stringify(done));
    return done.value;
  };
  const truncateErrorCode = (acceptLoss = true): string => {
    const done = truncateStore(directory, { acceptLoss, nowMs: NOW_MS });
    assert.ok(!done.ok, JSON.stringify(done));
    return done.error.code;
  };

  test('store check reports the verified range of an intact log, and truncate does nothing', () => {
    const report = checkStore(directory);
    assert.ok(report.kind === 'whole');
    const { firstIndex, lastIndex, lastTerm, appliedIndex } = report;
    assert.deepEqual([firstIndex, lastIndex, lastTerm, appliedIndex], [1, 100, 4, { kind: 'absent' }]);
    assert.equal(truncateErrorCode(), 'nothing_to_lose');
    createStateAt(60);
    assert.equal(checkStore(directory).kind, 'whole');
    assert.deepEqual(readAll(), written);
  });

  test('store check reports a missing or empty directory as absent, and fails on one that is in use', () => {
    assert.deepEqual(checkStore(join(directory, 'none')), { kind: 'absent' });
    assert.equal(existsSync(join(directory, 'none')), false);
    const empty = temporaryDirectory();
    assert.deepEqual(checkStore(empty), { kind: 'absent' });
    removeDirectory(empty);
    const opened = openDataDirectory(directory, testNode);
    const isLocked = (error: unknown): boolean => error instanceof StorageRefused && error.code === 'locked';
    assert.throws(() => checkStore(directory), isLocked);
    assert.throws(() => truncateStore(directory, { acceptLoss: true, nowMs: NOW_MS }), isLocked);
    opened.close();
  });

  test('truncate keeps the entries before a corrupt one and saves copies of the corrupt files', () => {
    corruptEntry(71);
    const report = corruptReport();
    assert.equal(report.entriesLostAtLeast, 30);
    assert.ok(report.corruptions.some((corruption) => corruption.kind === 'entry' && corruption.index === 71));
    assert.ok(report.plan.kind === 'keep-prefix' && report.plan.lastIndex === 70);
    const before = readFileSync(paths.log);
    assert.equal(truncateErrorCode(false), 'loss_not_accepted');
    assert.deepEqual(readFileSync(paths.log), before, 'check and a refused truncate change nothing');

    const done = truncate();
    assert.equal(done.entriesLostAtLeast, 30);
    assert.equal(done.damagedCopy, join(paths.directory, 'damaged-20261122T094600Z'));
    assert.deepEqual(readFileSync(join(done.damagedCopy, 'log.db')), before);
    assert.deepEqual(readAll(), written.slice(0, 70));
    const { store, close } = openLog(directory);
    assert.deepEqual(store.hardState, hardState, 'the vote is not forgotten (I8)');
    assert.equal(store.lastOfKind('configuration', 70)?.index, 1);
    store.persist({ entries: [logEntry(71, 4, 'new')] });
    close();
    assert.equal(checkStore(directory).kind, 'whole');
    assert.equal(truncateErrorCode(), 'nothing_to_lose');
  });

  test('store check reports entries lost to a corrupt WAL, and truncate drops them on confirmation', () => {
    const { store, close } = openLog(directory, { walPreallocatedBytes: 65536 });
    for (let index = 101; index <= 140; index += 1) store.persist({ entries: [logEntry(index, 4)] });
    const image = createCrashImage(directory);
    close();
    flipBit(groupPaths(image).wal, (32 + 10 * 4120 + 2000) * 8);
    const report = checkStore(image);
    assert.ok(report.kind === 'damaged');
    assert.deepEqual(
      report.corruptions.map(({ kind }) => kind),
      ['wal', 'behind-guard'],
    );
    assert.equal(report.entriesLostAtLeast, 30);
    const done = truncateStore(image, { acceptLoss: true, nowMs: NOW_MS });
    assert.ok(done.ok && done.value.kind === 'truncated');
    assert.equal(done.value.lastIndex, 110);
    assert.ok(readdirSync(done.value.damagedCopy).includes('log.db-wal'));
    const opened = openLog(image);
    assert.equal(opened.store.lastIndex, 110);
    opened.close();
    removeDirectory(image);
  });

  test('truncate after a lost guard file loses no entries', () => {
    rmSync(paths.guard);
    assert.equal(corruptReport().entriesLostAtLeast, 0);
    truncate();
    assert.deepEqual(readAll(), written);
  });

  test('store truncate keeps the state file if it includes no entry beyond the intact part of the log', () => {
    corruptEntry(71);
    createStateAt(70);
    const { plan } = truncate();
    assert.ok(plan.kind === 'keep-prefix' && plan.stateFile === 'kept');
    assert.ok(existsSync(paths.state));
    assert.equal(checkStore(directory).kind, 'whole');
  });

  test('if the state is ahead of the log, store truncate restarts the log after the state’s index, so that no index is reused', () => {
    corruptEntry(71);
    createStateAt(90);
    assert.equal(corruptReport().entriesLostAtLeast, 10);
    const { plan, lastIndex } = truncate();
    assert.equal(plan.kind, 'rest-on-projection');
    assert.equal(lastIndex, 90);
    const { store, close } = openLog(directory);
    assert.deepEqual([store.base.index, store.base.term, store.lastIndex], [90, 4, 90]);
    assert.deepEqual(store.base.configuration, configuration);
    store.persist({ entries: [logEntry(91, 5, '', 'term-started')] });
    close();
    assert.equal(checkStore(directory).kind, 'whole');
  });

  test('store check reads the applied index from the projection’s WAL without changing the files', () => {
    createStateAt(40);
    const state = openStateFile(paths.state);
    state.pragma('wal_checkpoint(TRUNCATE)');
    setApplied(state, 80);
    const killed = { state: readFileSync(paths.state), wal: readFileSync(`${paths.state}-wal`) };
    state.close();
    writeFileSync(paths.state, killed.state);
    writeFileSync(`${paths.state}-wal`, killed.wal);
    const report = checkStore(directory);
    assert.ok(report.kind === 'whole');
    assert.deepEqual(report.appliedIndex, { kind: 'at', index: 80 });
    assert.deepEqual(readFileSync(`${paths.state}-wal`), killed.wal);
    assert.equal(existsSync(`${paths.state}-shm`), false);
  });

  test('store truncate rebuilds an unreadable log.db from the state file, and fails if there is no state file', () => {
    writeFileSync(paths.log, Buffer.alloc(8192, 7));
    assert.equal(corruptReport().plan.kind, 'impossible');
    assert.equal(truncateErrorCode(), 'impossible');
    createStateAt(100);
    assert.equal(corruptReport().entriesLostAtLeast, 0);
    truncate();
    const { store, close } = openLog(directory);
    assert.deepEqual(store.hardState, hardState, 'from the guard');
    assert.equal(store.lastIndex, 100);
    close();
  });

  test('store truncate quarantines an unreadable state file only if the log still starts at entry 1', () => {
    corruptEntry(71);
    writeFileSync(paths.state, 'rubbish that is not a database, in any version of the format');
    const { plan, damagedCopy } = truncate();
    assert.ok(plan.kind === 'keep-prefix' && plan.stateFile === 'set-aside');
    assert.equal(existsSync(paths.state), false);
    assert.ok(readdirSync(damagedCopy).includes('state.db'));

    assert.equal(checkStore(directory).kind, 'whole');

    writeFileSync(paths.state, 'rubbish beside a whole log, in any version of the format');
    assert.ok(corruptReport().corruptions.some(({ kind }) => kind === 'projection-unreadable'));
    assert.equal(truncate().entriesLostAtLeast, 0);
    assert.deepEqual(readAll(), written.slice(0, 70));

    compact(30);
    corruptEntry(60);
    writeFileSync(paths.state, 'rubbish again, which is not a database in any version of the format');
    const before = readFileSync(paths.log);
    assert.equal(truncateErrorCode(), 'impossible');
    assert.deepEqual(readFileSync(paths.log), before);
  });

  test('store check reports a problem if the log is intact but the state file is ahead of it or too far behind', () => {
    createStateAt(120);
    assert.ok(corruptReport().corruptions.some(({ kind }) => kind === 'projection-ahead'));
    truncate();
    const { store, close } = openLog(directory);
    assert.equal(store.base.index, 120);
    close();
    rmSync(paths.state);
    assert.ok(corruptReport().corruptions.some(({ kind }) => kind === 'projection-behind'));
    createStateAt(50);
    assert.ok(corruptReport().corruptions.some(({ kind }) => kind === 'projection-behind'));
    assert.equal(truncateErrorCode(), 'impossible');
  });

  test('a truncation interrupted at any step is completed by the next truncate or start', () => {
    corruptEntry(71);
    const contents = () => ({ log: readFileSync(paths.log), guard: readFileSync(paths.guard) });
    const before = contents();
    truncate();
    const truncated = contents();
    // Each function advances the files by one step of the swap. The old WAL must never be applied to the new log.
    const swapSteps: readonly (() => void)[] = [
      () => undefined,
      () => rmSync(paths.wal),
      () => copyFileSync(paths.newGuard, paths.guard),
      () => rmSync(paths.newGuard),
    ];
    for (const finish of ['truncate', 'start'] as const)
      for (let step = 0; step < swapSteps.length; step += 1) {
        writeFileSync(paths.log, before.log);
        writeFileSync(paths.guard, before.guard);
        writeFileSync(paths.wal, 'a WAL of the damaged log');
        writeFileSync(paths.newLog, truncated.log);
        writeFileSync(paths.newGuard, truncated.guard);
        for (const swapStep of swapSteps.slice(0, step + 1)) swapStep();
        assert.deepEqual(checkStore(directory), { kind: 'unfinished-truncation' });
        if (finish === 'truncate')
          assert.deepEqual(truncateStore(directory, { acceptLoss: true, nowMs: NOW_MS }), {
            ok: true,
            value: { kind: 'resumed' },
          });
        assert.deepEqual(readAll(), written.slice(0, 70));
        assert.equal(existsSync(paths.newLog) || existsSync(paths.newGuard), false);
      }
  });
});
