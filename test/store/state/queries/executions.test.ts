import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import Database from 'better-sqlite3';
import { EXECUTION_INDEX_MARKER } from '../../../../src/store/state/indexes/execution-index.ts';
import type { Projection } from '../../../../src/store/state/projection.ts';
import { EXECUTION_SCAN_ROWS_MAX } from '../../../../src/store/state/projection-limits.ts';
import type { ExecutionPosition } from '../../../../src/store/state/queries/executions.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import type { ExecutionFilter } from '../../../../src/tasks/runs/execution-filter.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { responseOutcome, Scenario } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

let directory: string;
beforeEach(() => {
  directory = temporaryDirectory();
});
afterEach(() => removeDirectory(directory));

async function withProjection(given: Scenario, use: (projection: Projection) => Promise<void>): Promise<void> {
  const projection = await openManualFlushProjection(directory);
  try {
    for (const [at, content] of given.entries.entries())
      if (at + 1 > projection.appliedIndex) await applyToProjection(projection, at + 1, content);
    await use(projection);
  } finally {
    await projection.close();
  }
}

async function scan(projection: Projection, nowMs: number, filter: ExecutionFilter, below: ExecutionPosition | null) {
  const { rows, through } = (await projection.scanExecutions({ filter, below, limit: 10, nowMs })) ?? assert.fail();
  return { runs: rows.map(({ execution }) => execution.run), through };
}

const FORGET_INDEX = `DELETE FROM meta WHERE name = '${EXECUTION_INDEX_MARKER}'`;

/** Writes one succeeded run to the file, and then executes `sql` on it. */
async function writeOneRun(sql: string): Promise<Scenario> {
  const given = new Scenario().create();
  given.at(given.task.nextAtMs ?? 0).claim();
  given.outcome(1, responseOutcome(200));
  await withProjection(given, (projection) => projection.flush());
  const database = new Database(groupPaths(directory).state);
  database.exec(sql);
  database.close();
  return given;
}

test('a state file of an older xcron gets the index when it is opened', async () => {
  const given = await writeOneRun(`DROP TABLE execution_times; ${FORGET_INDEX}`);
  await withProjection(given, async (projection) => {
    assert.deepEqual(await scan(projection, given.nowMs, {}, null), { runs: [1], through: null });
  });
});

test('a scan stops at its budget, and its cursor leads to the remaining runs', async () => {
  const given = await writeOneRun(`
    WITH RECURSIVE numbers (n) AS (SELECT 2 UNION ALL SELECT n + 1 FROM numbers WHERE n <= ${EXECUTION_SCAN_ROWS_MAX})
    INSERT INTO executions (task_id, run, state, hash, document)
    SELECT task_id, n, 'skipped', 0, document FROM numbers, executions;
    ${FORGET_INDEX}`);
  await withProjection(given, async (projection) => {
    const first = await scan(projection, given.nowMs, { states: ['succeeded'] }, null);
    assert.deepEqual([first.runs, first.through?.run], [[], 2]);
    const second = await scan(projection, given.nowMs, { states: ['succeeded'] }, first.through);
    assert.deepEqual(second, { runs: [1], through: null });
  });
});

test('a preclaimed run is hidden until its due time, in the overlay and in the file', async () => {
  const given = new Scenario().create();
  const dueAtMs = given.task.nextAtMs ?? 0;
  given.at(dueAtMs - 1_000).claim(2_000);
  await withProjection(given, async (projection) => {
    for (const source of ['overlay', 'file']) {
      assert.deepEqual((await scan(projection, dueAtMs - 1, {}, null)).runs, [], source);
      assert.deepEqual((await scan(projection, dueAtMs, {}, null)).runs, [1], source);
      await projection.flush();
    }
  });
});
