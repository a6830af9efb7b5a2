import assert from 'node:assert/strict';
import { test } from 'node:test';
import { CommandRouter } from '../../src/service/command-router.ts';

/** Enqueues a job on a node whose feature level stays too low. */
function enqueueAtFirstLevel(isReady: boolean) {
  let nowMs = 0;
  const clock = {
    monotonicMs: () => nowMs,
    setTimer(afterMs, run) {
      nowMs += afterMs;
      run();
    },
  };
  const router = new CommandRouter({ clock, level: () => 1, isReady: () => isReady, unavailableReason: () => null });
  return router.write({ type: 'EnqueueJob' }, { by: 'anonymous' });
}

test('a write is refused for the feature level only by a node that has caught up, and can otherwise be retried', async () => {
  assert.equal((await enqueueAtFirstLevel(true)).refusal.code, 'feature_level_too_low');
  const { outcome, reason } = await enqueueAtFirstLevel(false);
  assert.deepEqual([outcome, reason], ['unavailable', 'no_leader']);
});
