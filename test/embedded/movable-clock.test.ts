import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createMovableClock, getClockInternals } from '../../src/embedded/movable-clock.ts';

// A rate limit also advances with real time, so its token can arrive between the node's last turn and its reply.
test('advance waits for work that has just become due, and then goes on to its end', async () => {
  const clock = createMovableClock('2027-03-01T00:00:00Z');
  const startMs = clock.now().getTime();
  const wakeUpsMs = [60_000, 60_000, 59_999, 120_000];
  const idleAtMs = [];
  getClockInternals(clock).nodes.add({
    async waitUntilIdle() {
      idleAtMs.push(clock.now().getTime() - startMs);
      return wakeUpsMs.length === 0 ? null : startMs + wakeUpsMs.shift();
    },
  });
  await clock.advance('1h');
  assert.deepEqual(idleAtMs, [0, 60_000, 60_000, 60_000, 120_000, 3_600_000]);
});
