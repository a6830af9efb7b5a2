import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import { decideChange } from '../../../src/tasks/decide/decide.ts';
import type { LogDecision } from '../../../src/tasks/log/entry.ts';
import { responseOutcome, Scenario, START_MS } from '../scenario.ts';

/** The leader decides a claim against its applied state. Another change may precede the claim in the log (I5). */

for (const change of ['PauseTask', 'CancelTask'] as const) {
  test(`a claim is rejected if a ${change} precedes it in the log (I5)`, () => {
    const given = new Scenario().create({ schedule: '* * * * * *' }).at(START_MS + 1_000);
    const claim = given.decideClaim();
    assert.ok(claim !== null);
    assert.equal(given.when({ type: change, version: null }), null);
    assert.equal(given.apply(claim)[0]?.applied, false);
    assert.deepEqual(given.openRuns, []);
  });
}

test('a claim under a previous schedule is rejected, even if the new one has the same due time (I5)', () => {
  const given = new Scenario().create({ schedule: '* * * * * *' });
  const dueAtMs = given.task.nextAtMs;
  const claim = given.decideClaim(2_000);
  assert.ok(claim !== null);
  assert.equal(given.when({ type: 'UpdateTask', version: null, changes: { schedule: '1 * * * * *' } }), null);
  assert.equal(given.task.nextAtMs, dueAtMs);
  assert.equal(given.apply(claim)[0]?.applied, false);
  assert.deepEqual(given.openRuns, []);
});

test('an attempt that two leaders claim is made only once (I5)', () => {
  const given = new Scenario().create({ schedule: '* * * * * *' }).at(START_MS + 1_000);
  given.claim();
  given.outcome(1, { kind: 'lost' });
  given.at(given.run(1).nextAttemptAtMs ?? 0);
  const claim = given.claimAttempt(1);
  assert.ok(claim !== null);
  assert.equal(given.apply(claim)[0]?.applied, false);
  assert.equal(given.run(1).attempts.length, 2);
});

test('a claim is rejected if a manual run has taken its run number (I5)', () => {
  const given = new Scenario().create({ schedule: '* * * * * *' }).at(START_MS + 1_000);
  const claim = given.decideClaim();
  assert.ok(claim !== null);
  assert.equal(given.when({ type: 'RunTask', version: null }), null);
  assert.equal(given.apply(claim)[0]?.applied, false);
  assert.equal(given.run(1).trigger, 'manual');
});

/** Decides an update now, so that the test can apply it later in the log. */
function decideRename({ state, task, taskId, nowMs }: Scenario): LogDecision {
  const { logTimeMs } = state.meta();
  const update = decideChange(
    { type: 'UpdateTask', taskId, version: null, changes: { name: 'another' } },
    task,
    [],
    { nowMs, logTimeMs, planner: schedulePlanner, by: 'test' },
    null,
  );
  assert.ok(update.ok);
  return update.value;
}

test('an update is rejected if the task has finished in the meantime (I5)', () => {
  const given = new Scenario().create({ schedule: '* * * * * *', maxRuns: 1 }).at(START_MS + 1_000);
  assert.ok(given.claim() !== null);
  const update = decideRename(given);
  given.outcome(1, responseOutcome(200));
  assert.equal(given.task.state, 'completed');
  assert.equal(given.apply(update)[0]?.applied, false);
});

test('an update that races with a claim does not make the claimed due time due again (I5)', () => {
  const given = new Scenario().create({ schedule: '* * * * * *' }).at(START_MS + 1_000);
  const update = decideRename(given);
  assert.ok(given.claim() !== null);
  assert.equal(given.apply(update)[0]?.applied, false);
  assert.equal(given.task.nextAtMs, START_MS + 2_000);
});

for (const isRetry of [false, true]) {
  test(`the cancellation of a queued job does not end ${isRetry ? 'a retry' : 'a run'} that is claimed first (I5)`, () => {
    const given = new Scenario().create({ schedule: '* * * * * *' }).at(START_MS + 1_000);
    if (isRetry) {
      given.claim();
      given.outcome(1, { kind: 'lost' });
    }
    const nowMs = isRetry ? (given.run(1).nextAttemptAtMs ?? 0) : START_MS + 1_000;
    const command = { type: 'CancelTask', taskId: given.task.taskId, version: null, ifQueued: true } as const;
    const { logTimeMs } = given.state.meta();
    const context = { nowMs, logTimeMs, planner: schedulePlanner, by: 'test' };
    const decide = () =>
      decideChange(
        command,
        given.task,
        given.task.openRuns.map((run) => given.run(run)),
        context,
      );
    const early = decide();
    assert.ok(early.ok);
    if (isRetry) given.at(nowMs).claimAttempt(1);
    else given.claim();
    assert.equal(given.apply(early.value)[0]?.applied, false);
    assert.equal(decide().error?.code, 'task_busy');
  });
}
