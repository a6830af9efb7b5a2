import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { type TestContext, test } from 'node:test';
import { ExecutionIndex, isExecutionIndexIntact } from '../../../../src/store/state/indexes/execution-index.ts';
import { openStateFile } from '../../../../src/store/state/projection-file.ts';
import {
  INDEX_BACKFILL_STEP_ROWS,
  INDEX_BACKFILL_STEPS_AT_OPEN,
} from '../../../../src/store/state/projection-limits.ts';
import { EXECUTION_QUERIES } from '../../../../src/store/state/queries/executions.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

/** More rows than the steps at open cover. */
const ROWS = INDEX_BACKFILL_STEP_ROWS * (INDEX_BACKFILL_STEPS_AT_OPEN + 2) + 1;
const dueAtMs = (taskId: number): number => (taskId * 7_919) % 1_000;

/** Creates a file as an older xcron leaves it: with one run per task, in both forms, and without the index. */
function createUnindexedFile(t: TestContext) {
  const directory = temporaryDirectory();
  const path = groupPaths(directory).state;
  let database = openStateFile(path);
  t.after(() => {
    database.close();
    removeDirectory(directory);
  });
  database.exec(`
    WITH RECURSIVE ids (id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM ids WHERE id < ${ROWS})
    INSERT INTO executions (task_id, run, state, hash, document)
    SELECT id, 1, 'succeeded', 0, format(iif(id % 2, '[%d,0]', '{"scheduledAtMs":%d}'), id * 7919 % 1000) FROM ids`);
  return () => {
    database.close();
    database = openStateFile(path);
    return { database, index: new ExecutionIndex(database), sortFile: `${path}-sort` };
  };
}

test('the backfill continues after the file is open, and includes the changes that arrive meanwhile', (t) => {
  const { database, index, sortFile } = createUnindexedFile(t)();
  const scan = EXECUTION_QUERIES.scanExecutions.prepare(database);
  assert.equal(scan({ filter: {}, below: null, limit: 1, nowMs: 0 }, []), null);
  let steps = 0;
  for (; !index.isComplete; steps += 1) {
    // The first of these rows has been sorted already, and the second is sorted last.
    for (const taskId of [steps + 1, ROWS - steps]) {
      database.prepare('DELETE FROM executions WHERE task_id = ?').run(taskId);
      index.remove(dueAtMs(taskId), BigInt(taskId), 1);
    }
    database.exec(
      `INSERT INTO executions (task_id, run, state, hash, document) VALUES (${steps + 1}, 2, 'waiting', 0, '[5]')`,
    );
    index.added.add(5, BigInt(steps + 1), 2);
    index.added.write();
    index.continueBackfill();
  }
  assert.ok(steps > INDEX_BACKFILL_STEPS_AT_OPEN);
  const expected = database.prepare(
    'SELECT iif(run = 2, 5, task_id * 7919 % 1000), task_id, run FROM executions ORDER BY 1, 2, 3',
  );
  assert.deepEqual(database.prepare('SELECT * FROM execution_times').raw().all(), expected.raw().all());
  assert.equal(existsSync(sortFile), false);
});

test('an interrupted backfill starts again, and verification detects a wrong or missing entry', (t) => {
  const reopen = createUnindexedFile(t);
  assert.equal(reopen().index.isComplete, false);
  const { database, index } = reopen();
  while (!index.isComplete) index.continueBackfill();
  assert.ok(isExecutionIndexIntact(database));
  for (const change of [
    'UPDATE execution_times SET scheduled_at = scheduled_at + 1',
    'UPDATE execution_times SET run = 3',
    'DELETE FROM execution_times',
  ]) {
    database.exec(`BEGIN; ${change} WHERE task_id = 9`);
    assert.equal(isExecutionIndexIntact(database), false, change);
    database.exec('ROLLBACK');
  }
  assert.equal(reopen().index.isComplete, true);
});
