import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LEASED_JOBS_MAX } from '../../../../src/node/delivery/limits.ts';
import { ProgressTracker } from '../../../../src/node/delivery/polling/progress-tracker.ts';
import { createManualClock } from '../../../api/http/manual-clock.ts';

function createTracker() {
  const clock = createManualClock();
  const open = { state: 'running', attempts: [{ number: 1, status: null }] };
  const projection = { readExecution: async () => open };
  return { clock, tracker: new ProgressTracker({ clock, projection, failed: assert.ifError }) };
}

const attemptOf = (run: number) => ({ taskId: '1', run, attempt: 1 });

test('a poll that its relay repeats does not replace a newer value', async () => {
  const { clock, tracker } = createTracker();
  tracker.record(attemptOf(1), 70, null);
  await clock.advance(100);
  tracker.record(attemptOf(1), 40, null, 5_000);
  assert.equal(tracker.get(attemptOf(1))?.progress, 70);
  tracker.record(attemptOf(1), 10, null);
  assert.equal(tracker.get(attemptOf(1))?.progress, 10);
});

test('a full tracker drops the value that was updated least recently', () => {
  const { tracker } = createTracker();
  for (let run = 1; run <= LEASED_JOBS_MAX; run += 1) tracker.record(attemptOf(run), 1, null);
  tracker.record(attemptOf(1), 2, null);
  tracker.record(attemptOf(LEASED_JOBS_MAX + 1), 1, null);
  assert.equal(tracker.size, LEASED_JOBS_MAX);
  assert.deepEqual([tracker.get(attemptOf(1))?.progress, tracker.get(attemptOf(2))], [2, undefined]);
});

test('the tracker drops the oldest logs beyond 32 MiB, and newer progress does not outdate a log', () => {
  const { tracker } = createTracker();
  const log = 'x'.repeat(4_096);
  tracker.record(attemptOf(1), 1, null);
  for (let run = 1; run <= 8_192; run += 1) tracker.recordLog(attemptOf(run), log, 5_000);
  tracker.recordLog(attemptOf(1), log, 1_000);
  assert.equal(tracker.getLog(attemptOf(2)), log);
  tracker.recordLog(attemptOf(8_193), 'x');
  assert.deepEqual(
    [1, 2, 3].map((run) => tracker.getLog(attemptOf(run))),
    [log, undefined, log],
  );
});
