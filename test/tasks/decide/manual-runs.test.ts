import assert from 'node:assert/strict';
import { test } from 'node:test';
import { SKIPPED_RUNS_MAX } from '../../../src/tasks/limits.ts';
import { responseOutcome, Scenario, START_MS } from '../scenario.ts';

const MINUTE_MS = 60_000;
const skip = (dueAtMs: number) => ({ type: 'SkipRun', version: null, dueAtMs }) as const;

test('SkipRun skips the next run once, even if the request is repeated', () => {
  const given = new Scenario().create();
  const next = START_MS + MINUTE_MS;
  assert.equal(given.when(skip(next)), null);
  assert.equal(given.task.nextAtMs, next + MINUTE_MS);
  assert.equal(given.when(skip(next))?.code, 'run_not_next');
  assert.equal(given.when(skip(next + 5 * MINUTE_MS))?.code, 'run_not_next');
  assert.deepEqual(given.fireUntil(next + MINUTE_MS), [next + MINUTE_MS]);
  const skipped = given.task.records.find(({ type }) => type === 'DueTimesSkipped');
  assert.deepEqual([skipped?.by, skipped?.fromMs, skipped?.throughMs], ['test', next, next]);
});

test('SkipRun is rejected once the limit of skipped future runs is reached, until their due times have passed', () => {
  const given = new Scenario().create();
  const next = () => given.when(skip(given.task.nextAtMs ?? 0));
  for (let skipped = 0; skipped < SKIPPED_RUNS_MAX; skipped += 1) assert.equal(next(), null);
  assert.equal(next()?.code, 'task_busy');
  given.fireUntil(given.task.nextAtMs ?? 0);
  assert.equal(next(), null);
});

test('skipping the only run of a one-time task completes the task', () => {
  const given = new Scenario().create({ schedule: new Date(START_MS + MINUTE_MS).toISOString() });
  assert.equal(given.when(skip(START_MS + MINUTE_MS)), null);
  assert.equal(given.task.state, 'completed');
});

test('a skipped run does not count towards max_runs and stays skipped when the schedule is resubmitted', () => {
  const given = new Scenario().create({ maxRuns: 2 });
  given.when(skip(START_MS + MINUTE_MS));
  given.when({ type: 'UpdateTask', version: null, changes: { schedule: '* * * * *' } });
  assert.deepEqual(given.fireUntil(START_MS + 10 * MINUTE_MS), [START_MS + 2 * MINUTE_MS, START_MS + 3 * MINUTE_MS]);
});

test('after a schedule change, a manually skipped due time stays skipped, while the due times before and after it fire', () => {
  const given = new Scenario().create({ schedule: '@hourly' });
  assert.equal(given.when(skip(START_MS + 60 * MINUTE_MS)), null);
  assert.equal(given.task.lastScheduledAtMs, null);
  given.when({ type: 'UpdateTask', version: null, changes: { schedule: '*/30 * * * *' } });
  const fired = given.fireUntil(START_MS + 2 * 60 * MINUTE_MS).map((atMs) => (atMs - START_MS) / MINUTE_MS);
  assert.deepEqual(fired, [30, 90, 120]);
  assert.equal(given.task.sentEarly, undefined);
});

test('SkipRun withdraws a run that a node has already claimed in advance', () => {
  const given = new Scenario().create().after(MINUTE_MS - 500);
  given.claim(1_000);
  assert.equal(given.when(skip(START_MS + MINUTE_MS)), null);
  assert.equal(given.run(1).state, 'cancelled');
  given.when({ type: 'UpdateTask', version: null, changes: { schedule: '* * * * *' } });
  assert.deepEqual(given.fireUntil(START_MS + 2 * MINUTE_MS), [START_MS + 2 * MINUTE_MS]);
});

test('SkipRun is rejected for a paused task', () => {
  const given = new Scenario().create();
  given.when({ type: 'PauseTask', version: null });
  assert.equal(given.when(skip(START_MS + MINUTE_MS))?.code, 'task_paused');
});

test('a manual run keeps its body override when it is retried', () => {
  const given = new Scenario().create({ retry: { attempts: 1, backoffMs: 0, backoffMaxMs: 0 } });
  assert.equal(given.when({ type: 'RunTask', version: null, own: { body: '"x"', isText: true } }), null);
  given.claimAttempt(1);
  given.outcome(1, responseOutcome(500));
  given.when({ type: 'RetryRun', run: 1, version: null });
  assert.deepEqual(given.run(1).own, { body: '"x"', isText: true });
  assert.equal(given.task.definition.callback.body, '{}');
});

test('RunTask with the same idempotency key creates only one run', () => {
  const given = new Scenario().create();
  const run = { type: 'RunTask', version: null, idempotency: { key: 'k', fingerprint: 'f' } } as const;
  assert.equal(given.when(run), null);
  given.when(run);
  assert.equal(given.task.runCount, 1);
});
