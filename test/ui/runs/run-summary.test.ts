import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Execution } from '../../../src/client/responses.ts';
import { describeResult, summarizeQueuedWait, summarizeWait } from '../../../src/ui/runs/run-summary.ts';
import { ATTEMPT_JSON, RUN_JSON } from '../../support/response-fixtures.ts';

const at = (seconds: number): string => new Date(seconds * 1_000).toISOString();
const attempt = (fields: object) => ({ ...ATTEMPT_JSON, started_at: null, ended_at: null, status: null, ...fields });
const run = (fields: object): Execution => ({
  ...RUN_JSON,
  trigger: 'schedule',
  scheduled_at: at(0),
  ended_at: null,
  queued: null,
  waits: [],
  attempts: [],
  ...fields,
});

const sentAt = (seconds: number, fields = {}) =>
  attempt({ started_at: at(seconds), ended_at: at(seconds + 1), ...fields });

test('the wait of a run is its whole delay, also if a leader change has erased some of its reasons', () => {
  const limit = { reason: 'limit_concurrency', name: 'db', duration_ms: 124_000 };
  const waits = [limit];
  for (const [seconds, isPartlyExplained] of [
    [124, false],
    [878, true],
  ] as const)
    assert.deepEqual(summarizeWait(run({ waits, attempts: [sentAt(seconds, { waits })] }), 900_000), {
      durationMs: seconds * 1_000,
      cause: limit,
      isPartlyExplained,
    });
  const queued = { reason: 'no_worker', name: null, since: at(50) } as const;
  const expected = { durationMs: 53_000, cause: queued, isPartlyExplained: true };
  assert.deepEqual(summarizeWait(run({ queued }), 53_000), expected);
  assert.deepEqual(summarizeQueuedWait(queued, at(0), 53_000), expected);
});

test('the wait excludes the attempts and the part of a backoff that is still to come', () => {
  const retrying = run({ state: 'waiting', attempts: [sentAt(5, { result: 'failed' })], next_attempt_at: at(100) });
  assert.equal(summarizeWait(retrying, 10_000)?.durationMs, 9_000);
});

test('a delay without a recorded reason has no cause, and a backfill run waits from its request', () => {
  const attempts = [sentAt(30)];
  assert.deepEqual(summarizeWait(run({ attempts }), 0), { durationMs: 30_000, cause: null, isPartlyExplained: false });
  assert.equal(summarizeWait(run({ attempts, trigger: 'backfill', created_at: at(30) }), 0), null);
  assert.equal(summarizeWait(run({ attempts: [sentAt(0.2)] }), 0), null);
});

test('the result of a run is that of its last attempt that was sent and has ended', () => {
  const failed = attempt({ result: 'failed', status: 503 });
  const later = [attempt({ result: 'withheld' }), attempt({ result: 'open' })];
  assert.equal(describeResult(run({ attempts: [failed, ...later] }), null), 'HTTP 503');
  const accepted = run({ attempts: [{ ...failed, status: 250 }] });
  assert.equal(describeResult(accepted, 'https://example.com'), 'HTTP 250');
  assert.equal(describeResult(accepted, 'smtp://relay'), 'SMTP 250');
  assert.equal(describeResult(run({ attempts: later }), null), null);
});
