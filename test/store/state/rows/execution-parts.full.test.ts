import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import Database from 'better-sqlite3';
import { openSalvagedState } from '../../../../src/node/recovery/salvage/state-reader.ts';
import { SPLIT_RUNS_LEVEL, vacuumStateFile } from '../../../../src/store/state/projection-file.ts';
import { verifyStateFile } from '../../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { openMemoryProjection } from '../../../sim/memory/memory-projection.ts';
import { countOverflowPages, LargeRuns, queryState } from '../../large-runs.ts';
import { removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

const RUNS = 120;

function createDirectory(t: TestContext): string {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  return directory;
}

const countParts = (directory: string): unknown => queryState(directory, 'SELECT count(*) FROM execution_parts');

/** Flushes the scenario, and asserts that the file is intact and that it has the hash and the runs of the model. */
async function assertMatchesModel(given: LargeRuns, directory: string, level: number): Promise<void> {
  const model = openMemoryProjection();
  for (const [at, content] of given.entries.entries()) await applyToProjection(model, at + 1, content);
  await given.sync(directory, level, async (projection) => {
    assert.deepEqual(await projection.stateHash(), await model.stateHash());
    const { taskId } = given;
    assert.deepEqual(await projection.listExecutions(taskId, null, 999), await model.listExecutions(taskId, null, 999));
    assert.deepEqual(await projection.newestFailures(null, 9), await model.newestFailures(null, 9));
  });
  assert.deepEqual(verifyStateFile(groupPaths(directory).state).examples, []);
}

/** Returns the bytes of all tables and indexes per run. `endRun` is called for each run, after all have been stored. */
async function measureRun(t: TestContext, endRun: (given: LargeRuns, run: number) => void): Promise<number> {
  const directory = createDirectory(t);
  const given = new LargeRuns().compact().create();
  await given.sync(directory, SPLIT_RUNS_LEVEL);
  for (let run = 1; run <= RUNS; run += 1) {
    given.create();
    given.startRun();
  }
  await given.sync(directory, SPLIT_RUNS_LEVEL);
  const taskIds = queryState(directory, `SELECT group_concat(task_id) FROM executions`);
  for (const taskId of String(taskIds).split(',')) endRun(Object.assign(given, { taskId }), 1);
  await given.sync(directory, SPLIT_RUNS_LEVEL);
  return Number(queryState(directory, 'SELECT sum(pgsize) FROM dbstat')) / RUNS;
}

test('a result or a stack takes at most 1.5 times its size', async (t) => {
  const withoutResult = await measureRun(t, (given, run) => given.succeed(run, ''));
  for (const bytes of [500, 1_000, 1_400, 2_100, 4_200, 10_200, 16_000]) {
    const added = (await measureRun(t, (given, run) => given.succeed(run, 'x'.repeat(bytes)))) - withoutResult;
    assert.ok(added <= 1.5 * bytes, `a result of ${bytes} bytes takes ${added}`);
  }
  const withoutStack = await measureRun(t, (given, run) => given.fail(run, ''));
  for (const bytes of [700, 1_000, 1_700, 4_096]) {
    const added = (await measureRun(t, (given, run) => given.fail(run, 'x'.repeat(bytes)))) - withoutStack;
    assert.ok(added <= 1.5 * bytes, `a stack of ${bytes} bytes takes ${added}`);
  }
});

test('split runs keep their content through a pause, a retry and the conversion, and a purge deletes them', async (t) => {
  const directory = createDirectory(t);
  const given = new LargeRuns().create();
  await given.sync(directory, SPLIT_RUNS_LEVEL);
  // The cuts fall on every byte of characters of two, three and four bytes.
  for (let padding = 0; padding < 12; padding += 1)
    given.succeed(given.startRun(), `${'é\uFEFF😀'.repeat(padding % 2 === 0 ? 200 : 1_000)}${'x'.repeat(padding)}`);
  given.fail(given.startRun(), 'x'.repeat(2_000), 400);
  const retried = given.startRun();
  given.fail(retried, '    at handler\n'.repeat(250));
  await assertMatchesModel(given, directory, SPLIT_RUNS_LEVEL);
  for (const type of ['PauseTask', 'ResumeTask'] as const) {
    assert.equal(given.when({ type, version: null }), null);
    await assertMatchesModel(given, directory, SPLIT_RUNS_LEVEL);
  }
  const partsBefore = Number(countParts(directory));
  given.after(600_000).claimAttempt(retried);
  given.fail(retried, 'short');
  await assertMatchesModel(given, directory, SPLIT_RUNS_LEVEL);
  assert.ok(Number(countParts(directory)) < partsBefore);
  await assertMatchesModel(given.compact(), directory, SPLIT_RUNS_LEVEL);
  assert.equal(countOverflowPages(directory), 0);
  const runs = Array.from({ length: retried }, (_, at) => at + 1);
  const { taskId } = given;
  given.apply({
    requires: [{ type: 'task-exists', taskId }],
    events: [{ type: 'TaskRemoved', taskId, runs }],
    by: 'retention',
  });
  await assertMatchesModel(given, directory, SPLIT_RUNS_LEVEL);
  assert.equal(countParts(directory), 0);
});

/** Stores runs with large results at a feature level that keeps them whole. */
async function createUnsplitRuns(t: TestContext, runs: number, resultBytes: number) {
  const directory = createDirectory(t);
  const given = new LargeRuns().compact().create();
  await given.sync(directory, SPLIT_RUNS_LEVEL - 1);
  for (let run = 1; run <= runs; run += 1) given.succeed(given.startRun(), `${run}:`.padEnd(resultBytes, 'x'));
  await assertMatchesModel(given, directory, SPLIT_RUNS_LEVEL - 1);
  return { directory, given, state: groupPaths(directory).state };
}

test('runs stay whole until the stored feature level rises, and are then split with the same state hash (I4)', async (t) => {
  const { directory, given } = await createUnsplitRuns(t, 20, 1_000);
  const readLayout = () => [queryState(directory, 'PRAGMA user_version'), countOverflowPages(directory)];
  assert.deepEqual([...readLayout(), countParts(directory)], [1, 20, 0]);
  given.startRun();
  await assertMatchesModel(given, directory, SPLIT_RUNS_LEVEL);
  assert.deepEqual([...readLayout(), countParts(directory)], [2, 0, 20]);
});

test('a defragmentation completes an interrupted conversion', async (t) => {
  const { directory, state } = await createUnsplitRuns(t, 80, 8_000);
  const { hash } = verifyStateFile(state);
  const database = new Database(state);
  database.exec(`PRAGMA user_version = 2; UPDATE meta SET value = '2' WHERE name = 'format'`).close();
  vacuumStateFile(state, join(directory, 'copy'));
  assert.equal(countOverflowPages(directory), 0);
  const copy = verifyStateFile(join(directory, 'copy'));
  assert.deepEqual([copy.isIntact, copy.hash], [true, hash]);
});

test('a salvage joins split runs, and a corrupt part is reported and loses only its run', async (t) => {
  const directory = createDirectory(t);
  const { state } = groupPaths(directory);
  const given = new LargeRuns().compact().create();
  await given.sync(directory, SPLIT_RUNS_LEVEL);
  for (let run = 1; run <= 9; run += 1) given.succeed(given.startRun(), `${'x'.repeat(run * 1_000)} end of ${run}`);
  await given.sync(directory, SPLIT_RUNS_LEVEL);
  async function salvage(name: string) {
    const salvaged = (await openSalvagedState(state, join(directory, name))) ?? assert.fail();
    try {
      const { isIntact, isComplete } = salvaged;
      const runs = [...salvaged.tasks()].flat().flatMap(({ executions }) => executions);
      return { isIntact, isComplete, runs, incomplete: await salvaged.findIncomplete() };
    } finally {
      salvaged.close();
    }
  }
  const runs = Array.from({ length: 9 }, (_, at) => given.run(at + 1));
  assert.deepEqual(await salvage('intact'), { isIntact: true, isComplete: true, runs, incomplete: [] });

  writeFileSync(state, readFileSync(state, 'latin1').replaceAll('end of 3', 'end of 4'), 'latin1');
  assert.deepEqual(verifyStateFile(state).examples, [`execution ${given.taskId}/3`]);
  const remaining = runs.toSpliced(2, 1);
  assert.deepEqual(await salvage('corrupt'), { isIntact: false, isComplete: true, runs: remaining, incomplete: [] });
});
