import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../src/node/scheduler/schedule-planner.ts';
import { decideChange, decideCreate } from '../../src/tasks/decide/decide.ts';
import { ENTRY_VERSION } from '../../src/tasks/log/entry-version.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { draft, responseOutcome, Scenario, START_MS } from './scenario.ts';

const reschedule = (schedule: string) => ({ type: 'UpdateTask', version: null, changes: { schedule } }) as const;

test('the leader refuses a schedule without exactly one expression until the feature level has risen', () => {
  const { task } = new Scenario().create();
  const decide = (schedule: string, featureLevel: number) => {
    const context = { nowMs: START_MS, logTimeMs: START_MS, planner: schedulePlanner, by: 'test', featureLevel };
    return [
      decideCreate({ type: 'CreateTask', draft: draft({ schedule }), idempotency: null }, '1' as TaskId, context),
      decideChange({ ...reschedule(schedule), taskId: task.taskId }, task, [], context),
    ].map((decided) => (decided.ok ? 'ok' : decided.error.code));
  };
  for (const schedule of ['@manual', '@daily; 0 9 * * *']) {
    assert.deepEqual(decide(schedule, ENTRY_VERSION - 1), ['feature_level_too_low', 'feature_level_too_low']);
    assert.deepEqual(decide(schedule, ENTRY_VERSION), ['ok', 'ok']);
  }
  assert.deepEqual(decide('# nightly; see the wiki\n@daily', ENTRY_VERSION - 1), ['ok', 'ok']);
});

test('a run that is due still starts after a change to @manual, and the task does not complete', () => {
  const given = new Scenario().create().after(61_000);
  assert.equal(given.when(reschedule('@manual')), null);
  assert.ok(given.claim());
  given.outcome(1, responseOutcome(200));
  assert.deepEqual([given.task.state, given.task.nextAtMs, given.run(1).state], ['scheduled', null, 'succeeded']);
});

test('@manual reopens a task that has reached max_runs', () => {
  const given = new Scenario().create({ maxRuns: 1 }).after(60_000);
  given.claim();
  given.outcome(1, responseOutcome(200));
  assert.equal(given.task.state, 'completed');
  assert.equal(given.when(reschedule('@manual')), null);
  assert.deepEqual([given.task.state, given.task.nextAtMs, given.task.finishedAtMs], ['scheduled', null, null]);
});

test('a manual task can be paused and resumed, and gets its times back without catching up', () => {
  const given = new Scenario().create({ schedule: '@manual' });
  assert.equal(given.when({ type: 'PauseTask', version: null }), null);
  assert.equal(given.when({ type: 'RunTask', version: null })?.message, 'the task is paused: resume it first');
  assert.equal(given.when({ type: 'ResumeTask', version: null }), null);
  assert.equal(given.when({ type: 'SkipRun', version: null, dueAtMs: START_MS })?.code, 'run_not_next');
  assert.equal(given.after(3_630_000).when(reschedule('* * * * *')), null);
  assert.equal(given.task.nextAtMs, START_MS + 3_660_000);
});
