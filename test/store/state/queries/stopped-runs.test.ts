import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskEvent } from '../../../../src/tasks/evolve/event.ts';
import { applyToProjection } from '../../../contract/projection.ts';
import { draft, responseOutcome, Scenario } from '../../../tasks/scenario.ts';
import { openManualFlushProjection, removeDirectory, temporaryDirectory } from '../../projection-directory.ts';

const URL = 'xcron://mail/send';
const JOB = {
  name: 'mail:send',
  callback: { ...draft().callback, url: URL },
  retry: { attempts: 3, backoffMs: 1_000, backoffMaxMs: 1_000 },
};

test('a stopped job counts as cancelled and is not listed as failing, also after a restart', async (t) => {
  const directory = temporaryDirectory();
  let projection = await openManualFlushProjection(directory);
  t.after(async () => {
    await projection.close();
    removeDirectory(directory);
  });
  const given = new Scenario();
  const record = (event: TaskEvent) =>
    given.apply({ requires: [{ type: 'task-exists', taskId: given.taskId }], events: [event], by: 'test' });
  const stop = (run: number) =>
    record({ type: 'ExecutionsWithdrawn', taskId: given.taskId, runs: [run], takenThroughMs: null, isStopped: true });
  function failJob(status: number): void {
    given.create({ ...JOB, schedule: new Date(given.nowMs + 1_000).toISOString() });
    given.after(1_000).claim();
    given.outcome(1, responseOutcome(status));
  }
  async function read() {
    for (const entry of given.entries.slice(projection.appliedIndex))
      await applyToProjection(projection, projection.appliedIndex + 1, entry);
    const counter = await projection.countJobs();
    await counter.scan;
    const { completed, cancelled } = counter.namespaces.get(undefined)?.types.get(URL) ?? assert.fail();
    const failing = (await projection.newestFailing(null, 10)).length;
    assert.equal((await projection.sampleFailing(10)).length, failing);
    return { completed, cancelled, failing };
  }
  failJob(500);
  stop(1);
  assert.deepEqual(await read(), { completed: 0, cancelled: 1, failing: 0 });

  await projection.close();
  projection = await openManualFlushProjection(directory);
  assert.deepEqual(await read(), { completed: 0, cancelled: 1, failing: 0 });
  record({ type: 'TaskRemoved', taskId: given.taskId, runs: [1] });
  failJob(422);
  assert.deepEqual(await read(), { completed: 1, cancelled: 0, failing: 1 });

  // The dead letter of run 1 outlasts the stop of run 2.
  given.when({ type: 'RunTask', version: null });
  given.claimAttempt(2);
  given.outcome(2, responseOutcome(500));
  stop(2);
  assert.deepEqual(await read(), { completed: 0, cancelled: 1, failing: 1 });
  record({ type: 'HistoryPruned', taskId: given.taskId, throughRun: 0, runs: [1] });
  assert.deepEqual(await read(), { completed: 0, cancelled: 1, failing: 0 });
});
