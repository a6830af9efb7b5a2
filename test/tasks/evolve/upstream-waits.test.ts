/** An entry of version 19 must give every member the state that 0.10.0 reaches. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { effectiveOverlap } from '../../../src/tasks/upstream/upstream.ts';
import { responseOutcome, Scenario, START_MS } from '../scenario.ts';

const DUE_AT_MS = START_MS + 60_000;

const applyEvent = (given: Scenario, event: object) =>
  given.apply({ requires: [], events: [{ taskId: given.taskId, ...event }], by: 'schedule' });

for (const version of [19, 20])
  test(`in an entry of version ${version}, a repair ${version === 19 ? 'keeps' : 'ends'} the block`, () => {
    const given = new Scenario().create({ after: ['dump'] }).at(DUE_AT_MS);
    given.version = version;
    given.claim();
    applyEvent(given, { type: 'UpstreamChecked', run: 1, upstream: [{ key: 'dump', state: 'failed' }] });
    const backfill = { sinceMs: DUE_AT_MS, scheduledAtMs: DUE_AT_MS, left: [] };
    applyEvent(given, { type: 'ExecutionRequested', run: 2, executionId: 'repair', backfill });
    applyEvent(given, { type: 'UpstreamChecked', run: 2, upstream: [{ key: 'dump', state: 'succeeded' }] });
    assert.equal(given.state.task(given.taskId).blocked?.key, version === 19 ? 'dump' : undefined);
  });

for (const version of [19, 20])
  test(`in an entry of version ${version}, the retry of a trial's first step ${version === 19 ? 'waits' : 'is due'}`, () => {
    const given = new Scenario().create();
    given.version = version;
    applyEvent(given, { type: 'ExecutionRequested', run: 1, executionId: 'trial', chain: [] });
    const task = given.state.task(given.taskId);
    given.state.putTask({ ...task, openRuns: [], definition: { ...task.definition, after: ['dump'] } });
    given.state.putExecution({ ...given.run(1), state: 'failed', endedAtMs: START_MS });
    applyEvent(given, { type: 'ExecutionRevived', run: 1 });
    assert.equal(given.run(1).nextAttemptAtMs, version === 19 ? null : START_MS);
  });

for (const [kind, request] of [
  ['trial', {}],
  ['backfill', { backfill: { sinceMs: START_MS, scheduledAtMs: START_MS, left: [] } }],
] as const)
  for (const [version, overlap] of [
    [19, 'skip'],
    [20, 'queue'],
  ] as const)
    test(`in an entry of version ${version}, a ${kind} that is retried after a later trial has overlap ${overlap}`, () => {
      const given = new Scenario().create({ overlap: 'skip' });
      given.version = version;
      for (const [run, fields] of [
        [1, request],
        [2, {}],
      ] as const) {
        applyEvent(given, { type: 'ExecutionRequested', run, executionId: `run-${run}`, chain: [], ...fields });
        given.claimAttempt(run);
        given.outcome(run, responseOutcome(400));
      }
      applyEvent(given, { type: 'ExecutionRevived', run: 1 });
      assert.deepEqual([given.task.openRuns, effectiveOverlap(given.task)], [[1], overlap]);
    });
