import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import Database from 'better-sqlite3';
import { RUN_CONVERSION_STEP_ROWS } from '../../../../src/store/state/projection-limits.ts';
import { verifyStateFile } from '../../../../src/store/state/projection-verify.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { LAST_POSSIBLE_TASK_ID } from '../../../../src/tasks/retention/run-conversion.ts';
import type { TaskId } from '../../../../src/tasks/task.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { openMemoryProjection } from '../../../sim/memory/memory-projection.ts';
import { responseOutcome, Scenario } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

/** Each task needs more than one step. */
const RUNS = RUN_CONVERSION_STEP_ROWS + 20;

/** Creates two tasks, each with ended runs and one open run. */
function createAgedTasks(t: TestContext) {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const given = new Scenario();
  const taskIds = [1, 2].map(() => {
    given.create();
    for (let run = 1; run <= RUNS; run += 1) {
      given.after(60_000).claim();
      given.outcome(run, responseOutcome(200));
    }
    given.after(60_000).claim();
    return given.taskId;
  });
  const compact = (throughTaskId: TaskId) =>
    given.apply({ requires: [], events: [{ type: 'RunsConverted', throughTaskId }], by: 'retention' });
  /** Applies the new entries to the file, compares it with the model, and counts the compact rows of each task. */
  async function sync(): Promise<unknown> {
    const projection = await openManualFlushProjection(directory);
    const model = openMemoryProjection();
    try {
      for (const [at, content] of given.entries.entries())
        for (const one of [projection, model])
          if (at >= one.appliedIndex) await applyToProjection(one, at + 1, content);
      assert.deepEqual(await projection.stateHash(), await model.stateHash());
      for (const taskId of taskIds)
        assert.deepEqual(
          await projection.listExecutions(taskId, null, 1_000),
          await model.listExecutions(taskId, null, 1_000),
        );
    } finally {
      await projection.close({ flush: false });
    }
    return query(directory, "SELECT sum(document LIKE '[%') FROM executions GROUP BY task_id");
  }
  return { directory, given, taskIds: taskIds as [TaskId, TaskId], compact, sync };
}

function query(directory: string, sql: string): unknown[] {
  const database = new Database(groupPaths(directory).state);
  try {
    return database.prepare(sql).pluck().all();
  } finally {
    database.close();
  }
}

test('only the runs up to the watermark are converted, and their content stays the same (I4)', async (t) => {
  const { directory, given, taskIds, compact, sync } = createAgedTasks(t);
  const countPages = () => Number(query(directory, "SELECT count(*) FROM dbstat WHERE name = 'executions'")[0]);
  assert.deepEqual(await sync(), [0, 0]);
  const pagesBefore = countPages();
  compact(taskIds[0]);
  assert.deepEqual(await sync(), [RUNS, 0]);
  compact(LAST_POSSIBLE_TASK_ID);
  // A new leader may repeat an earlier batch.
  compact(taskIds[0]);
  assert.deepEqual(await sync(), [RUNS, RUNS]);
  given.outcome(RUNS + 1, responseOutcome(200));
  assert.deepEqual(await sync(), [RUNS, RUNS + 1]);
  assert.ok(countPages() < pagesBefore / 3, `${countPages()} of ${pagesBefore} pages`);
  assert.deepEqual(verifyStateFile(groupPaths(directory).state).examples, []);
});

test('the conversion reports a corrupt run instead of giving it a valid hash', async (t) => {
  const { directory, compact, sync } = createAgedTasks(t);
  await sync();
  query(directory, "UPDATE executions SET document = replace(document, ':200,', ':201,') WHERE run = 7 RETURNING run");
  compact(LAST_POSSIBLE_TASK_ID);
  await assert.rejects(sync(), /execution \d+\/7 does not match its hash/);
  assert.deepEqual(query(directory, "SELECT count(*) FROM executions WHERE document LIKE '[%'"), [0]);
});
