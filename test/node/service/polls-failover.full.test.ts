import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPolledCluster as start } from './polled-cluster.ts';

/** Works on a backlog of quick jobs for a moment, so that the leader prefetches. `job` is still running. */
async function startBacklog(t: TestContext, fields: object = {}) {
  const polled = await start(t);
  const { create, take, toResult, poll, cluster, readRun } = polled;
  const ids: string[] = [];
  for (let count = 0; count < 30; count += 1) ids.push(await create({ timeout: '30s', ...fields }));
  let job = await take();
  for (let count = 0; count < 12; count += 1) job = await take({ results: [toResult(job)] });
  /** Works until no job comes for three seconds, and checks that each run has succeeded in its first attempt. */
  async function finish(reports: object): Promise<void> {
    let { jobs } = await poll({ take: 4, waitMs: 3_000, ...reports });
    while (jobs.length > 0)
      ({ jobs } = await poll({ take: 4, waitMs: 3_000, results: jobs.map((one) => toResult(one)) }));
    for (const id of ids) {
      const results = (await readRun(id)).attempts.map(({ result }) => result);
      assert.deepEqual(
        results.filter((result) => result !== 'withheld'),
        ['succeeded'],
      );
    }
  }
  const countClaims = async () => (await cluster.leader()?.state.openClaims(null, 100))?.length ?? 0;
  return { ...polled, job, finish, countClaims };
}

test('a leader without a majority acknowledges no result, although it has prefetched jobs', async (t) => {
  const { job, countClaims, pollAt, muteLeader, toResult } = await startBacklog(t);
  assert.ok((await countClaims()) > 1);
  assert.equal((await pollAt(muteLeader(), { take: 1, results: [toResult(job)] })).outcome, 'unavailable');
});

for (const fields of [{ timeout: '31s' }, { delivery: 'at_most_once' }])
  test(`jobs with ${JSON.stringify(fields)} are not prefetched, so none waits after a crash`, async (t) => {
    const { countClaims, loseLeader, finish, lastId } = await startBacklog(t, fields);
    assert.equal(await countClaims(), 1);
    await loseLeader();
    await finish({ lost: [lastId()] });
  });

for (const report of ['results', 'released', 'lost'] as const)
  test(`after a transfer, no job waits or repeats if a prefetched one is listed in ${report}`, async (t) => {
    const { job, cluster, clock, request, finish, lastId, toResult } = await startBacklog(t);
    const former = cluster.leader();
    assert.equal((await request('POST', '/v1/cluster/transfer', { json: {} })).status, 200);
    await clock.advance(1_000);
    assert.notEqual(cluster.leader(), former);
    await finish({ [report]: [{ results: toResult(job), released: job.lease, lost: lastId() }[report]] });
  });

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  for (const delayMs of [0, 15_000])
    for (const report of ['lost', 'released'])
      test(`${report} is honored ${delayMs} ms after the crash of the leader of ${names.length}`, async (t) => {
        const { create, take, lastId, loseLeader, clock } = await start(t, names);
        await create({ delivery: 'at_most_once', timeout: '1m' });
        const { lease } = await take();
        await loseLeader();
        await clock.advance(delayMs);
        const job = await take({ [report]: [report === 'lost' ? lastId() : lease] });
        assert.equal(job.headers['xcron-attempt'], '1');
      });

test('a lost poll releases neither the job of another worker name, nor one that has had a heartbeat', async (t) => {
  const { create, take, lastId, loseLeader, poll, work } = await start(t);
  await create({ timeout: '30s' });
  const job = await take();
  const lost = [lastId()];
  await loseLeader();
  for (const receiver of ['other', 'mail']) {
    await poll({ receiver, lost });
    assert.equal(await work(job, 1_000), false, receiver);
  }
});

test('a stopping single node renews leases and commits results while it waits for a callback', async (t) => {
  const { create, take, work, poll, toResult, cluster, clock } = await start(t, ['n1']);
  const id = await create();
  const job = await take();
  const [{ node, state }] = cluster.nodes();
  cluster.holdCallbacksOpen();
  void node.stop();
  await clock.advance(100);
  assert.equal(await work(job, 8_000), false);
  await poll({ results: [toResult(job)] });
  assert.equal((await state.readExecution(id, 1))?.state, 'succeeded');
});

test('jobs that are lost together with a poison job are separated from it before their attempts count', async (t) => {
  const { create, poll, toResult, loseLeader, readRun } = await start(t, ['n1']);
  const fields = { schedule: 'in 2s', timeout: '30s', retry: { attempts: 1 } };
  const ids = [await create({ ...fields, callback: { url: 'xcron://mail/poison' } })];
  for (let count = 0; count < 4; count += 1) ids.push(await create(fields));
  const crashes: number[] = [];
  while (!(await readRun(ids[0]))?.ended_at) {
    const jobs = [...(await poll({ take: 8, waitMs: 10_000 })).jobs];
    // The first two crashes take all jobs with them.
    while (crashes.length < 2 && jobs.length < ids.length) jobs.push(...(await poll({ take: 8, waitMs: 1_000 })).jobs);
    if (jobs.some(({ path }) => path === '/poison')) {
      crashes.push(jobs.length);
      await loseLeader();
    } else await poll({ results: jobs.map((job) => toResult(job)) });
  }
  assert.deepEqual(crashes, [5, 5, 1]);
  for (const id of ids) assert.equal((await readRun(id)).state, id === ids[0] ? 'failed' : 'succeeded');
});

test('the lost HTTP attempts of a standalone node never count', async (t) => {
  const { create, cluster, clock, loseLeader, readRun } = await start(t, ['n1']);
  cluster.setTargetStatus(null);
  const id = await create({ callback: { url: 'http://target.test/' }, retry: { attempts: 1 } });
  for (let count = 0; count < 4; count += 1) {
    await clock.advance(500);
    await loseLeader();
  }
  await clock.advance(500);
  const results = (await readRun(id)).attempts.map(({ result }) => result);
  assert.deepEqual(results, ['lost', 'lost', 'lost', 'lost', 'open']);
});

for (const rate of ['10/s', '6/m'])
  test(`at_most_once jobs with a rate of ${rate} survive a poll that is lost with the leader`, async (t) => {
    const { create, take, request, lastId, loseLeader, poll, toResult, clock, readRun } = await start(t);
    assert.equal((await request('POST', '/v1/cluster/set-limit', { json: { name: 'api', rate } })).status, 200);
    await clock.advance(15_000);
    const ids = [];
    for (let count = 0; count < 3; count += 1)
      ids.push(await create({ delivery: 'at_most_once', limit: 'api', timeout: '1m' }));
    await take();
    await loseLeader();
    await poll({ lost: [lastId()] });
    for (const untilMs = clock.nowMs() + 40_000; clock.nowMs() < untilMs;)
      await poll({ results: (await poll({ take: 3, waitMs: 5_000 })).jobs.map((job) => toResult(job)) });
    for (const id of ids) assert.equal((await readRun(id)).state, 'succeeded');
  });

test('a job whose next loss would count is not prefetched', async (t) => {
  const { create, poll, take, toResult, loseLeader, cluster } = await start(t, ['n1']);
  for (let count = 0; count < 30; count += 1) await create();
  for (let losses = 0; losses < 2; losses += 1) {
    for (let left = 30; left > 0;) left -= (await poll({ take: left, waitMs: 1_000 })).jobs.length;
    await loseLeader();
    await poll({ waitMs: 10_000 });
  }
  let job = await take();
  for (let count = 0; count < 12; count += 1) job = await take({ results: [toResult(job)] });
  assert.equal((await cluster.leader()?.state.openClaims(null, 100))?.length, 1);
});

test('a job that misses its poll while a rate limit starts does not wait for the next turn', async (t) => {
  const { create, request, poll, clock } = await start(t, ['n1']);
  assert.equal((await request('POST', '/v1/cluster/set-limit', { json: { name: 'api', rate: '1/h' } })).status, 200);
  for (let count = 0; count < 2; count += 1) await create({ delivery: 'at_most_once', limit: 'api' });
  let received = 0;
  for (const untilMs = clock.nowMs() + 70_000; clock.nowMs() < untilMs;)
    received += (await poll({ take: 1, waitMs: 5_000 })).jobs.length;
  assert.equal(received, 1);
});

for (const hasFailover of [false, true])
  test(`a lease has no effect in another namespace${hasFailover ? ', after a failover' : ''}`, async (t) => {
    const { create, take, poll, toResult, readRun, loseLeader } = await start(t);
    const id = await create({ timeout: '60s' });
    const job = await take();
    if (hasFailover) await loseLeader();
    const before = await readRun(id);
    for (const report of [{ results: [toResult(job)] }, { released: [job.lease] }, { running: [job.lease] }]) {
      await poll({ receiver: 'mail.shop', ...report });
      assert.deepEqual(await readRun(id), before);
    }
    await poll({ results: [toResult(job)] });
    assert.equal((await readRun(id)).state, 'succeeded');
  });
