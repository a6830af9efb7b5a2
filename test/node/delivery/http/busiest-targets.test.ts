import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  METRICS_TARGETS_MAX,
  TargetRequestCounter,
  TRACKED_TARGETS_MAX,
} from '../../../../src/node/delivery/http/busiest-targets.ts';
import type { CallbackOutcome } from '../../../../src/node/delivery/http/callback.ts';

const response = (status: number, tookMs = 100): CallbackOutcome => {
  const times = { startedAtMs: 1_000, endedAtMs: 1_000 + tookMs };
  return { kind: 'response', status, retryAfterMs: null, excerpt: null, ...times };
};
const refused: CallbackOutcome = {
  kind: 'error',
  error: 'connect_refused',
  detail: '',
  sent: false,
  startedAtMs: 1_000,
  endedAtMs: 1_001,
};

test('TargetRequestCounter counts the requests of a target by result, and sums their durations', () => {
  const busiest = new TargetRequestCounter();
  for (const outcome of [response(200), response(204), response(500), response(301), refused, response(200, -5_000)])
    busiest.record('http://a', outcome);
  busiest.record('http://b', { kind: 'withheld', reason: 'closed' });
  assert.deepEqual(busiest.read(), [
    { target: 'http://a', results: { succeeded: 3, failed: 2, error: 1 }, seconds: 0.401 },
  ]);
});

test('TargetRequestCounter replaces a formerly busy target with currently busy ones', () => {
  const busiest = new TargetRequestCounter();
  const call = (target: string, times: number): void => {
    for (let at = 0; at < times; at += 1) busiest.record(target, response(200));
  };
  call('http://before', 9_000);
  for (let round = 0; round < 900; round += 1)
    for (let host = 0; host < METRICS_TARGETS_MAX; host += 1) call(`http://now${host}`, 1);
  const listed = busiest.read().map(({ target }) => target);
  assert.equal(listed.length, METRICS_TARGETS_MAX);
  assert.ok(!listed.includes('http://before'));
});

test('TargetRequestCounter uses bounded memory for any number of hosts, and the counters that it reports never decrease (I10)', () => {
  const busiest = new TargetRequestCounter();
  let before = new Map<string, number>();
  for (let round = 1; round <= 50; round += 1) {
    for (let host = 0; host < TRACKED_TARGETS_MAX; host += 1) {
      busiest.record(`http://once${round}-${host}`, response(200));
      if (host % 100 === 0) busiest.record(`http://often${host}`, response(200));
    }
    const now = new Map(busiest.read().map(({ target, results }) => [target, results.succeeded]));
    assert.equal(now.size, METRICS_TARGETS_MAX);
    for (const [target, count] of before) assert.ok((now.get(target) ?? count) >= count, target);
    assert.equal(now.get('http://often0'), round);
    before = now;
  }
});
