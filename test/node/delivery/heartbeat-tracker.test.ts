import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HeartbeatTracker } from '../../../src/node/delivery/heartbeat-tracker.ts';
import type { TaskId } from '../../../src/tasks/task.ts';

test('heartbeats are forgotten after their own lease, and not before', () => {
  let nowMs = 0;
  const tracker = new HeartbeatTracker({ monotonicMs: () => nowMs });
  const toAttempt = (run: number) => ({ taskId: '1' as TaskId, run, attempt: 1 });
  for (; nowMs < 1_000; nowMs += 1) tracker.record(toAttempt(nowMs), nowMs === 0 ? 5_000 : 10);
  const ages = [0, 900, 991].map((run) => tracker.ageMsOf(toAttempt(run)));
  assert.deepEqual(ages, [1_000, undefined, 9]);
});
