import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { createTestServer } from '../../api/http/test-server.ts';
import { startPolledCluster } from '../service/polled-cluster.ts';

const JOBS = 5;
const TASKS = '/v1/namespaces/shop/tasks';

async function start(t: TestContext, names?: string[]) {
  const polled = await startPolledCluster(t, names);
  const { request, poll, clock, cluster, toResult } = polled;
  async function post(path: string, json: object = {}) {
    const response = await request('POST', path, { json });
    assert.ok(response.status < 300, response.text);
    return response.json;
  }
  async function enqueue(fields: object = {}): Promise<readonly string[]> {
    const task = { schedule: 'now', timeout: '60s', callback: { url: 'xcron://mail/send' }, ...fields };
    const ids: string[] = [];
    while (ids.length < JOBS) ids.push((await post(TASKS, task)).id);
    return ids;
  }
  const connect = (concurrency = JOBS) => poll({ receiver: 'mail.shop', concurrency, take: concurrency, waitMs: 100 });
  /** Runs jobs that take two seconds each, and returns how many attempts were measured as over a second late. */
  async function countLate(concurrency = JOBS): Promise<number> {
    const worker = { receiver: 'mail.shop', concurrency };
    for (let left = JOBS, untilMs = clock.nowMs() + 120_000; left > 0;) {
      assert.ok(clock.nowMs() < untilMs, 'the jobs were not delivered');
      const { jobs } = await poll({ ...worker, take: concurrency, waitMs: 200 });
      for (const job of jobs)
        clock.setTimer(2_000, () => {
          const sent = {
            ...worker,
            id: job.lease,
            worker: 'w',
            take: 0,
            waitMs: 0,
            running: [],
            released: [],
            lost: [],
          };
          void cluster
            .leader()
            ?.node.poll({ ...sent, results: [toResult(job)] }, { isAllowed: () => true, onGone() {} });
        });
      if (concurrency === 1 && jobs.length > 0) await clock.advance(2_000);
      left -= jobs.length;
    }
    const { text } = await createTestServer({ node: cluster.leader()?.node, clock }).inject('GET', '/metrics');
    const bucket = (le: string) => Number(text.split(`xcron_lateness_seconds_bucket{le="${le}"} `)[1]?.split('\n')[0]);
    return bucket('+Inf') - bucket('1');
  }
  return { ...polled, post, enqueue, connect, countLate };
}

type Scenario = (given: Awaited<ReturnType<typeof start>>) => Promise<unknown>;

const INTENDED_DELAYS: Record<string, Scenario> = {
  async 'a concurrency limit'({ post, enqueue }) {
    await post('/v1/cluster/set-limit', { name: 'db', concurrency: 1 });
    await enqueue({ limit: 'db' });
  },
  async 'a rate limit'({ post, enqueue }) {
    await post('/v1/cluster/set-limit', { name: 'db', rate: '1/s' });
    await enqueue({ limit: 'db' });
  },
  async 'paused scheduling and a failover'({ post, enqueue, clock, loseLeader, connect }) {
    await post('/v1/cluster/pause');
    await enqueue();
    await clock.advance(5_000);
    await loseLeader();
    await clock.advance(3_000);
    await connect();
    await post('/v1/cluster/resume');
  },
  async 'paused jobs'({ post, enqueue, clock }) {
    await post('/v1/cluster/pause-jobs', { app: 'mail', namespace: 'shop' });
    await enqueue();
    await clock.advance(3_000);
    await post('/v1/cluster/resume-jobs', { app: 'mail', namespace: 'shop' });
  },
  async 'paused tasks'({ post, enqueue, clock }) {
    const ids = await enqueue({ name: 'mail:send', schedule: 'in 2 seconds' });
    for (const id of ids) await post(`${TASKS}/${id}/pause`);
    await clock.advance(5_000);
    for (const id of ids) await post(`${TASKS}/${id}/resume`);
  },
  async 'an absent worker'({ enqueue, clock }) {
    await enqueue();
    await clock.advance(90_000);
  },
  'a due time in the past': ({ enqueue, clock }) =>
    enqueue({ schedule: new Date(clock.nowMs() - 3_000).toISOString() }),
};

for (const [name, delay] of Object.entries(INTENDED_DELAYS))
  test(`a delay from ${name} is not lateness`, async (t) => {
    const given = await start(t);
    await given.connect();
    await delay(given);
    assert.equal(await given.countLate(), 0);
  });

test('a wait for a busy worker is not lateness', async (t) => {
  const { connect, enqueue, countLate } = await start(t);
  await connect(1);
  await enqueue();
  await enqueue({ name: 'mail:send' });
  assert.equal((await countLate(1)) + (await countLate(1)), 0);
});

test('jobs that a stalled cluster starts late are lateness', async (t) => {
  const { connect, enqueue, clock, countLate } = await start(t, ['n1']);
  await enqueue({ name: 'mail:send', schedule: 'in 1 second' });
  await connect();
  await clock.jump(2_500);
  assert.equal(await countLate(), JOBS);
});

test('the metrics show the members and the paused queues, as the alerts expect', async (t) => {
  const { post, enqueue, clock, request } = await start(t);
  await enqueue();
  await clock.advance(10_000);
  await post('/v1/cluster/pause-jobs', { app: 'mail', namespace: 'shop' });
  await clock.advance(10_000);
  const { text } = await request('GET', '/metrics');
  assert.match(text, /^xcron_members 3$/m);
  assert.match(text, /^xcron_queue_oldest_age_seconds\{target="xcron:\/\/mail\.shop.*"shop".*blocked_by="no_sender"/m);
});
