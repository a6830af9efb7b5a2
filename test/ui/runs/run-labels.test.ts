import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { CALLBACK_ERROR_CODES } from '../../../src/node/delivery/http/callback.ts';
import { describeAttemptError } from '../../../src/tasks/runs/attempt-errors.ts';
import type { Attempt } from '../../../src/ui/api/responses.ts';
import { parseDateTimeInput, toDateTimeInput } from '../../../src/ui/components/relative-time.ts';
import { setDisplayZone } from '../../../src/ui/components/time-zone.ts';
import {
  attemptDurationMs,
  createNextAttemptFormatter,
  describeAttempt,
  describeLatestRun,
  formatExcerptTitle,
  getRetryAdvice,
  startDelayMs,
} from '../../../src/ui/runs/run-labels.ts';
import { parseBodyInput } from '../../../src/ui/tasks/editor/body-input.ts';
import { describeHistoryRecord, formatDueTimeRange, isMissedRunsRecord } from '../../../src/ui/tasks/history-labels.ts';
import {
  buildBackfillRequest,
  buildRunRequest,
  describeBackfill,
  validateBackfillRange,
} from '../../../src/ui/tasks/manual-runs.ts';
import { ATTEMPT_JSON } from '../../support/response-fixtures.ts';

const ATTEMPT: Attempt = {
  ...ATTEMPT_JSON,
  number: 1,
  node_id: 'n1',
  result: 'succeeded',
  claimed_at: '2027-01-01T00:00:00.000Z',
  started_at: '2027-01-01T00:00:00.010Z',
  ended_at: '2027-01-01T00:00:00.250Z',
  status: 200,
  error: null,
  excerpt: null,
};

describe('attempt result labels', () => {
  const cases: readonly (readonly [Partial<Attempt>, string])[] = [
    [{}, 'succeeded with 200'],
    [{ result: 'open', status: null }, 'is running'],
    [{ result: 'failed', status: 503 }, 'returned 503'],
    [{ result: 'failed', status: null, error: 'connect_refused' }, 'failed: the connection was refused'],
    [{ result: 'failed', status: null, error: 'of_a_newer_node' }, 'failed: of_a_newer_node'],
    [{ result: 'failed', status: null }, 'failed: no response'],
    [{ result: 'lost' }, 'ended by a cancellation or a node failure; the outcome of the request is unknown'],
    [{ result: 'withheld' }, 'not sent: the reason was not recorded'],
    [{ result: 'withheld', withheld_reason: 'slot_timeout' }, 'not sent: the wait for a slot timed out'],
  ];
  for (const [changes, label] of cases)
    test(label, () => assert.equal(describeAttempt({ ...ATTEMPT, ...changes }), label));

  test('every callback error code has a description', () => {
    for (const code of CALLBACK_ERROR_CODES) assert.notEqual(describeAttemptError(code), code);
  });

  test('a run that failed with target_down or given_up is shown with advice to retry it', () => {
    for (const error of ['target_down', 'given_up']) {
      assert.notEqual(describeAttemptError(error), error);
      assert.match(getRetryAdvice({ error }) ?? '', /retry/);
    }
    assert.equal(getRetryAdvice({ error: 'connect_refused' }), null);
  });

  test('an overdue retry is shown as waiting for its target only after a target failure', () => {
    const nextOf = (changes: Partial<Attempt>, atMs: number): string =>
      createNextAttemptFormatter({ ...ATTEMPT, ...changes })(atMs, 10_000);
    assert.equal(nextOf({ status: 502 }, 5_000), 'as soon as its target recovers');
    assert.equal(nextOf({ status: null, error: 'connect_refused' }, 5_000), 'as soon as its target recovers');
    assert.equal(nextOf({ status: 502 }, 15_000), 'in 5 s');
    assert.equal(nextOf({ status: 500 }, 5_000), '5 s ago');
  });

  test('the dashboard’s heading for a response excerpt depends on the HTTP status', () => {
    assert.equal(formatExcerptTitle({ ...ATTEMPT, status: 503 }), 'Response body');
    assert.equal(formatExcerptTitle({ ...ATTEMPT, status: null }), 'Details');
    assert.equal(formatExcerptTitle({ ...ATTEMPT, status: 200 }), 'Output');
  });

  test('an attempt’s duration and start delay are computed from its timestamps', () => {
    assert.equal(attemptDurationMs(ATTEMPT), 240);
    assert.equal(attemptDurationMs({ ...ATTEMPT, ended_at: null }), null);
    assert.equal(startDelayMs('2027-01-01T00:00:00.000Z', [ATTEMPT]), 10);
    // A run with many attempts does not retain the first ones.
    assert.equal(startDelayMs('2027-01-01T00:00:00.000Z', [{ ...ATTEMPT, number: 2 }]), null);
  });
});

test('task history records have labels, and missed due times are flagged', () => {
  const record = (type: string, by = 'schedule') => ({ at: '2027-01-01T00:00:00.000Z', type, by });
  assert.equal(describeHistoryRecord(record('TaskPaused')), 'Paused');
  assert.equal(describeHistoryRecord(record('SuccessMissed')), 'Success deadline missed');
  assert.match(describeHistoryRecord(record('TaskPausedAsGone')), /^Paused automatically.*410$/);
  assert.equal(describeHistoryRecord(record('DueTimesSkipped')), 'Missed: the reason was not recorded');
  const doubtful = { ...record('DueTimesSkipped'), reason: 'node_lost' };
  assert.equal(describeHistoryRecord(doubtful), 'Missed: its node was down or unreachable; it may have been sent');
  const failed = { ...record('DueTimesSkipped'), reason: 'target_down', has_failed_run: true };
  assert.equal(describeHistoryRecord(failed), 'Failed or missed: at least one run reached its target and failed');
  const busy = { ...record('DueTimesSkipped'), reason: 'overlap' };
  assert.equal(describeHistoryRecord(busy), 'Missed: the previous run was still in progress');
  const changed = { ...record('DueTimesSkipped', 'token'), reason: 'changed' };
  assert.equal(describeHistoryRecord(changed), 'Missed: the task was changed');
  assert.equal(describeHistoryRecord(record('DueTimesSkipped', 'token')), 'Skipped manually');
  assert.equal(describeHistoryRecord(record('OfANewerVersion')), 'OfANewerVersion');
  const change = { changed: ['max_runs', 'schedule'], before: { schedule: '0 9 * * *' } };
  assert.equal(
    describeHistoryRecord({ ...record('TaskUpdated'), ...change }),
    'Updated: max runs, schedule (was 0 9 * * *)',
  );
  assert.deepEqual([record('TaskPaused'), record('DueTimesSkipped')].map(isMissedRunsRecord), [false, true]);
});

describe('manual runs and backfills', () => {
  test('a manual run’s body is sent as typed JSON or as a string, and invalid JSON is rejected', () => {
    const parse = (body: string) => parseBodyInput({ body, bodyFormat: 'auto' }, {});
    assert.equal(buildRunRequest(parse(' {"a": 1.0} ').json, null), '{"body":{"a": 1.0}}');
    assert.equal(buildRunRequest(parse('a=1').json, null), '{"body":"a=1"}');
    assert.equal(buildRunRequest(parse('').json, null), '{}');
    assert.match(parse('{"a"').problem ?? '', /not valid JSON/);
  });
  test('a backfill range is typed in local time, validated, and sent in UTC', () => {
    const fromMs = Date.UTC(2027, 0, 1, 5, 30);
    const toMs = Date.UTC(2027, 0, 2);
    assert.deepEqual(buildBackfillRequest({ from: toDateTimeInput(fromMs), to: toDateTimeInput(toMs) }), {
      from: new Date(fromMs).toISOString(),
      to: new Date(toMs).toISOString(),
    });
    assert.equal(buildBackfillRequest({ from: toDateTimeInput(toMs), to: toDateTimeInput(fromMs) }), null);
    assert.equal(buildBackfillRequest({ from: '', to: toDateTimeInput(fromMs) }), null);
    assert.match(validateBackfillRange({ from: '', to: '' }) ?? '', /^Choose/);
    assert.match(
      validateBackfillRange({ from: toDateTimeInput(toMs), to: toDateTimeInput(fromMs) }) ?? '',
      /must be later/,
    );
    assert.equal(validateBackfillRange({ from: toDateTimeInput(fromMs), to: toDateTimeInput(toMs) }), null);
  });
  test('date and time inputs use the display time zone', (t) => {
    const before = process.env.TZ;
    t.after(() => {
      if (before === undefined) delete process.env.TZ;
      else process.env.TZ = before;
      setDisplayZone('local');
    });
    process.env.TZ = 'Asia/Tokyo';
    const atMs = Date.UTC(2027, 0, 1, 20, 30);
    assert.deepEqual([toDateTimeInput(atMs), parseDateTimeInput('2027-01-02T05:30')], ['2027-01-02T05:30', atMs]);
    setDisplayZone('utc');
    assert.deepEqual([toDateTimeInput(atMs), parseDateTimeInput('2027-01-01T20:30')], ['2027-01-01T20:30', atMs]);
  });
  test('the backfill summary counts the matching runs and those that have already run', () => {
    const dueAt = (minute: number): string => new Date(Date.UTC(2027, 0, 1, 0, minute)).toISOString();
    const empty = { matched: 0, done: 0, ran_already: 0, first: null, last: null, next_from: null };
    assert.match(describeBackfill({ ...empty, unknown: 2 }), /^0 runs\. 2 skipped.*--again/);
    assert.equal(
      describeBackfill({ ...empty, matched: 1, ran_already: 2, first: dueAt(0), last: dueAt(0) }),
      '1 run; 2 have run already.',
    );
    assert.match(
      describeBackfill({ ...empty, matched: 1_000, first: dueAt(0), last: dueAt(999), next_from: dueAt(1_000) }),
      /^1000 runs\. The range contains more due times/,
    );
  });
});

test('skipped due times are shown as one time, or as a range that names each date once', () => {
  const fromMs = new Date(2027, 0, 1, 21, 51).getTime();
  assert.match(formatDueTimeRange(fromMs, fromMs + 400), /^2027-01-01 21:51:00 \S+$/);
  assert.match(formatDueTimeRange(fromMs, fromMs + 120_999), /^2027-01-01 21:51:00–21:53:00 \S+$/);
  assert.match(formatDueTimeRange(fromMs, fromMs + 86_400_000), /^2027-01-01 21:51:00 – 2027-01-02 21:51:00 \S+$/);
});

test('the summary of a run gives its state and failure reason', () => {
  const run = { id: '1', scheduled_at: '', ended_at: null, status: null, error: null, attempts: 1 } as const;
  const labelOf = (more: object, blockers: object = {}): string =>
    describeLatestRun({ ...run, state: 'failed', ...more }, '3 min ago', {
      isPaused: false,
      isTargetDown: false,
      ...blockers,
    });
  assert.equal(labelOf({ status: 500 }), 'failed 3 min ago: 500');
  assert.equal(labelOf({ error: 'connect_refused' }), 'failed 3 min ago: the connection was refused');
  assert.equal(labelOf({ state: 'succeeded', status: 200 }), 'succeeded 3 min ago');
  assert.equal(labelOf({ state: 'waiting', status: 503 }), 'retrying: 503');
  assert.equal(labelOf({ state: 'waiting' }), 'about to run');
  assert.equal(labelOf({ state: 'waiting' }, { isPaused: true }), 'waiting while paused');
});

test('a run is shown as waiting for a target that is down, unless its last error came from the application itself', () => {
  const run = { id: '1', scheduled_at: '', ended_at: null, status: null, error: null, attempts: 1 } as const;
  const labelOf = (more: object): string =>
    describeLatestRun({ ...run, state: 'waiting', ...more }, 'now', { isPaused: false, isTargetDown: true });
  assert.equal(labelOf({ status: 502 }), 'waiting for its target: 502');
  assert.equal(labelOf({ error: 'connect_refused' }), 'waiting for its target: the connection was refused');
  assert.equal(labelOf({}), 'waiting for its target');
  assert.equal(labelOf({ status: 500 }), 'retrying: 500');
});
