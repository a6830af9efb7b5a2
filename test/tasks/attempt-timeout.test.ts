import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../src/node/scheduler/schedule-planner.ts';
import type { TaskDraft } from '../../src/tasks/decide/command.ts';
import { getAttemptTimeoutMs } from '../../src/tasks/runs/attempt-timeout.ts';
import type { AttemptOutcome } from '../../src/tasks/runs/outcome.ts';
import { draft, responseOutcome, Scenario } from './scenario.ts';

const DUE_MS = Date.UTC(2027, 2, 1, 8);

type Failure = Extract<AttemptOutcome, { kind: 'error' }>['error'];

/** Fails an attempt of the claimed run for each error, or with a 503 for null. Returns the next attempt's timeout. */
function timeoutAfter(given: Scenario, errors: readonly (Failure | null)[]): number {
  for (const error of errors) {
    const times = { startedAtMs: given.nowMs, endedAtMs: given.nowMs };
    if (error === null) given.outcome(1, { ...responseOutcome(503), ...times });
    else given.outcome(1, { kind: 'error', error, detail: 'no response', sent: error !== 'connect_timeout', ...times });
    assert.ok(given.at(given.run(1).nextAttemptAtMs ?? 0).claimAttempt(1));
  }
  return getAttemptTimeoutMs(given.task, given.run(1), schedulePlanner);
}

function timeoutOf(schedule: string, errors: readonly (Failure | null)[], fields: Partial<TaskDraft> = {}): number {
  const given = new Scenario().at(DUE_MS - 1_000).create({ schedule, ...fields });
  assert.ok(given.at(given.task.nextAtMs ?? 0).claim());
  return timeoutAfter(given, errors);
}

test('after a timeout with the default, a run may work until the next run, for 30 seconds to ten minutes', () => {
  const formats = ['* * * * * *', '* * * * *', '*/5 * * * *', '0,2 8 * * *', '0 8 * * *'];
  for (const errors of [['headers_timeout'], ['total_timeout', null]] as const)
    assert.deepEqual(
      formats.map((format) => timeoutOf(format, errors)),
      [30_000, 60_000, 300_000, 120_000, 600_000],
    );
});

test('a manual run just before a scheduled one gets the whole interval', () => {
  const given = new Scenario().at(DUE_MS - 500).create({ schedule: '*/5 * * * *' });
  assert.equal(given.when({ type: 'RunTask', version: null }), null);
  assert.ok(given.claimAttempt(1));
  assert.equal(timeoutAfter(given, ['headers_timeout']), 300_000);
});

test('first attempts, other failures, explicit timeouts, one-time tasks and leases keep their timeout', () => {
  assert.equal(timeoutOf('@daily', []), 30_000);
  assert.equal(timeoutOf('@daily', ['connect_timeout', 'connection_closed']), 30_000);
  assert.equal(timeoutOf('@daily', ['headers_timeout'], { timeoutMs: 5_000 }), 5_000);
  assert.equal(timeoutOf('@daily', ['headers_timeout'], { timeoutMs: 30_000 }), 30_000);
  assert.equal(timeoutOf('2027-03-01T08:00:00Z', ['headers_timeout']), 30_000);
  const callback = { ...draft().callback, url: 'xcron://app/job' };
  assert.equal(timeoutOf('@daily', ['headers_timeout'], { callback }), 30_000);
});
