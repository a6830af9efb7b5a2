import assert from 'node:assert/strict';
import { test } from 'node:test';
import { responseOutcome, Scenario, START_MS } from '../scenario.ts';

const MINUTE_MS = 60_000;
const retry = (run: number) => ({ type: 'RetryRun', run, version: null }) as const;
const RETRY = { attempts: 2, backoffMs: 1_000, backoffMaxMs: 1_000 };

/** Creates a one-time task whose attempts have all failed. */
function createFailedTask(): Scenario {
  const schedule = new Date(START_MS + MINUTE_MS).toISOString();
  const given = new Scenario().create({ schedule, retry: RETRY }).after(MINUTE_MS);
  given.claim();
  given.outcome(1, responseOutcome(500));
  given.after(1_000).claimAttempt(1);
  given.outcome(1, responseOutcome(500));
  assert.deepEqual([given.run(1).state, given.task.state], ['failed', 'completed']);
  return given;
}

test('RetryRun retries a permanently failed run under the same id with a full set of attempts', () => {
  const given = createFailedTask();
  const { executionId } = given.run(1);
  assert.equal(given.after(MINUTE_MS).when(retry(1)), null);
  assert.deepEqual([given.run(1).state, given.task.state, given.task.openRuns], ['waiting', 'scheduled', [1]]);
  assert.ok(given.claimAttempt(1));
  assert.deepEqual([given.run(1).executionId, given.run(1).attempts.at(-1)?.number], [executionId, 3]);
  given.outcome(1, responseOutcome(500));
  assert.equal(given.run(1).state, 'waiting', 'one more attempt may fail');
  given.after(1_000).claimAttempt(1);
  given.outcome(1, responseOutcome(200));
  assert.deepEqual([given.run(1).state, given.task.state], ['succeeded', 'completed']);
});

test('a repeated RetryRun retries once, and a run that is in flight or missing cannot be retried', () => {
  const given = createFailedTask();
  assert.equal(given.when(retry(1)), null);
  assert.equal(given.when(retry(1)), null);
  assert.deepEqual(given.task.openRuns, [1]);
  assert.ok(given.claimAttempt(1));
  assert.equal(given.claimAttempt(1), null);
  assert.equal(given.when(retry(1))?.code, 'run_not_failed');
  const missing = given.when(retry(7));
  assert.deepEqual([missing?.code, /does not exist/.test(missing?.message ?? '')], ['run_not_failed', true]);
});

test('RetryWaiting makes a pending retry due immediately and resets its attempts', () => {
  const schedule = new Date(START_MS).toISOString();
  const given = new Scenario().create({ schedule, retry: { ...RETRY, backoffMs: MINUTE_MS, backoffMaxMs: MINUTE_MS } });
  given.claim();
  given.outcome(1, responseOutcome(500));
  assert.equal(given.claimAttempt(1), null);
  assert.equal(given.when({ type: 'RetryWaiting', version: null }), null);
  assert.ok(given.claimAttempt(1));
  assert.equal(given.when({ type: 'RetryWaiting', version: null })?.code, 'run_not_failed');
  given.outcome(1, responseOutcome(500));
  assert.equal(given.run(1).state, 'waiting');
});

test('RetryWaiting prioritizes a task’s overdue run, and is rejected if the task’s next due time is still in the future', () => {
  const given = new Scenario().create();
  assert.equal(given.when({ type: 'RetryWaiting', version: null })?.code, 'run_not_failed');
  given.after(MINUTE_MS);
  assert.equal(given.when({ type: 'RetryWaiting', version: null }), null);
  const [decision] = given.entries.at(-1)?.pairs ?? [];
  assert.deepEqual(decision?.events, [{ type: 'DueTimeHurried', taskId: given.taskId }]);
});

test('retrying a failed run resets the retention cursor, so that the run can be pruned after it ends', () => {
  const given = createFailedTask();
  given.apply({
    requires: [],
    events: [{ type: 'HistoryPruned', taskId: given.taskId, runs: [], throughRun: 1 }],
    by: 'test',
  });
  given.when(retry(1));
  assert.equal(given.task.prunedThroughRun, 0);
});

test('a retention deletion that was proposed before a manual retry does not delete the retried run', () => {
  const given = createFailedTask();
  given.when(retry(1));
  given.apply({
    requires: [],
    events: [{ type: 'HistoryPruned', taskId: given.taskId, runs: [1], throughRun: 1 }],
    by: 'retention',
  });
  assert.deepEqual([given.run(1).state, given.task.prunedThroughRun], ['waiting', 0]);
  assert.ok(given.claimAttempt(1));
});

test('RetryRun is rejected for a paused or cancelled task', () => {
  const given = new Scenario().create({ retry: { ...RETRY, attempts: 1 } }).after(MINUTE_MS);
  given.claim();
  given.outcome(1, responseOutcome(500));
  given.when({ type: 'PauseTask', version: null });
  assert.equal(given.when(retry(1))?.code, 'task_paused');
  given.when({ type: 'CancelTask', version: null });
  assert.equal(given.when(retry(1))?.code, 'task_finished');
});
