import assert from 'node:assert/strict';
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import Database from 'better-sqlite3';
import { StorageRefused } from '../../src/store/log/log-store.ts';
import { readSnapshotMetadata, type SnapshotMetadata } from '../../src/store/snapshots/snapshot-reader.ts';
import { PROJECTION_FORMAT_VERSION } from '../../src/store/state/projection-file.ts';
import { rebuildProjection, restoreProjection, snapshotPath } from '../../src/store/state/projection-repair.ts';
import { recomputeStateHash } from '../../src/store/state/projection-verify.ts';
import type { SqliteProjection } from '../../src/store/state/sqlite-projection.ts';
import { groupPaths } from '../../src/store/store-layout.ts';
import type { EntityStore } from '../../src/tasks/entities.ts';
import { applyToProjection, referenceHash, replayEntries } from '../contract/projection.ts';
import { createMemoryStateDisk, openMemoryProjection } from '../sim/memory/memory-projection.ts';
import { Scenario } from '../tasks/scenario.ts';
import { bulkEntry, bulkHashes, TASKS_PER_ENTRY } from './projection-bulk.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from './projection-directory.ts';
import { readSnapshotEntities } from './snapshot-entities.ts';

const isStorageError =
  (code: StorageRefused['code'], ...words: string[]) =>
  (error: unknown): boolean => {
    assert.ok(error instanceof StorageRefused, String(error));
    assert.equal(error.code, code);
    for (const word of words)
      assert.ok(`${error.message} ${error.remedy}`.includes(word), `${error.message} | ${error.remedy}`);
    return true;
  };

/** Loads a snapshot into an empty in-memory state. The caller must call `markApplied(appliedIndex)` afterwards. */
function loadSnapshot(file: string, entities: EntityStore): SnapshotMetadata {
  const metadata = readSnapshotMetadata(file);
  for (const { tasks, executions, keys } of readSnapshotEntities(file)) {
    for (const task of tasks) entities.putTask(task);
    for (const execution of executions) entities.putExecution(execution);
    for (const record of keys) entities.putKey(record);
  }
  entities.putMeta(metadata.meta);
  return metadata;
}

describe('projection corruption, rebuild and copies', () => {
  let directory = '';
  let state = '';
  let hashes: readonly string[] = [];
  const LAST = 4;
  beforeEach(async () => {
    directory = temporaryDirectory();
    ({ state } = groupPaths(directory));
    hashes = await bulkHashes(LAST);
  });
  // Tracks the open projections, because a worker thread left open by a failed test would keep the process alive.
  const opened: SqliteProjection[] = [];
  const open = async (at: string): Promise<SqliteProjection> => {
    const projection = await openManualFlushProjection(at);
    opened.push(projection);
    return projection;
  };
  afterEach(async () => {
    for (const projection of opened.splice(0)) await projection.close({ flush: false });
    removeDirectory(directory);
  });

  /** Applies the entries up to `through` and closes the file. Writes a snapshot at index `snapshotAt`. */
  async function write(through: number, snapshotAt?: number): Promise<void> {
    const projection = await open(directory);
    for (let index = projection.appliedIndex + 1; index <= through; index += 1) {
      await applyToProjection(projection, index, bulkEntry(index));
      if (index === snapshotAt) assert.deepEqual(await projection.copyTo(snapshotPath(directory)), { index });
    }
    await projection.close();
  }
  const execSql = (sql: string): void => {
    const database = new Database(state);
    database.exec(sql);
    database.close();
  };

  test('a state file that is not an xcron database is rejected with a remedy', async () => {
    await write(1);
    writeFileSync(state, 'not a database at all'.repeat(1_000));
    await assert.rejects(openManualFlushProjection(directory), isStorageError('damaged', state, 'xcron store rebuild'));
    rmSync(state);
    execSql('CREATE TABLE mine (x)');
    await assert.rejects(openManualFlushProjection(directory), isStorageError('damaged', 'not an xcron projection'));
  });

  test('a state file with a newer format is rejected, and a mismatched header counts as corruption', async () => {
    await write(1);
    execSql(`PRAGMA user_version = ${PROJECTION_FORMAT_VERSION + 1}`);
    await assert.rejects(openManualFlushProjection(directory), isStorageError('damaged', 'header'));
    execSql(`UPDATE meta SET value = '${PROJECTION_FORMAT_VERSION + 1}' WHERE name = 'format'`);
    await assert.rejects(
      openManualFlushProjection(directory),
      isStorageError('format', `${PROJECTION_FORMAT_VERSION + 1}`, 'newer xcron'),
    );
    assert.throws(() => readSnapshotMetadata(state), isStorageError('format'));
  });

  test('a state file with a missing or invalid `meta` row is rejected', async () => {
    await write(1);
    execSql("UPDATE meta SET value = 'x' WHERE name = 'applied_index'");
    await assert.rejects(openManualFlushProjection(directory), isStorageError('damaged', '`meta`'));
    execSql("DELETE FROM meta WHERE name = 'counts'");
    await assert.rejects(openManualFlushProjection(directory), isStorageError('damaged', '`meta`'));
  });

  test('a corrupt row fails on read, and verification names it (I4)', async () => {
    await write(2);
    const database = new Database(state);
    const id = database.prepare<[], string>('SELECT CAST(min(id) AS TEXT) FROM tasks').pluck().get();
    database.close();
    execSql(`UPDATE tasks SET status = replace(status, '"version":', '"version":1') WHERE id = ${id}`);
    const projection = await open(directory);
    await assert.rejects(
      projection.readTask(id as never),
      isStorageError('damaged', `task ${id}`, 'xcron store rebuild'),
    );
    await assert.rejects(projection.listTasks({}, null, 1), isStorageError('damaged'));
    await projection.close();
    const { corruptRows, examples, hash, recorded } = await recomputeStateHash(state);
    assert.deepEqual([corruptRows, examples], [1, [`task ${id}`]]);
    assert.notEqual(hash, recorded);
  });

  test('a missing state file is rebuilt from a log that starts at index 1', async () => {
    await write(2);
    for (const file of readdirSync(dirname(state))) rmSync(join(dirname(state), file));
    await write(LAST);
    assert.equal((await recomputeStateHash(state)).hash, hashes[LAST]);
  });

  test('if the log is compacted, startup rejects a missing or stale state file, and a rebuild restores it from the snapshot', async () => {
    await write(3, 2);
    for (const suffix of ['', '-wal', '-shm']) rmSync(`${state}${suffix}`, { force: true });
    const opening = openManualFlushProjection(directory, { logBaseIndex: 2 });
    await assert.rejects(opening, isStorageError('damaged', 'missing', 'xcron store rebuild', 'entry 2'));
    assert.deepEqual(await rebuildProjection(directory, 2), { from: 'snapshot', appliedIndex: 2 });
    await write(LAST);
    assert.equal((await recomputeStateHash(state)).hash, hashes[LAST]);
    await assert.rejects(
      openManualFlushProjection(directory, { logBaseIndex: 9 }),
      isStorageError('damaged', 'backup'),
    );
    await assert.rejects(rebuildProjection(directory, 9), isStorageError('damaged', 'backup'));
    assert.ok(existsSync(state), 'a state file that cannot be rebuilt is kept');
  });

  test('a corrupt state file without a snapshot is quarantined and rebuilt from the log', async () => {
    await write(2);
    writeFileSync(state, 'x'.repeat(9_000));
    assert.deepEqual(await rebuildProjection(directory, 0), { from: 'log', appliedIndex: 0 });
    assert.ok(existsSync(`${state}.damaged`));
    await write(LAST);
    assert.equal((await recomputeStateHash(state)).hash, hashes[LAST]);
  });

  test('a state copy made during flushes is consistent at one log index, and can be restored into another directory', async () => {
    await write(2);
    const projection = await open(directory);
    const copy = join(directory, 'copy.db');
    const copying = projection.copyTo(copy);
    for (let index = 3; index <= LAST; index += 1) {
      await applyToProjection(projection, index, bulkEntry(index));
      await projection.flush();
    }
    const { index } = await copying;
    assert.equal(index, 2);
    const verification = await recomputeStateHash(copy);
    assert.deepEqual([verification.appliedIndex, verification.hash, verification.recorded], [2, hashes[2], hashes[2]]);
    assert.equal(readSnapshotMetadata(copy).hash, hashes[2]);
    assert.equal((await projection.stateHash()).hash, hashes[LAST]);
    const later = await Promise.all([projection.copyTo(copy), projection.copyTo(`${copy}.2`)]);
    assert.deepEqual(later, [{ index: LAST }, { index: LAST }], 'one after the other');
    await projection.close();
    assert.deepEqual(
      readdirSync(directory).filter((name) => name.startsWith('copy')),
      ['copy.db', 'copy.db.2'],
      'nothing else is left behind',
    );
    const other = temporaryDirectory();
    await restoreProjection(copy, other);
    const restored = await open(other);
    assert.equal(restored.start.appliedIndex, LAST);
    assert.equal((await restored.stateHash()).hash, hashes[LAST]);
    await restored.close();
    removeDirectory(other);
  });

  test('a state copy that is written in several chunks excludes flushes that complete during the copy', async () => {
    const projection = await open(directory);
    const given = new Scenario();
    for (let task = 0; task < 12; task += 1) {
      const body = JSON.stringify(String(task % 10).repeat(2 ** 20));
      given.create({ callback: { url: 'http://127.0.0.1:9000/', method: 'POST', headers: {}, body } });
    }
    const created = given.entries.length;
    await replayEntries(projection, given.entries);
    const copy = join(directory, 'copy.db');
    let done = false;
    const copying = projection.copyTo(copy).finally(() => {
      done = true;
    });
    while (projection.durableIndex < created) await nextTurn();
    let flushesMeanwhile = 0;
    while (!done) {
      given.when({ type: flushesMeanwhile % 2 === 0 ? 'PauseTask' : 'ResumeTask', version: null });
      await replayEntries(projection, given.entries);
      await projection.flush();
      if (!done) flushesMeanwhile += 1;
    }
    assert.deepEqual(await copying, { index: created });
    assert.ok(flushesMeanwhile > 1, `${flushesMeanwhile} flushes ended while the copy was made`);
    const { hash, recorded, corruptRows } = await recomputeStateHash(copy);
    assert.equal(corruptRows, 0);
    assert.deepEqual([hash, recorded], Array(2).fill(await referenceHash(given.entries.slice(0, created))));
    await projection.close();
  });

  test('a state copy requested during a flush waits for the flush to commit, and close() aborts a running copy', async () => {
    const projection = await open(directory);
    await applyToProjection(projection, 1, bulkEntry(1));
    await projection.flush();
    await applyToProjection(projection, 2, bulkEntry(2));
    const copy = join(directory, 'copy.db');
    const [, { index }] = await Promise.all([projection.flush(), projection.copyTo(copy)]);
    assert.equal((await recomputeStateHash(copy)).hash, hashes[index]);
    const abortedCopy = projection.copyTo(`${copy}.2`);
    await Promise.all([assert.rejects(abortedCopy, /closed/), projection.close()]);
    assert.deepEqual(
      readdirSync(directory).filter((name) => name.startsWith('copy')),
      ['copy.db'],
    );
  });

  test('a failed copy of the state file leaves the projection usable', async () => {
    const projection = await open(directory);
    await applyToProjection(projection, 1, bulkEntry(1));
    await assert.rejects(projection.copyTo(join(directory, 'no', 'such', 'place.db')), /ENOENT/);
    await applyToProjection(projection, 2, bulkEntry(2));
    assert.equal((await projection.stateHash()).hash, hashes[2]);
    await projection.close();
  });

  test('a snapshot loads into memory in bounded batches and yields the same state hash', async () => {
    await write(2, 2);
    const batches = [...readSnapshotEntities(snapshotPath(directory), 100)];
    assert.ok(batches.every(({ tasks, executions, keys }) => tasks.length + executions.length + keys.length <= 100));
    assert.equal(
      batches.reduce((sum, { tasks }) => sum + tasks.length, 0),
      2 * TASKS_PER_ENTRY,
    );
    const memory = openMemoryProjection({ disk: createMemoryStateDisk() });
    memory.markApplied(loadSnapshot(snapshotPath(directory), memory.entities).appliedIndex);
    for (let index = 3; index <= LAST; index += 1) await applyToProjection(memory, index, bulkEntry(index));
    assert.deepEqual(await memory.stateHash(), { index: LAST, hash: hashes[LAST] });
  });

  test('recomputeStateHash reports its progress', async () => {
    await write(2);
    const progress: number[] = [];
    const { rows } = await recomputeStateHash(state, (done) => progress.push(done));
    assert.ok(progress.length > 1);
    assert.equal(progress.at(-1), rows);
  });
});
