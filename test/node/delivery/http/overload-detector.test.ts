import assert from 'node:assert/strict';
import { test } from 'node:test';
import { OverloadDetector } from '../../../../src/node/delivery/http/overload-detector.ts';
import { OVERLOAD_DETAIL } from '../../../../src/tasks/runs/attempt-errors.ts';

const TIMEOUT = { kind: 'error', error: 'headers_timeout', detail: '', sent: true, startedAtMs: 0, endedAtMs: 30_000 };
const responseAfter = (endedAtMs: number) => ({ kind: 'response', status: 200, startedAtMs: 0, endedAtMs });

for (const respondsQuickly of [false, true])
  test(`after an hour of timeouts ${respondsQuickly ? 'beside quick responses, no' : 'alone, the'} overload is named`, () => {
    const detector = new OverloadDetector();
    const explain = (outcome, nowMs) => detector.explain('http://app.test', outcome, 30_000, nowMs);
    explain(responseAfter(16_000), 0);
    for (let nowMs = 0; nowMs < 3_600_000; nowMs += 10_000) {
      explain(TIMEOUT, nowMs);
      if (respondsQuickly) explain(responseAfter(20), nowMs);
    }
    assert.equal(explain(TIMEOUT, 3_600_000).detail.includes(OVERLOAD_DETAIL), !respondsQuickly);
  });
