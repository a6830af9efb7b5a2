import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import type { PolledJob } from '../../../src/node/service/poll-relay.ts';
import { startPolledCluster } from './polled-cluster.ts';

const MINUTE_MS = 60_000;
const ON_FAILURE = { url: 'http://alerts.example/jobs', recovered: true };

async function start(t: TestContext, names = ['n1']) {
  const served = await startPolledCluster(t, names);
  const { request, poll, toResult, cluster, clock } = served;
  // Jobs that wait for their first worker are released with slow start.
  await poll({ waitMs: 10 });
  async function enqueue(...items: object[]): Promise<void> {
    const jobs = items.map((item) => ({ app: 'mail', job: 'send', ...item }));
    const response = await request('POST', '/v1/jobs', { json: { jobs } });
    assert.doesNotMatch(response.text, /"error"/);
  }
  const finish = (jobs: readonly PolledJob[], status: number, retryAfterMs: number | null = null) =>
    poll({ results: jobs.map((job) => ({ ...toResult(job, status), retryAfterMs, excerpt: 'no database' })) });
  /** Takes jobs without finishing any, until all slots are used or the time is up. */
  async function fill(slots: number, withinMs: number): Promise<PolledJob[]> {
    const jobs: PolledJob[] = [];
    for (const untilMs = clock.nowMs() + withinMs; jobs.length < slots && clock.nowMs() < untilMs;)
      jobs.push(...(await poll({ concurrency: slots, take: slots - jobs.length, waitMs: 100 })).jobs);
    return jobs;
  }
  const listAlerts = () => cluster.sent.map(({ request }) => /"execution\.(\w+)"/.exec(request.body ?? '')?.[1]);
  const listDeadLetters = async () => (await request('GET', '/v1/dead-letters')).json.items;
  return { ...served, enqueue, finish, fill, listAlerts, listDeadLetters };
}

const readData = ({ body }: PolledJob): unknown => JSON.parse(body ?? '{}').data;
const repeat = (count: number, item: object): object[] => Array.from({ length: count }, () => item);
const QUICK_RETRY = { options: { retry: { attempts: 10, backoff: '1s', backoff_max: '1s' } } };

test('the retries of a polling worker use all idle slots after their backoff, also under a new leader', async (t) => {
  const { enqueue, fill, finish, loseLeader } = await start(t);
  await enqueue(...repeat(60, QUICK_RETRY));
  await finish(await fill(60, 1_000), 500);
  const retries = await fill(60, 2_000);
  assert.equal(retries.length, 60);
  await finish(retries, 500);
  await loseLeader();
  assert.equal((await fill(60, 2_000)).length, 60);
});

test('expired leases need no retry budget', async (t) => {
  const { enqueue, fill } = await start(t);
  await enqueue(...repeat(60, { options: { ...QUICK_RETRY.options, timeout: '3s' } }));
  assert.equal((await fill(60, 1_000)).length, 60);
  assert.equal((await fill(60, 5_000)).length, 60);
});

test('a gateway status of a polling worker keeps the retry budget', async (t) => {
  const { enqueue, fill, finish } = await start(t);
  await enqueue(...repeat(60, {}));
  await finish(await fill(60, 1_000), 502);
  const { length } = await fill(60, 2_000);
  assert.ok(length > 0 && length <= 20, `${length} retries`);
});

test('retries stay in the failing lane through a pause, and so leave half of a rate to first attempts', async (t) => {
  const { enqueue, fill, finish, poll, request } = await start(t);
  await request('POST', '/v1/cluster/set-limit', { json: { name: 'smtp', rate: '10/s' } });
  const options = { ...QUICK_RETRY.options, limit: 'smtp' };
  await enqueue(...repeat(40, { options }));
  const first = await fill(40, 5_000);
  await request('POST', '/v1/cluster/pause-jobs', { json: { app: 'mail' } });
  await finish(first, 500);
  await poll({ waitMs: 2_000 });
  await request('POST', '/v1/cluster/resume-jobs', { json: { app: 'mail' } });
  const { length } = await fill(40, 3_000);
  assert.ok(length > 10 && length <= 21, `${length} retries`);
  await enqueue({ options, data: 'new' });
  assert.deepEqual((await fill(1, 1_000)).map(readData), ['new']);
});

test('an operator can retry the failed jobs of a polling worker before their backoff ends', async (t) => {
  const { enqueue, fill, finish, request } = await start(t);
  await enqueue(...repeat(3, {}));
  await finish(await fill(3, 1_000), 500, 30 * MINUTE_MS);
  assert.equal((await fill(3, 1_000)).length, 0);
  const response = await request('POST', '/v1/targets/retry', { json: { url: 'xcron://mail' } });
  assert.equal(response.json.items[0]?.waiting, 3, response.text);
  assert.equal((await fill(3, 1_000)).length, 3);
});

/** Calls one key every 21 minutes. A failed attempt asks for a longer delay, so each run has one attempt. */
async function startFailingKey(t: TestContext, { options = {}, ...fields }: { options?: object; delay?: string } = {}) {
  const served = await start(t);
  const { enqueue, take, finish, clock, advanceTo } = served;
  let payload = 0;
  const call = () => enqueue({ key: 'k', data: ++payload, options: { on_failure: ON_FAILURE, ...options }, ...fields });
  async function runRounds(count: number, status: number, isCalledInFlight = false): Promise<void> {
    for (let round = 0; round < count; round += 1) {
      const startedAtMs = clock.nowMs();
      if (!isCalledInFlight || payload === 0) await call();
      const job = await take();
      // J1 and J4: the only attempt that follows a call has its payload.
      assert.equal(readData(job), payload);
      if (isCalledInFlight) await call();
      await finish([job], status, 30 * MINUTE_MS);
      await advanceTo(startedAtMs + 21 * MINUTE_MS);
    }
  }
  return { ...served, runRounds };
}

for (const [when, fields] of [
  ['during the backoff', {}],
  ['with a debounce', { delay: '2s' }],
] as const)
  test(`a failing key that is called ${when} alerts once after an hour, until it recovers`, async (t) => {
    const { runRounds, listAlerts, listDeadLetters, loseLeader } = await startFailingKey(t, fields);
    await runRounds(3, 500);
    assert.deepEqual([listAlerts(), await listDeadLetters()], [[], []]);
    await loseLeader();
    await runRounds(1, 500);
    assert.deepEqual(listAlerts(), ['failed']);
    assert.match(JSON.stringify(await listDeadLetters()), /given_up.*with an error: no database/);
    await runRounds(3, 500);
    assert.deepEqual([listAlerts(), (await listDeadLetters()).length], [['failed'], 2]);
    await runRounds(1, 204);
    await runRounds(3, 500);
    assert.deepEqual(listAlerts(), ['failed', 'recovered']);
    await runRounds(1, 500);
    assert.deepEqual(listAlerts(), ['failed', 'recovered', 'failed']);
  });

test('a failing key that is called during each attempt alerts once after an hour', async (t) => {
  const { runRounds, listAlerts, listDeadLetters } = await startFailingKey(t);
  await runRounds(3, 500, true);
  assert.deepEqual(listAlerts(), []);
  await runRounds(5, 500, true);
  assert.deepEqual([listAlerts(), (await listDeadLetters()).length], [['failed'], 2]);
});

test('a key whose task fails between calls alerts once, and its next task reports the recovery', async (t) => {
  const failing = await startFailingKey(t, { options: { retry: { attempts: 1 } } });
  const { runRounds, listAlerts, listDeadLetters, loseLeader } = failing;
  await runRounds(2, 500);
  await loseLeader();
  await runRounds(1, 500);
  assert.deepEqual([listAlerts(), (await listDeadLetters()).length], [['failed'], 3]);
  await runRounds(1, 204);
  await runRounds(1, 500);
  assert.deepEqual(listAlerts(), ['failed', 'recovered', 'failed']);
});
