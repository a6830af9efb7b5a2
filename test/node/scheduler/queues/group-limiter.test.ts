import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatGroupId, GroupLimiter } from '../../../../src/node/scheduler/queues/group-limiter.ts';
import { key } from '../limiters/pool-fixture.ts';

const KEY = key('xcron://shop', { jobType: 'mail' });
const SETTINGS = { group: 'a', groupConcurrency: 2 };
const GROUP_ID = formatGroupId(KEY, SETTINGS.group);

/** Starts with a full group. */
function setUp() {
  const woken = [];
  const limiter: GroupLimiter = new GroupLimiter({
    put(to, position) {
      limiter.onDequeued(position, 0);
      if (to.gate === null) woken.push([position.taskId, to]);
      return to;
    },
  });
  for (let job = 0; job < SETTINGS.groupConcurrency; job += 1) limiter.count(GROUP_ID, 1);
  return {
    limiter,
    park: (taskId: string, from = KEY) => limiter.park(from, { taskId, run: null, dueAtMs: 0 }, SETTINGS, 0),
    /** Ends a running job, and returns the woken tasks with their queues. */
    finishJob() {
      limiter.count(GROUP_ID, -1);
      limiter.wake(0);
      return woken.splice(0);
    },
  };
}

test('Q13: a restarted scan forgets the parked runs, but not the running jobs', () => {
  const { limiter, park, finishJob } = setUp();
  park('1');
  limiter.clearWaiters();
  assert.equal(limiter.free(KEY, SETTINGS), 0);
  assert.deepEqual(finishJob(), []);
  assert.equal(limiter.free(KEY, SETTINGS), 1);
});

test('each finished job wakes one parked run', () => {
  const { park, finishJob } = setUp();
  for (const taskId of ['1', '2', '3']) park(taskId);
  assert.deepEqual(finishJob(), [['1', KEY]]);
  assert.deepEqual(finishJob(), [['2', KEY]]);
});

test('a woken run returns to the queue of its own named limit', () => {
  const { park, finishJob } = setUp();
  const limited = { ...KEY, limit: 'db' };
  park('1');
  park('2', limited);
  assert.deepEqual(Object.fromEntries(finishJob()), { 1: KEY, 2: limited });
});
