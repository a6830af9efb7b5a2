import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { WorkerPoll } from '../../../src/node/rpc/poll-messages.ts';
import type { PollOutcome } from '../../../src/node/service/poll-relay.ts';
import { startPolledCluster } from './polled-cluster.ts';

/** A worker runs one job, and has a heartbeat open at a follower when it gets a second one. */
async function startSecondJob(t: TestContext, fields: Partial<WorkerPoll>) {
  const polled = await startPolledCluster(t);
  const { create, take, poll, cluster, clock } = polled;
  await create({ timeout: '1m' });
  const first = await take();
  const relay = cluster.nodes().find((node) => node !== cluster.leader()) ?? assert.fail();
  const lists = { running: [first.lease], results: [], released: [], lost: [] };
  const sent = { receiver: 'mail', id: 'heartbeat', worker: 'w', concurrency: 2, take: 0, waitMs: 20_000, ...lists };
  function sendHeartbeat() {
    const state: { outcome?: PollOutcome } = {};
    const client = { isAllowed: () => true, onGone: () => {} };
    void relay.node.poll({ ...sent, ...fields }, client).then((outcome) => (state.outcome = outcome));
    return state;
  }
  const heartbeat = sendHeartbeat();
  await clock.advance(100);
  const id = await create({ timeout: '1m' });
  const { jobs, watchedBy } = await poll({ take: 1, waitMs: 5_000 });
  return { ...polled, heartbeat, sendHeartbeat, first, second: jobs[0] ?? assert.fail(), id, watchedBy };
}

test('a cancellation ends the heartbeat that was open when the job started', async (t) => {
  const { watchedBy, request, id, clock, heartbeat, second } = await startSecondJob(t, { watchesNewJobs: true });
  assert.equal(watchedBy, 'heartbeat');
  await request('DELETE', `/v1/tasks/${id}`);
  await clock.advance(100);
  assert.deepEqual(heartbeat.outcome, { outcome: 'polled', jobs: [], stop: [second.lease] });
});

const OTHER_HEARTBEATS = {
  'a worker that watches no new jobs': {},
  'another worker': { watchesNewJobs: true, worker: 'other' },
  'the same worker id in another namespace': { watchesNewJobs: true, receiver: 'other/mail', running: [] },
};
for (const [name, fields] of Object.entries(OTHER_HEARTBEATS))
  test(`the heartbeat of ${name} watches no new job`, async (t) => {
    assert.equal((await startSecondJob(t, fields)).watchedBy, undefined);
  });

test('a change of leader ends a heartbeat that watches new jobs', async (t) => {
  const { loseLeader, clock, heartbeat } = await startSecondJob(t, { watchesNewJobs: true });
  await loseLeader();
  await clock.advance(500);
  assert.deepEqual(heartbeat.outcome, { outcome: 'polled', jobs: [], stop: [], mustRelist: true });
});

test('a copy of a heartbeat that watches a new job does not wait', async (t) => {
  const { sendHeartbeat, clock } = await startSecondJob(t, { watchesNewJobs: true });
  const copy = sendHeartbeat();
  await clock.advance(100);
  assert.equal(copy.outcome?.outcome, 'polled');
});

test("a worker's own results do not end a heartbeat that watches new jobs", async (t) => {
  const { poll, toResult, clock, heartbeat, first, second } = await startSecondJob(t, { watchesNewJobs: true });
  await poll({ results: [toResult(first), toResult(second)] });
  await clock.advance(100);
  assert.equal(heartbeat.outcome, undefined);
});

test('only the last result ends the heartbeat of a worker that watches no new jobs', async (t) => {
  const { poll, toResult, clock, first, second } = await startSecondJob(t, {});
  clock.setTimer(100, () => void poll({ results: [toResult(first)] }));
  clock.setTimer(1_000, () => void poll({ results: [toResult(second)] }));
  const { stop } = await poll({ running: [first.lease, second.lease], waitMs: 5_000 });
  assert.deepEqual(stop, [second.lease]);
});
