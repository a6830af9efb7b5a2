import assert from 'node:assert/strict';
import { test } from 'node:test';
import { decodeEntry } from '../../../src/tasks/log/entry-codec.ts';

function decodeEvent(v: number, event: object): unknown {
  const decoded = decodeEntry(JSON.stringify({ v, atMs: 1, pairs: [{ requires: [], events: [event], by: 'test' }] }));
  assert.ok(decoded.ok);
  return decoded.value.pairs[0]?.events[0];
}

/** The version from which a field applies, an event with it, and what earlier entries make of that event. */
const CASES: readonly (readonly [since: number, type: string, written: object, earlier: object])[] = [
  [10, 'TaskReplanned', { plan: {} }, {}],
  [10, 'TaskResumed', { unsent: [] }, {}],
  [10, 'ExecutionRequested', { shiftMs: 5 }, {}],
  [10, 'AttemptClaimed', { waits: [] }, {}],
  [10, 'AttemptWithheld', { cause: 'limit' }, {}],
  [10, 'SuccessExpected', { keepsDueThroughMs: 5, watch: { sinceMs: 1, expected: {} } }, { watch: { sinceMs: 1 } }],
  [12, 'AttemptFailed', { worker: {} }, {}],
  [12, 'JobEnqueued', { idempotency: { key: 'k', isGenerated: true } }, { idempotency: { key: 'k' } }],
  [12, 'ReceiptStored', { records: [{ key: 'k', isGenerated: true }] }, { records: [{ key: 'k' }] }],
  [13, 'AttemptFailed', { lastProgress: {} }, {}],
  [15, 'DueTimesSkipped', { hasFailedRun: true }, {}],
  [16, 'TaskCreated', { idempotency: { key: 'k', isRestore: true } }, { idempotency: { key: 'k' } }],
  [19, 'UpstreamChecked', { readyAtMs: 1, queuedAtMs: 2 }, {}],
];

test('a field is ignored in the entries before its version, as the members of that time did', () => {
  for (const [since, type, written, earlier] of CASES) {
    assert.deepEqual(decodeEvent(since - 1, { type, ...written }), { type, ...earlier });
    assert.deepEqual(decodeEvent(since, { type, ...written }), { type, ...written });
  }
});

test('a field with the same name in another event is kept, and a malformed event is left to its reader', () => {
  for (const event of [
    { type: 'AttemptFailed', cause: 'token' },
    { type: 'ReceiptStored', records: null, watch: 'x' },
  ])
    assert.deepEqual(decodeEvent(9, event), event);
});
