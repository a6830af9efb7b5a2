import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskChanges } from '../../../src/tasks/decide/command.ts';
import { responseOutcome, Scenario, START_MS } from '../scenario.ts';

/** Updates that set a policy while the task's next run is preclaimed. */

const AHEAD_MS = 500;
const DAY_MS = 86_400_000;

const update = (given: Scenario, changes: TaskChanges): void =>
  assert.equal(given.when({ type: 'UpdateTask', version: null, changes }), null);

/** Preclaims the next run, and returns its due time. */
function preclaim(given: Scenario): number {
  const dueAtMs = given.task.nextAtMs ?? 0;
  assert.ok(given.at(dueAtMs - AHEAD_MS).claim(AHEAD_MS));
  return dueAtMs;
}

for (const [name, fields] of [
  ['a cron expression', {}],
  ['an interval', { schedule: '@every 7s' }],
  ['jitter', { jitterMs: 30_000 }],
  ['a workday move', { schedule: '0 9 * * 6', otherwise: 'next_workday' }],
  ['the last run before ends_at', { endsAtMs: START_MS + 60_000 }],
  ['an instant', { schedule: String(START_MS + 60_000) }],
] as const)
  test(`a preclaimed run keeps its due time and counts toward a new max_runs: ${name}`, () => {
    const given = new Scenario().create(fields);
    const dueAtMs = preclaim(given);
    update(given, { maxRuns: 1 });
    assert.deepEqual(given.fireUntil(dueAtMs + 30 * DAY_MS), [dueAtMs]);
    assert.equal(given.task.state, 'completed');
  });

test('a preclaimed run follows a new overlap policy', () => {
  const given = new Scenario().create();
  assert.ok(given.at(START_MS + 60_000).claim());
  const dueAtMs = preclaim(given);
  update(given, { overlap: 'queue' });
  assert.deepEqual(given.task.openRuns, [1]);
  assert.equal(given.at(dueAtMs).claim(), null);
  given.outcome(1, responseOutcome(200));
  assert.deepEqual(given.fireUntil(dueAtMs), [dueAtMs]);
});

for (const [changes, openRuns] of [
  [{ delivery: 'at_most_once' }, []],
  [{ completion: 'report' }, []],
  [{ name: 'other', overlap: 'allow', maxRuns: null }, [1]],
] as const)
  test(`an update withdraws a preclaim only if the task no longer allows it: ${JSON.stringify(changes)}`, () => {
    const given = new Scenario().create();
    preclaim(given);
    update(given, changes);
    assert.deepEqual(given.task.openRuns, openRuns);
  });
