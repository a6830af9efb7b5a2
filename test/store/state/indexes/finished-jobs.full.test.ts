import assert from 'node:assert/strict';
import { test } from 'node:test';
import Database from 'better-sqlite3';
import { INDEX_BACKFILL_STEP_ROWS } from '../../../../src/store/state/projection-limits.ts';
import { groupPaths } from '../../../../src/store/store-layout.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { createReadOracle, readAllPages } from '../../../contract/projection-queries.ts';
import { draft, responseOutcome, Scenario } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

const JOB = {
  name: 'mail:send',
  schedule: 'now',
  callback: { ...draft().callback, url: 'xcron://mail/send' },
  retry: { attempts: 1, backoffMs: 1_000, backoffMaxMs: 1_000 },
};

test('the index of finished jobs follows failures, further runs and deletions', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const given = new Scenario();
  async function listRetentions(): Promise<number[]> {
    const projection = await openManualFlushProjection(directory);
    for (const [at, content] of given.entries.entries())
      if (at + 1 > projection.appliedIndex) await applyToProjection(projection, at + 1, content);
    await projection.flush();
    const jobs = await readAllPages(
      (after) => projection.listFinishedJobs(after, 2),
      (job) => job,
    );
    await projection.close();
    assert.deepEqual(jobs, await createReadOracle(given.state).listFinishedJobs(null, 100));
    return jobs.map(({ retentionMs }) => retentionMs);
  }
  function run(fields: object, status: number): void {
    given.create({ ...JOB, ...fields }).claim();
    given.outcome(1, responseOutcome(status));
  }

  run({ retentionMs: 120_000 }, 200);
  run({}, 200);
  run({ name: 'no job', key: 'k' }, 200);
  run({ retentionMs: 60_000 }, 500);
  assert.deepEqual(await listRetentions(), [0, 120_000]);
  given.when({ type: 'RetryRun', run: 1, version: null });
  given.claimAttempt(1);
  given.outcome(1, responseOutcome(200));
  assert.deepEqual(await listRetentions(), [0, 60_000, 120_000]);
  given.when({ type: 'RunTask', version: null });
  assert.deepEqual(await listRetentions(), [0, 120_000]);
  given.when({ type: 'CancelTask', version: null });
  assert.deepEqual(await listRetentions(), [0, 60_000, 120_000]);
  given.apply({
    requires: [{ type: 'task-exists', taskId: given.task.taskId }],
    events: [{ type: 'TaskRemoved', taskId: given.task.taskId, runs: [1, 2] }],
    by: 'retention',
  });
  assert.deepEqual(await listRetentions(), [0, 120_000]);
});

test('a backfill adds the HTTP tasks that an older version has finished, and deleting them frees their size', async (t) => {
  const directory = temporaryDirectory();
  t.after(() => removeDirectory(directory));
  const given = new Scenario();
  for (let number = 0; number < INDEX_BACKFILL_STEP_ROWS + 2; number += 1) {
    const body = number === 2 ? 'x'.repeat(100_000) : null;
    given.create({ ...JOB, callback: { ...draft().callback, body }, ...(number === 0 && { key: 'k' }) }).claim();
    given.outcome(1, responseOutcome(number === 1 ? 500 : 200));
  }
  const older = await openManualFlushProjection(directory);
  for (const [at, content] of given.entries.entries()) await applyToProjection(older, at + 1, content);
  await older.flush();
  const expected = await older.listFinishedJobs(null, 2 * INDEX_BACKFILL_STEP_ROWS);
  await older.close();
  assert.equal(expected.length, INDEX_BACKFILL_STEP_ROWS);
  new Database(groupPaths(directory).state)
    .exec(`DELETE FROM finished_jobs; UPDATE meta SET value = '1' WHERE name = 'finished_jobs_backfill_index'`)
    .close();

  const projection = await openManualFlushProjection(directory);
  try {
    let listed: typeof expected = [];
    while (listed.length < expected.length) listed = await projection.listFinishedJobs(null, 2 * expected.length);
    assert.deepEqual(listed, expected);

    const { taskId } = expected[0];
    const [bytes] = await projection.measureTasks([taskId]);
    const usedBytes = await projection.readUsedBytes();
    given.apply({
      requires: [{ type: 'task-exists', taskId }],
      events: [{ type: 'TaskRemoved', taskId, runs: [1] }],
      by: 'retention',
    });
    await applyToProjection(projection, given.entries.length, given.entries.at(-1));
    await projection.flush();
    for (const size of [bytes, usedBytes - (await projection.readUsedBytes())])
      assert.ok(size > 90_000 && size < 115_000, String(size));
  } finally {
    await projection.close();
  }
});
