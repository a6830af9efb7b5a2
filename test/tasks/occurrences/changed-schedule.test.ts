import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { previewRuns } from '../../../src/tasks/occurrences/preview.ts';
import { Scenario, START_MS } from '../scenario.ts';

const MINUTE_MS = 60_000;
const minute = (count: number): number => START_MS + count * MINUTE_MS;

/** The run of minute 60 is still queued at minute 70, when the task changes from hourly to every three minutes. */
function changedWithQueuedRun(): Scenario {
  const given = new Scenario().create({ schedule: '@hourly', misfire: 'all' }).at(minute(70));
  assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { schedule: '*/3 * * * *' } }), null);
  assert.equal(given.task.nextAtMs, minute(60));
  return given;
}

test('after a schedule change, skipping a run queued under the old schedule advances the task to the first due time after the change', () => {
  const given = changedWithQueuedRun();
  assert.equal(given.when({ type: 'SkipRun', version: null, dueAtMs: minute(60) }), null);
  assert.equal(given.task.nextAtMs, minute(72));
});

test('a preview lists no due time of the new schedule from before the change', () => {
  const { task, nowMs } = changedWithQueuedRun();
  const [first, second] = previewRuns(task, nowMs, schedulePlanner);
  assert.deepEqual([first?.atMs, second?.atMs], [minute(60), minute(72)]);
});
