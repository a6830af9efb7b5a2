import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import type { NodeId } from '../../src/raft/types.ts';
import { parseChecksummedJson, toChecksummedJson } from '../../src/store/checksummed-json.ts';
import { openDataDirectory } from '../../src/store/data-directory.ts';
import { StorageFailed, StorageRefused } from '../../src/store/log/log-store.ts';
import { openLogStore } from '../../src/store/log/sqlite-log-store.ts';
import { STORE_FORMAT_VERSION } from '../../src/store/store-format.ts';
import { groupPaths, identityPaths } from '../../src/store/store-layout.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import { logEntries, logEntry } from '../contract/log-store.ts';
import { openLog, removeDirectory, temporaryDirectory, testNode } from './log-directory.ts';

const isStorageError =
  (code: StorageRefused['code'], ...words: string[]) =>
  (error: unknown): boolean => {
    assert.ok(error instanceof StorageRefused, String(error));
    assert.equal(error.code, code);
    for (const word of words)
      assert.ok(`${error.message} ${error.remedy}`.includes(word), `${error.message} | ${error.remedy}`);
    return true;
  };

describe('the data directory', () => {
  let directory: string;
  beforeEach(() => {
    directory = join(temporaryDirectory(), 'made', 'on the way');
  });
  afterEach(() => removeDirectory(join(directory, '..', '..')));
  const identityOf = (node = testNode) => {
    const opened = openDataDirectory(directory, node);
    opened.close();
    return opened.identity;
  };

  test('a data directory keeps its random ids, and each start increments the incarnation', () => {
    const first = identityOf();
    assert.match(first.clusterId, /^[0-9a-f]{24}$/);
    assert.match(first.instance, /^[0-9a-f]{24}$/);
    assert.deepEqual(identityOf(), { ...first, incarnation: first.incarnation + 1 });
    assert.deepEqual(identityOf(), { ...first, incarnation: first.incarnation + 2 });
    removeOwn(directory);
    const wiped = identityOf();
    assert.notEqual(wiped.instance, first.instance);
    assert.notEqual(wiped.clusterId, first.clusterId);
    assert.deepEqual([first.incarnation, wiped.incarnation], [1, 1], 'claims name the instance as well');
  });

  test('after raiseIncarnation, the next start’s incarnation exceeds the highest value that was passed to it', () => {
    const opened = openDataDirectory(directory, testNode);
    opened.raiseIncarnation(7);
    opened.raiseIncarnation(3);
    opened.close();
    assert.equal(identityOf().incarnation, 8);
  });

  test('an open data directory is locked, even against the same process', () => {
    const opened = openDataDirectory(directory, testNode);
    assert.throws(() => openDataDirectory(directory, testNode), isStorageError('locked', directory, '--data-dir'));
    opened.close();
    assert.equal(identityOf().incarnation, opened.identity.incarnation + 1, 'a refused start is not counted');
  });

  test('opening the data directory of another node fails', () => {
    const { incarnation } = identityOf();
    assert.throws(() => identityOf('n2' as NodeId), isStorageError('format', 'node n1', 'n2', '--node-id n1'));
    assert.equal(identityOf().incarnation, incarnation + 1);
  });

  test('a data directory with a newer format is rejected and left unchanged', () => {
    const record = { ...identityOf(), logCreated: false, format: STORE_FORMAT_VERSION + 1 };
    for (const file of identityPaths(directory)) writeFileSync(file, toChecksummedJson(record));
    const before = readFileSync(identityPaths(directory)[0], 'utf8');
    assert.throws(
      () => identityOf(),
      isStorageError('format', `format ${STORE_FORMAT_VERSION + 1}`, 'newer xcron', 'only way to downgrade'),
    );
    assert.equal(readFileSync(identityPaths(directory)[0], 'utf8'), before);
  });

  test('the data directory format version is raised before a newer feature level is written, and never decreases', () => {
    const formats = (): unknown[] =>
      identityPaths(directory).map((file) => parseChecksummedJson(readFileSync(file, 'utf8'))?.format);
    const configurationEntry = (index: number, featureLevel: number) =>
      logEntry(index, 1, JSON.stringify({ members: [], featureLevel }), 'configuration');
    const opened = openLog(directory);
    const { store } = opened;
    store.persist({ hardState: { term: 1, votedFor: null }, entries: [configurationEntry(1, ENTRY_VERSION - 1)] });
    const before = STORE_FORMAT_VERSION - 1;
    assert.deepEqual(formats(), [before, before], 'members of the version before can still start here');
    const blockingPath = `${identityPaths(directory)[1]}.new`;
    mkdirSync(blockingPath);
    assert.throws(() => store.persist({ entries: [configurationEntry(2, ENTRY_VERSION)] }), StorageFailed);
    opened.close();
    removeOwn(blockingPath);
    const { store: next, close } = openLog(directory);
    assert.equal(next.lastIndex, 1, 'it was not written while the format could not be raised');
    next.persist({ entries: [configurationEntry(2, ENTRY_VERSION)] });
    assert.deepEqual(formats(), [STORE_FORMAT_VERSION, STORE_FORMAT_VERSION]);
    // A new leader may replace the entry.
    next.persist({ entries: [configurationEntry(2, ENTRY_VERSION - 1)] });
    close();
    const again = openDataDirectory(directory, testNode);
    again.joinCluster(again.identity.clusterId);
    again.markLogCreated();
    again.close();
    assert.deepEqual(formats(), [STORE_FORMAT_VERSION, STORE_FORMAT_VERSION]);
  });

  test('a data directory opens if one of the two identity files is corrupt or missing, but not if both are', () => {
    const { instance, incarnation: firstStart } = identityOf();
    const [first, second] = identityPaths(directory);
    let incarnation: number = firstStart;
    for (const file of [first, second])
      for (const corrupt of [
        () => rmSync(file),
        () => writeFileSync(file, `${readFileSync(file, 'utf8').slice(0, 40)}!`),
      ]) {
        corrupt();
        incarnation += 1;
        assert.deepEqual([identityOf().instance, readIncarnation(file)], [instance, incarnation]);
      }
    for (const file of [first, second]) writeFileSync(file, 'rubbish');
    assert.throws(() => identityOf(), isStorageError('damaged', 'identity', 'backup'));
  });
  const readIncarnation = (file: string): unknown => parseChecksummedJson(readFileSync(file, 'utf8'))?.incarnation;

  test('a data directory that has a log but no identity file is rejected', () => {
    openLog(directory).close();
    for (const file of identityPaths(directory)) rmSync(file);
    assert.throws(() => identityOf(), isStorageError('damaged', 'no identity'));
  });

  test('creating a data directory where a file exists fails with the path and a remedy', () => {
    mkdirSync(join(directory, '..'), { recursive: true });
    writeFileSync(directory, '');
    assert.throws(() => identityOf(), isStorageError('io', directory, '--data-dir'));
    assert.equal(existsSync(directory), true);
  });

  test('creating a data directory under /proc fails instead of retrying forever', () => {
    assert.throws(() => openDataDirectory('/proc/xcron', testNode), isStorageError('io', '/proc/xcron', '--data-dir'));
  });

  test('a data directory whose creation crashed at any step is completed on the next open', () => {
    // Simulates a crash after each step of creating a directory, including half-written files.
    const steps: readonly (() => void)[] = [
      () => mkdirSync(directory, { recursive: true }),
      () => writeFileSync(join(directory, 'lock.db'), ''),
      () => writeFileSync(`${identityPaths(directory)[0]}.new`, '0123'),
      () => openDataDirectory(directory, testNode).close(),
      () => rmSync(identityPaths(directory)[1]),
      () => mkdirSync(groupPaths(directory).directory),
      () => writeFileSync(`${groupPaths(directory).log}.new`, 'SQLite format 3\u0000 and then the power went'),
      () => writeFileSync(`${groupPaths(directory).log}.new-journal`, 'rubbish'),
      () => copyFreshFile('log'),
      () => writeFileSync(groupPaths(directory).guard, ''),
      () => copyFreshFile('guard'),
    ];
    for (let done = 0; done <= steps.length; done += 1) {
      for (const step of steps.slice(0, done)) step();
      const opened = openLog(directory);
      assert.equal(opened.store.lastIndex, 0, `after ${done} steps`);
      opened.store.persist({ entries: logEntries(1, 3) });
      opened.close();
      const again = openLog(directory);
      assert.equal(again.store.lastIndex, 3);
      again.close();
      assert.deepEqual(readdirSync(groupPaths(directory).directory).sort(), ['guard', 'log.db']);
      removeOwn(directory);
    }
  });
  /** Copies the log or guard file from a fresh directory that has the same instance id. */
  const copyFreshFile = (file: 'log' | 'guard'): void => {
    const scratch = temporaryDirectory();
    for (const identity of identityPaths(scratch)) cpSync(identityPaths(directory)[0], identity);
    openLog(scratch).close();
    cpSync(groupPaths(scratch)[file], groupPaths(directory)[file]);
    removeDirectory(scratch);
  };

  test('a log that belongs to another instance is rejected', () => {
    openLog(directory).close();
    const other = temporaryDirectory();
    openLog(other).close();
    cpSync(groupPaths(other).directory, groupPaths(directory).directory, { recursive: true });
    removeDirectory(other);
    assert.throws(() => openLog(directory), isStorageError('format', 'instance'));
  });

  test('an unwritable log file is reported as an I/O error', () => {
    openLog(directory).close();
    const opened = openDataDirectory(directory, testNode);
    // Permissions would not stop root. So there is a directory where SQLite wants its WAL.
    mkdirSync(groupPaths(directory).wal);
    assert.throws(() => openLogStore(opened), isStorageError('io', 'log.db'));
    opened.close();
  });
});
