import assert from 'node:assert/strict';
import { test } from 'node:test';
import { mayUseOvertime } from '../../../src/node/flow-control/overtime.ts';
import { extendTimeoutMs } from '../../../src/node/flow-control/timeout-extension.ts';
import { schedulePlanner } from '../../../src/node/scheduler/schedule-planner.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import { getAttemptTimeoutMs } from '../../../src/tasks/runs/attempt-timeout.ts';
import type { AttemptOutcome } from '../../../src/tasks/runs/outcome.ts';
import { draft, responseOutcome, Scenario } from '../scenario.ts';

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

test('first attempts, other failures, explicit timeouts, one-time tasks and leases start with their timeout', () => {
  assert.equal(timeoutOf('@daily', []), 30_000);
  assert.equal(timeoutOf('@daily', ['connect_timeout', 'connection_closed']), 30_000);
  assert.equal(timeoutOf('@daily', ['headers_timeout'], { timeoutMs: 5_000 }), 5_000);
  assert.equal(timeoutOf('@daily', ['headers_timeout'], { timeoutMs: 30_000 }), 30_000);
  assert.equal(timeoutOf('2027-03-01T08:00:00Z', ['headers_timeout']), 30_000);
  const callback = { ...draft().callback, url: 'xcron://app/job' };
  assert.equal(timeoutOf('@daily', ['headers_timeout'], { callback }), 30_000);
});

function claimFirstRun(fields: Partial<TaskDraft>): Scenario {
  const given = new Scenario().at(DUE_MS - 1_000).create({ schedule: '0 8 * * *', ...fields });
  assert.ok(given.at(DUE_MS).claim());
  return given;
}

function extendedSeconds(fields: Partial<TaskDraft>, { lateS = 0, queuedS = Number.NEGATIVE_INFINITY } = {}): number {
  const given = claimFirstRun(fields);
  const request = { startedAtMs: DUE_MS + lateS * 1_000, queuedMs: queuedS * 1_000 };
  return extendTimeoutMs(given.task, given.run(1), request, schedulePlanner) / 1_000;
}

test('a first attempt continues only as long as a lost request costs no run', () => {
  const schedules = ['* * * * * *', '* * * * *', '*/5 * * * *', '*/20 * * * *', '0 8 * * *'];
  for (const [overlap, expected] of [
    ['allow', [30, 50, 290, 590, 590]],
    ['queue', [30, 60, 300, 600, 600]],
    ['skip', [30, 30, 30, 590, 590]],
    ['replace', [30, 30, 30, 590, 590]],
  ] as const)
    assert.deepEqual(
      schedules.map((schedule) => extendedSeconds({ schedule, overlap })),
      expected,
      overlap,
    );
  assert.equal(extendedSeconds({ schedule: '*/5 * * * *' }, { lateS: 100 }), 190);
  assert.equal(extendedSeconds({ schedule: '*/5 * * * *' }, { lateS: 100, queuedS: 20 }), 290);
});

test('a restarted timeout passes neither the next run nor an hour', () => {
  const computed = { timeoutMs: 600_000, timeoutKind: 'automatic' } as const;
  assert.equal(extendedSeconds(computed, { queuedS: 500 }), 1_100);
  assert.equal(extendedSeconds(computed, { queuedS: 3_500 }), 3_600);
  assert.equal(extendedSeconds({ ...computed, schedule: '*/15 * * * *' }, { lateS: 100, queuedS: 500 }), 790);
});

test('a first attempt gets no overtime under a hard limit, with an expiry, or beside an older member', () => {
  const { definition } = claimFirstRun({}).task;
  const mayUse = (fields = {}, meta = {}, level = 16) =>
    mayUseOvertime({ ...definition, ...fields }, undefined, level, meta);
  assert.equal(mayUse(), true);
  assert.equal(mayUse({}, {}, 15), false);
  assert.equal(mayUse({ limit: 'db' }), false);
  assert.equal(mayUse({ giveUpAfterMs: 60_000 }), false);
  assert.equal(mayUse({ timeoutMs: 30_000 }), false);
  assert.equal(mayUse({ namespace: 'shop' }, { quotas: { shop: { inFlight: 5 } } }), false);
  assert.equal(mayUse({}, { targets: { [new URL(definition.callback.url).origin]: { concurrency: 5 } } }), false);
});
