import assert from 'node:assert/strict';
import { test } from 'node:test';
import { describeRunDelays } from '../../../src/cli/tasks/run-delays.ts';

const at = (seconds: number): string => new Date(Date.UTC(2027, 0, 1, 0, 0, seconds)).toISOString();
const RUN = { run: 1, created_at: at(0) };

test('the time until a manual retry is no delay', () => {
  const attempts = [0, 14, 60].map((second, index) => ({
    number: index + 1,
    started_at: at(second),
    ended_at: at(second),
  }));
  const retriedAt = (second: number) =>
    describeRunDelays({ ...RUN, attempts, manual_retry: { at: at(second) } }, false);
  assert.deepEqual(retriedAt(60), []);
  assert.deepEqual(retriedAt(55), ['Run 1, attempt 3: delayed 5 s with no recorded reason']);
});

test('the unexplained delay of a polled job ends at its claim', () => {
  const run = { ...RUN, attempts: [{ number: 1, claimed_at: at(0), started_at: at(7) }] };
  assert.deepEqual(describeRunDelays(run, true), []);
  assert.deepEqual(describeRunDelays(run, false), ['Run 1, attempt 1: delayed 7 s with no recorded reason']);
});

test('downtime before the release is not also a wait for upstream tasks', () => {
  const attempts = [{ number: 1, started_at: at(40), waits: [{ reason: 'no_leader', duration_ms: 30_000 }] }];
  const [upstream, ...others] = describeRunDelays({ ...RUN, released_at: at(40), attempts }, false);
  assert.deepEqual([upstream, others.length], ['Run 1 waited 10 s for its upstream tasks', 1]);
});
