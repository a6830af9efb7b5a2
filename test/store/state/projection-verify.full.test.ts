import assert from 'node:assert/strict';
import { once } from 'node:events';
import { closeSync, copyFileSync, openSync, readFileSync, readSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, test } from 'node:test';
import type { Worker } from 'node:worker_threads';
import Database from 'better-sqlite3';
import { recomputeStateHash, verifyInBackground } from '../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../src/store/store-layout.ts';
import { applyToProjection } from '../../contract/projection.ts';
import { bulkEntry } from '../projection-bulk.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../projection-directory.ts';
import { openSnapshotNode } from '../snapshot-node.ts';

/** Corrupts one byte, as a failing disk does. */
function corruptByte(file: string, offset: number, mask = 0x10): void {
  const handle = openSync(file, 'r+');
  const byte = Buffer.alloc(1);
  readSync(handle, byte, 0, 1, offset);
  byte[0] = (byte[0] ?? 0) ^ mask;
  writeSync(handle, byte, 0, 1, offset);
  closeSync(handle);
}

/** Reads all data from the file through the indexes that normal queries use. */
function queryEverything(file: string): string {
  const database = new Database(file, { readonly: true });
  try {
    const all = (sql: string): unknown => database.prepare(sql).raw().all();
    const ids = database.prepare<[], bigint>('SELECT id FROM tasks').pluck().safeIntegers().all();
    const task = database
      .prepare('SELECT status, definition FROM tasks JOIN definitions USING (id) WHERE id = ?')
      .raw();
    const runs = database.prepare('SELECT run, document FROM executions WHERE task_id = ?').raw();
    return JSON.stringify([
      ids.map((id) => [String(id), task.get(id), runs.all(id)]),
      all('SELECT due_at, CAST(id AS TEXT) FROM tasks WHERE due_at IS NOT NULL ORDER BY due_at, id'),
      all('SELECT due_at, run FROM executions WHERE due_at IS NOT NULL ORDER BY due_at, task_id, run'),
      all('SELECT expires_at, key, document FROM keys ORDER BY expires_at, key'),
      all('SELECT folded, CAST(task_id AS TEXT) FROM names ORDER BY task_id'),
      all("SELECT CAST(id AS TEXT) FROM tasks WHERE state = 'paused' ORDER BY id"),
    ]);
  } finally {
    database.close();
  }
}

describe('state file verification', () => {
  let directory = '';
  let state = '';
  beforeEach(async () => {
    directory = temporaryDirectory();
    ({ state } = groupPaths(directory));
    const projection = await openManualFlushProjection(directory);
    for (let index = 1; index <= 2; index += 1) await applyToProjection(projection, index, bulkEntry(index));
    await projection.close();
  });
  afterEach(() => removeDirectory(directory));

  test('a corrupt byte anywhere in the state file is either detected or changes no query result', async () => {
    const expected = queryEverything(state);
    assert.ok((await recomputeStateHash(state)).isIntact);
    const { length } = readFileSync(state);
    const corruptFile = join(directory, 'spoiled.db');
    const samples = 60;
    let detected = 0;
    for (let sample = 0; sample < samples; sample += 1) {
      const offset = sample < 20 ? sample * 5 : Math.floor((length * sample) / samples) + ((sample * 131) % 1_000);
      copyFileSync(state, corruptFile);
      corruptByte(corruptFile, offset);
      const isIntact = await recomputeStateHash(corruptFile).then(
        (checked) => checked.isIntact,
        () => false,
      );
      if (isIntact) assert.equal(queryEverything(corruptFile), expected, `byte ${offset} of ${length}`);
      else detected += 1;
    }
    assert.ok(detected > samples / 2, `${detected} of ${samples} found`);
  });

  const cases: readonly (readonly [what: string, sql: string, named: RegExp])[] = [
    [
      'a wrong due_at column of a task',
      'UPDATE tasks SET due_at = due_at + 65536 WHERE id = (SELECT min(id) FROM tasks WHERE due_at > 0)',
      /^task \d+$/,
    ],
    [
      'a wrong state column of a task',
      "UPDATE tasks SET state = 'completed' WHERE id = (SELECT min(id) FROM tasks)",
      /^task \d+$/,
    ],
    [
      'a wrong due_at column of an execution',
      'UPDATE executions SET due_at = 1 WHERE run = 1 AND task_id = (SELECT min(task_id) FROM executions)',
      /^execution \d+\/1$/,
    ],
    ['a missing name row', 'DELETE FROM names WHERE task_id = (SELECT min(task_id) FROM names)', /^definition \d+$/],
    [
      'a wrong expiry of a key',
      'UPDATE keys SET expires_at = expires_at + 1 WHERE key = (SELECT min(key) FROM keys)',
      /^key /,
    ],
    ['a missing task row', 'DELETE FROM tasks WHERE id = (SELECT min(id) FROM tasks)', /^definition \d+$/],
    ['a missing key row', 'DELETE FROM keys WHERE key = (SELECT min(key) FROM keys)', /do not match the totals/],
  ];
  for (const [what, sql, expectedProblem] of cases)
    test(`verification detects and names ${what}`, async () => {
      const database = new Database(state);
      assert.ok(database.prepare(sql).run().changes > 0);
      database.close();
      const { isIntact, examples } = await recomputeStateHash(state);
      assert.equal(isIntact, false);
      assert.match(examples[0] ?? '', expectedProblem);
    });
});

test('aborting verifyInBackground rejects without waiting for its thread to exit', async () => {
  const directory = join(temporaryDirectory(), 'data');
  await (await openSnapshotNode(directory)).close();
  const abortController = new AbortController();
  const started = once(process, 'worker') as Promise<[Worker]>;
  const ended = verifyInBackground(groupPaths(directory).state, abortController.signal).then(
    () => 'checked',
    () => 'given up',
  );
  const [thread] = await started;
  const waits = once(thread, 'exit').then(() => 'waits');
  abortController.abort();
  assert.equal(await Promise.race([ended, waits]), 'given up');
  removeDirectory(join(directory, '..'));
});

test('the thread of an aborted check ends itself, because terminating it inside SQLite can abort the process', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  await (await openSnapshotNode(join(directory, 'data'))).close();
  const abortController = new AbortController();
  const started = once(process, 'worker') as Promise<[Worker]>;
  const checked = verifyInBackground(groupPaths(join(directory, 'data')).state, abortController.signal);
  const [thread] = await started;
  const exited = once(thread, 'exit');
  const terminate = t.mock.method(thread, 'terminate');
  abortController.abort();
  await assert.rejects(checked, /was aborted/);
  assert.deepEqual([await exited, terminate.mock.callCount()], [[0], 0]);
});

test('a check that is aborted at any step rejects, and closes its file', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  await (await openSnapshotNode(join(directory, 'data'))).close();
  const { state } = groupPaths(join(directory, 'data'));
  let steps = 0;
  await recomputeStateHash(state, undefined, () => {
    steps += 1;
    return false;
  });
  assert.ok(steps > 1);
  const close = t.mock.method(Database.prototype, 'close');
  for (let abortedStep = 0; abortedStep < steps; abortedStep += 1) {
    let step = 0;
    await assert.rejects(
      recomputeStateHash(state, undefined, () => step++ >= abortedStep),
      /was aborted/,
    );
    assert.equal(close.mock.callCount(), abortedStep);
  }
});
