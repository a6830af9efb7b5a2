import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Execution } from '../../src/client/responses.ts';
import { describeResult, summarizeWait } from '../../src/ui/runs/run-summary.ts';

const at = (seconds: number): string => new Date(seconds * 1_000).toISOString();
const attempt = (fields: object) => ({ number: 1, result: 'succeeded', status: null, error: null, ...fields });
const run = (fields: object) =>
  ({
    trigger: 'schedule',
    scheduled_at: at(0),
    queued: null,
    waits: [],
    attempts: [],
    ...fields,
  }) as unknown as Execution;

test('the wait of a run is its live wait, or the sum of its recorded waits with the longest reason', () => {
  const limit = { reason: 'limit_concurrency', name: 'db', duration_ms: 45_000 };
  const waits = [{ reason: 'backoff', name: null, duration_ms: 1_000 }, limit];
  assert.deepEqual(summarizeWait(run({ waits }), 0), { durationMs: 46_000, cause: limit, otherReasons: 1 });
  const queued = { reason: 'no_worker', name: null, since: at(50) };
  assert.deepEqual(summarizeWait(run({ waits, queued }), 53_000), {
    durationMs: 3_000,
    cause: queued,
    otherReasons: 0,
  });
});

test('a delay without a recorded reason has no cause, and a backfill run is not delayed', () => {
  const attempts = [attempt({ started_at: at(30) })];
  assert.deepEqual(summarizeWait(run({ attempts }), 0), { durationMs: 30_000, cause: null, otherReasons: 0 });
  assert.equal(summarizeWait(run({ attempts, trigger: 'backfill' }), 0), null);
  assert.equal(summarizeWait(run({ attempts: [attempt({ started_at: at(0.2) })] }), 0), null);
});

test('the result of a run is that of its last attempt that was sent and has ended', () => {
  const failed = attempt({ result: 'failed', status: 503 });
  const later = [attempt({ result: 'withheld' }), attempt({ result: 'open' })];
  assert.equal(describeResult(run({ attempts: [failed, ...later] })), 'HTTP 503');
  assert.equal(describeResult(run({ attempts: later })), null);
});
