import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { definitionToDraft } from '../../../src/tasks/decide/decide.ts';
import { errorOutcome, JOB_ACCEPTED, jobReport, responseOutcome, Scenario, START_MS } from '../scenario.ts';

const HOUR_MS = 3_600_000;
const at = (hour: number): string => new Date(START_MS + hour * HOUR_MS).toISOString();
const callbackTo = (url: string) => ({ url, method: 'POST', headers: {}, body: null }) as const;
const change = (given: Scenario, changes: Partial<TaskDraft>) =>
  given.when({ type: 'UpdateTask', version: null, changes });

/** Creates a one-time task for ten o'clock and claims its run at that time. */
function createClaimedReminder(more: Partial<TaskDraft> = {}): Scenario {
  const given = new Scenario().create({ schedule: at(10), ...more }).at(START_MS + 10 * HOUR_MS);
  given.claim();
  return given;
}
const runs = ({ state }: Scenario) => [...state.executions.values()].map((run) => [run.run, run.state]);

/** Fires the task at its new time with a 200 response, and asserts that it completes. */
function assertFiresAt(given: Scenario, hour: number): void {
  assert.equal(given.task.nextAtMs, START_MS + hour * HOUR_MS);
  given.at(START_MS + hour * HOUR_MS).claim();
  given.outcome(given.task.runCount, responseOutcome(200));
  assert.equal(given.task.state, 'completed');
}

test('rescheduling a one-time task cancels its pending retry and fires at the new time', () => {
  const given = createClaimedReminder();
  given.outcome(1, responseOutcome(503));
  assert.equal(change(given, { schedule: at(12) }), null);
  assert.deepEqual(runs(given), [[1, 'cancelled']]);
  assertFiresAt(given, 12);
});

test('changing only the callback of a one-time task keeps its pending retry', () => {
  const given = createClaimedReminder();
  given.outcome(1, responseOutcome(503));
  assert.equal(change(given, { schedule: at(10), callback: callbackTo('http://right/') }), null);
  assert.deepEqual([runs(given), given.task.nextAtMs], [[[1, 'waiting']], null]);
});

test('rescheduling a one-time task lets its in-flight attempt finish without a retry, then fires again', () => {
  for (const outcome of [
    responseOutcome(503),
    errorOutcome(false),
    { kind: 'lost' },
    { kind: 'withheld', changed: true },
  ] as const) {
    const given = createClaimedReminder();
    change(given, { schedule: at(12) });
    assert.deepEqual(runs(given), [[1, 'attempting']]);
    given.outcome(1, outcome);
    assert.deepEqual(runs(given), [[1, 'cancelled']], outcome.kind);
    assertFiresAt(given, 12);
  }
  const given = createClaimedReminder();
  change(given, { schedule: at(12) });
  given.outcome(1, responseOutcome(200));
  assert.deepEqual(runs(given), [[1, 'succeeded']]);
  assertFiresAt(given, 12);
});

test('after a one-time task is rescheduled, its running job can still report success, but a failure report causes no retry', () => {
  for (const [status, state] of [
    ['succeeded', 'succeeded'],
    ['failed', 'cancelled'],
  ] as const) {
    const given = createClaimedReminder({ completion: 'report' });
    given.outcome(1, JOB_ACCEPTED);
    change(given, { schedule: at(12) });
    given.job(1, jobReport(status));
    assert.deepEqual(runs(given), [[1, state]]);
    assertFiresAt(given, 12);
  }
});

test('correcting the callback of a failed one-time task sends nothing until a manual retry', () => {
  const given = createClaimedReminder();
  given.outcome(1, responseOutcome(404));
  assert.equal(given.task.state, 'completed');
  assert.equal(change(given, { callback: callbackTo('http://right/') }), null);
  assert.deepEqual([given.task.state, given.task.definition.callback.url], ['completed', 'http://right/']);
  assert.equal(given.when({ type: 'RetryRun', run: 1, version: null }), null);
  assert.ok(given.claimAttempt(1));
});

test('rescheduling a completed one-time task fires it again, and its old run cannot be retried', () => {
  for (const status of [404, 200]) {
    const given = createClaimedReminder();
    given.outcome(1, responseOutcome(status));
    assert.equal(change(given, { schedule: at(12) }), null);
    assert.equal(given.task.state, 'scheduled');
    assert.equal(given.when({ type: 'RetryRun', run: 1, version: null })?.code, 'run_not_failed');
    assertFiresAt(given, 12);
  }
});

test('changing a cron expression does not affect runs that started under the old one', () => {
  const given = new Scenario().create({ schedule: '0 * * * *' }).at(START_MS + HOUR_MS);
  given.claim();
  given.outcome(1, responseOutcome(503));
  change(given, { schedule: '30 * * * *' });
  assert.deepEqual(runs(given), [[1, 'waiting']]);
});

test('an at(...) schedule with a time zone keeps its instant when other fields are updated, even if an old version stored it', () => {
  const written = 'at(2027-03-14T07:00:00)';
  const given = new Scenario().create({ schedule: written, timezone: 'Asia/Tokyo' });
  const atMs = Date.parse('2027-03-14T07:00:00+09:00');
  for (const changes of [{ startsAtMs: null }, { dst: 'skip' }, { timezone: 'Europe/Berlin' }] as const) {
    assert.equal(change(given, changes), null);
    assert.equal(given.task.nextAtMs, atMs, JSON.stringify(changes));
  }
  const { definition } = given.task;
  const older = definitionToDraft({ ...definition, schedule: { kind: 'once', format: written, atMs } });
  assert.equal(older.schedule, '2027-03-13T22:00:00.000Z');
});

test('changing a recurring task to a one-time task records its overdue due times as skipped', () => {
  const given = new Scenario().create({ schedule: '@hourly' }).at(START_MS + 3.5 * HOUR_MS);
  assert.equal(change(given, { schedule: at(10) }), null);
  const { type, fromMs, throughMs } = given.task.records.at(-1) ?? assert.fail();
  assert.deepEqual([type, fromMs, throughMs], ['DueTimesSkipped', START_MS + HOUR_MS, START_MS + 3 * HOUR_MS]);
  assertFiresAt(given, 10);
});
