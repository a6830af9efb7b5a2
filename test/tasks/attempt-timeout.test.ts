import assert from 'node:assert/strict';
import { test } from 'node:test';
import { schedulePlanner } from '../../src/node/scheduler/schedule-planner.ts';
import { getAttemptTimeoutMs } from '../../src/tasks/runs/attempt-timeout.ts';

const DUE_MS = Date.UTC(2027, 2, 1, 8);

function timeoutOf(format: string, errors: readonly (string | null)[], fields = {}, scheduledAtMs = DUE_MS): number {
  const parsed = schedulePlanner.parse(format, { timezone: 'UTC', dst: 'once', nowMs: DUE_MS - 1_000, seed: '1' });
  assert.ok(parsed.ok);
  const task = { definition: { schedule: parsed.value, callback: { url: 'http://a/cron' }, ...fields } };
  const execution = { scheduledAtMs, attempts: errors.map((error) => ({ error })) };
  return getAttemptTimeoutMs(task, execution, schedulePlanner);
}

test('after a timeout with the default, a run may work until the next run, for 30 seconds to ten minutes', () => {
  const formats = ['* * * * * *', '* * * * *', '*/5 * * * *', '0,2 8 * * *', '0 8 * * *'];
  for (const errors of [['headers_timeout'], ['total_timeout', null]])
    assert.deepEqual(
      formats.map((format) => timeoutOf(format, errors)),
      [30_000, 60_000, 300_000, 120_000, 600_000],
    );
});

test('a manual run just before a scheduled one gets the whole interval', () =>
  assert.equal(timeoutOf('*/5 * * * *', ['headers_timeout'], {}, DUE_MS - 500), 300_000));

test('first attempts, other failures, explicit timeouts, one-time tasks and leases keep their timeout', () => {
  assert.equal(timeoutOf('@daily', [null]), 30_000);
  assert.equal(timeoutOf('@daily', ['connect_timeout', 'connection_closed']), 30_000);
  assert.equal(timeoutOf('@daily', ['headers_timeout'], { timeoutMs: 5_000 }), 5_000);
  assert.equal(timeoutOf('@daily', ['headers_timeout'], { timeoutMs: 30_000 }), 30_000);
  assert.equal(timeoutOf('2027-03-01T08:00:00Z', ['headers_timeout']), 30_000);
  assert.equal(timeoutOf('@daily', ['headers_timeout'], { callback: { url: 'xcron://app/job' } }), 30_000);
});
