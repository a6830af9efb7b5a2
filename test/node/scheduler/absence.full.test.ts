import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { UptimeTracker } from '../../../src/node/scheduler/uptime-tracker.ts';
import { startPolledCluster } from '../service/polled-cluster.ts';

/** I16: a run is blamed on an absent scheduler or worker only for time in which it really was absent. */

const DAY_MS = 86_400_000;
const BACKLOG = 20;

async function start(t: TestContext, names = ['n1', 'n2', 'n3']) {
  const served = await startPolledCluster(t, names);
  const { cluster, clock, request, create, take, poll, toResult, readRun } = served;
  async function waitForLeader() {
    for (;;) {
      const leader = cluster.leader();
      if (leader !== undefined) return leader;
      await clock.advance(10);
    }
  }
  async function operate(operation: Parameters<Awaited<ReturnType<typeof waitForLeader>>['node']['operate']>[0]) {
    let outcome: string | undefined;
    void (await waitForLeader()).node.operate(operation, { by: 'test' }, null).then((one) => (outcome = one.outcome));
    while (outcome === undefined) await clock.advance(5);
    assert.equal(outcome, 'done');
  }
  /** Leaves runs waiting behind a rate limit that are more than ten seconds late. */
  async function createBacklog(): Promise<void> {
    await operate({ type: 'set-limit', name: 'slow', limit: { rate: { count: 1, perMs: 1_000 } } });
    const task = { schedule: 'in 1s', misfire: 'skip', limit: 'slow', callback: { url: 'http://127.0.0.1:9000/' } };
    for (let count = 0; count < BACKLOG; count += 1) await create(task);
    await clock.advance(13_000);
  }
  async function countSent(): Promise<number> {
    await clock.advance(20_000);
    return new Set(cluster.sent.map(({ request }) => request.taskId)).size;
  }
  async function failWithDelay(retryAfterMs: number, fields: object = {}): Promise<string> {
    const id = await create(fields);
    await poll({ results: [{ ...toResult(await take(), 503), retryAfterMs }] });
    return id;
  }
  /** Skips time in which no worker polls. They count as gone before it. */
  async function idle(ms: number): Promise<void> {
    await clock.advance(20_000);
    await clock.jump(ms - 20_000);
    await clock.advance(2_000);
  }
  const stateOf = async (id: string) => (await readRun(id))?.state;
  const listMissed = async () => (await request('GET', '/v1/missed')).json.items.map(({ reason }) => reason);
  return { ...served, waitForLeader, operate, createBacklog, countSent, failWithDelay, idle, stateOf, listMissed };
}

test('transfers and a failover drop no run of a backlog', async (t) => {
  const { createBacklog, operate, loseLeader, countSent } = await start(t);
  await createBacklog();
  await operate({ type: 'transfer-leadership', to: null });
  await operate({ type: 'transfer-leadership', to: null });
  await loseLeader();
  assert.equal(await countSent(), BACKLOG);
});

test('a node that becomes the leader right after its restart drops no run of a backlog', async (t) => {
  const { cluster, clock, createBacklog, operate, countSent } = await start(t);
  await createBacklog();
  const follower = cluster.nodes().find((node) => node !== cluster.leader());
  assert.ok(follower);
  follower.kill();
  const { node, nodeId } = cluster.restart(follower.nodeId);
  while (!node.health().ready) await clock.advance(5);
  await operate({ type: 'transfer-leadership', to: nodeId });
  assert.equal(await countSent(), BACKLOG);
});

test('a single node that restarts right after a freeze applies the misfire policy', async (t) => {
  const { clock, createBacklog, loseLeader, listMissed } = await start(t, ['n1']);
  await createBacklog();
  await clock.jump(35_000);
  await loseLeader();
  await clock.advance(20_000);
  assert.ok((await listMissed()).includes('no_sender'));
});

test('workers get time to reconnect after each of many pauses', () => {
  const uptime = new UptimeTracker();
  uptime.start(1, 0);
  for (let nowMs = DAY_MS; nowMs < 10 * DAY_MS; nowMs += DAY_MS) {
    uptime.extend(nowMs - 1_000, false);
    uptime.extend(nowMs - 500, true);
    uptime.restart(nowMs);
    assert.equal(uptime.graceSinceMs, nowMs);
  }
});

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  for (const cause of ['downtime', 'a pause', 'a clock step'] as const)
    test(`after ${cause} of ${names.length} node(s), the next leader applies the misfire policy`, async (t) => {
      const { clock, createBacklog, operate, loseLeader, listMissed } = await start(t, names);
      await createBacklog();
      if (cause === 'a pause') {
        await operate({ type: 'pause-scheduling' });
        await clock.advance(1_000);
        await operate({ type: 'resume-scheduling' });
      } else if (cause === 'a clock step') clock.stepWallClock(30_000);
      else await clock.jump(11_000);
      await loseLeader();
      await clock.advance(20_000);
      assert.ok((await listMissed()).includes('no_sender'));
    });

test('workers that have not reached the new leader yet cost a recurring task no run', async (t) => {
  const { clock, create, take, poll, toResult, loseLeader, listMissed } = await start(t);
  await create({ schedule: '@every 2s', misfire: 'skip', timeout: '1m' });
  const job = await take();
  for (let count = 0; count < 15; count += 1) await poll({ running: [job.lease], waitMs: 1_000 });
  await loseLeader();
  await clock.advance(2_500);
  await poll({ results: [toResult(job)], waitMs: 10 });
  await take();
  assert.deepEqual(await listMissed(), []);
});

test('a worker can delay a retry by three days', async (t) => {
  const { clock, failWithDelay, readRun } = await start(t, ['n1']);
  const id = await failWithDelay(3 * DAY_MS);
  assert.equal(Math.round((Date.parse((await readRun(id)).next_attempt_at) - clock.nowMs()) / DAY_MS), 3);
});

test('an old job waits a whole day for a worker, and elections do not restart that day', async (t) => {
  const { clock, failWithDelay, idle, stateOf, loseLeader } = await start(t, ['n1']);
  const id = await failWithDelay(DAY_MS);
  await idle(DAY_MS);
  await clock.advance(65_000);
  assert.equal(await stateOf(id), 'waiting');
  await idle(DAY_MS - 200_000);
  await loseLeader();
  await clock.advance(65_000);
  assert.equal(await stateOf(id), 'waiting');
  await loseLeader();
  await clock.advance(75_000);
  assert.equal(await stateOf(id), 'failed');
});

for (const wasAbsent of [false, true])
  test(`after days of downtime, a job waits for its worker${wasAbsent ? ', which had left before' : ''}`, async (t) => {
    const { cluster, clock, failWithDelay, loseLeader, waitForLeader, take } = await start(t, ['n1']);
    await failWithDelay(20_000);
    if (wasAbsent) await clock.advance(60_000);
    cluster.leader()?.kill();
    await clock.jump(2 * DAY_MS);
    cluster.restart('n1');
    await waitForLeader();
    await clock.advance(10_000);
    await loseLeader();
    assert.equal((await take()).headers['xcron-attempt'], '2');
  });

test('constant stalls do not make a job wait for a worker forever', async (t) => {
  const { clock, create, stateOf } = await start(t, ['n1']);
  const id = await create();
  for (let count = 0; count < 26; count += 1) {
    await clock.advance(1_000);
    await clock.jump(DAY_MS / 24);
  }
  assert.equal(await stateOf(id), 'failed');
});

test('a day-old job survives a worker that is unavailable once', async (t) => {
  const { failWithDelay, idle, take, poll, toResult, stateOf } = await start(t, ['n1']);
  const id = await failWithDelay(DAY_MS);
  await idle(DAY_MS);
  await poll({ results: [toResult(await take(), 503)] });
  assert.equal(await stateOf(id), 'waiting');
});

for (const [lease, workedMs] of [
  ['first', 0],
  ['renewed', 3_000],
] as const)
  for (const stallMs of [5_900, 9_000, 35_000]) {
    test(`a ${lease} lease gets a whole timeout after a stall of ${stallMs} ms, and no more`, async (t) => {
      const { clock, create, take, work, readRun } = await start(t, ['n1']);
      const id = await create({ timeout: '6s', delivery: 'at_most_once' });
      await work(await take(), workedMs);
      await clock.jump(stallMs);
      await clock.advance(5_500);
      assert.notEqual((await readRun(id)).state, 'unknown');
      await clock.advance(1_500);
      assert.equal((await readRun(id)).state, 'unknown');
    });
  }

for (const workedMs of [0, 3_000]) {
  test(`a result that arrives during a stall counts, even past the deadline (after ${workedMs} ms)`, async (t) => {
    const { clock, create, take, work, poll, toResult, stateOf } = await start(t, ['n1']);
    const id = await create({ timeout: '6s', deadline: '8s' });
    const job = await take();
    await work(job, workedMs);
    await clock.jump(9_000);
    await poll({ results: [toResult(job)] });
    assert.equal(await stateOf(id), 'succeeded');
  });

  test(`constant stalls do not extend a lease past one grace after the deadline (after ${workedMs} ms)`, async (t) => {
    const { clock, create, take, work, stateOf } = await start(t, ['n1']);
    const id = await create({ timeout: '6s', deadline: '20s', delivery: 'at_most_once' });
    await work(await take(), workedMs);
    for (let count = 0; count < 8; count += 1) {
      await clock.jump(3_000);
      await clock.advance(1_000);
    }
    assert.equal(await stateOf(id), 'unknown');
  });
}

test('constant downtime does not extend a lease forever', async (t) => {
  const { clock, create, take, work, stateOf } = await start(t, ['n1']);
  const id = await create({ timeout: '6s', deadline: '20s', delivery: 'at_most_once' });
  await work(await take(), 3_000);
  for (let count = 0; count < 20; count += 1) {
    await clock.jump(60_000);
    await clock.advance(1_000);
  }
  assert.equal(await stateOf(id), 'unknown');
});
