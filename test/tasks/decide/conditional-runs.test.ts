import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { decideChange } from '../../../src/tasks/decide/decide.ts';
import { Scenario, START_MS } from '../scenario.ts';

test('a conditional run of a finished task has no effect if an update is applied first', () => {
  for (const [version, runCount] of [
    [{ match: [{ version: 1 }] }, 1],
    [null, 2],
  ] as const) {
    const given = new Scenario().create({ schedule: new Date(START_MS + 1_000).toISOString() });
    given.fireUntil(START_MS + 1_000);
    const { taskId, nowMs } = given;
    const context = { nowMs, logTimeMs: nowMs, planner: schedulePlanner, by: 'test' };
    const decided = decideChange({ type: 'RunTask', taskId, version }, given.task, [], context);
    assert.ok(decided.ok);
    assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { name: 'new' } }), null);
    given.apply(decided.value);
    assert.equal(given.task.runCount, runCount);
  }
});
