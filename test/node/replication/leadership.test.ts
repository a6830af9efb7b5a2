import assert from 'node:assert/strict';
import { test } from 'node:test';
import { systemClock } from '../../../src/lib/base/clock.ts';
import { LeadershipTracker } from '../../../src/node/replication/leadership.ts';
import type { MemberId } from '../../../src/raft/types.ts';

test('a caller that waits for a leadership change is unregistered when it times out or the leader changes (I10)', async () => {
  const leadership = new LeadershipTracker(systemClock, 'n1.i' as MemberId);
  await Promise.all(Array.from({ length: 100 }, () => leadership.waitForChange(1)));
  assert.equal(leadership.waiterCount, 0);
  const waiting = leadership.waitForChange(60_000);
  assert.equal(leadership.waiterCount, 1);
  leadership.setLeader('n2.i' as MemberId);
  await waiting;
  assert.equal(leadership.waiterCount, 0);
});
