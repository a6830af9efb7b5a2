import assert from 'node:assert/strict';
import { test } from 'node:test';
import { until } from './wait.ts';

const POLL_DURATION_MS = 100;
/** An upper bound on the rounding error of timers and the clock. */
const ROUNDING_MS = 2;

test('until() pauses between polls for at least as long as each poll took', async () => {
  const polls: { readonly startedMs: number; readonly endedMs: number }[] = [];
  await until(
    () => {
      const startedMs = performance.now();
      let endedMs = startedMs;
      while (endedMs - startedMs < POLL_DURATION_MS) endedMs = performance.now();
      polls.push({ startedMs, endedMs });
      return polls.length === 3;
    },
    () => `${polls.length} polls`,
  );
  for (const [at, { startedMs }] of polls.slice(1).entries()) {
    const pauseMs = startedMs - (polls[at]?.endedMs ?? 0);
    assert.ok(
      pauseMs > POLL_DURATION_MS - ROUNDING_MS,
      `a poll of ${POLL_DURATION_MS} ms left the loop for ${pauseMs} ms`,
    );
  }
});

test('until() includes the failure description when it times out', async () => {
  const timedOut = until(
    () => false,
    async () => 'no response',
    1,
  );
  await assert.rejects(timedOut, /^Error: timed out after 1 ms: no response$/);
});
