import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { JOB_QUEUES_PER_NAME_MAX } from '../../../../src/node/scheduler/limits.ts';
import { startPolledCluster } from '../../service/polled-cluster.ts';

async function start(t: TestContext, names = ['n1']) {
  const served = await startPolledCluster(t, names);
  const { request, poll, toResult } = served;
  async function enqueue(...jobs: object[]) {
    const json = { jobs: jobs.map((job) => ({ app: 'mail', job: 'send', ...job })) };
    return (await request('POST', '/v1/jobs', { json })).json.items;
  }
  const dataOf = ({ body }: { body: string | null }) => JSON.parse(body ?? '{}').data;
  const takeAll = async (take: number, waitMs = 200) => (await poll({ take, waitMs })).jobs;
  /** Runs jobs one at a time, and returns their payloads. */
  async function drain(count: number, tookMs = 500): Promise<string> {
    let payloads = '';
    while (payloads.length < count) {
      const job = await served.take();
      payloads += dataOf(job);
      await poll({ results: [{ ...toResult(job), tookMs }] });
    }
    return payloads;
  }
  async function setLimit(): Promise<void> {
    const response = await request('POST', '/v1/cluster/set-limit', { json: { name: 'one', concurrency: 1 } });
    assert.equal(response.status, 200, response.text);
  }
  return { ...served, enqueue, dataOf, takeAll, drain, setLimit };
}

const repeat = (count: number, job: object): object[] => Array.from({ length: count }, () => job);
const BACKLOG = [
  ...repeat(2, { data: 'z', options: { priority: 5 } }),
  ...repeat(3, { data: 'a', group: 'a' }),
  { data: 'b', group: 'b' },
  ...repeat(2, { data: '!', job: 'alarm', options: { priority: 1 } }),
];

test('Q10: the rule orders the jobs that have waited for their first worker', async (t) => {
  const { enqueue, drain } = await start(t);
  await enqueue(...BACKLOG);
  assert.equal(await drain(8), '!!abaazz');
});

test('Q10: the rule orders the jobs of a resumed app', async (t) => {
  const { enqueue, drain, request, poll } = await start(t);
  await poll({ waitMs: 10 });
  await request('POST', '/v1/cluster/pause-jobs', { json: { app: 'mail' } });
  await enqueue(...BACKLOG);
  await request('POST', '/v1/cluster/resume-jobs', { json: { app: 'mail' } });
  assert.equal(await drain(8), '!!abaazz');
});

test('Q10: a new leader knows the priorities, the groups and their running jobs', async (t) => {
  const { enqueue, drain, take, dataOf, loseLeader } = await start(t, ['n1', 'n2', 'n3']);
  await enqueue({ data: 'a', group: 'a' });
  assert.equal(dataOf(await take()), 'a');
  await enqueue(...BACKLOG, { data: 'b', group: 'b' });
  await loseLeader();
  assert.equal(await drain(9), '!!bbaaazz');
});

test('Q9, Q10: the rule orders the jobs of one request for a waiting worker', async (t) => {
  const { enqueue, drain, take, dataOf, clock } = await start(t);
  await enqueue({ data: '.' });
  await drain(1);
  const waiting = take();
  clock.setTimer(20, () => void enqueue(...BACKLOG));
  assert.equal(dataOf(await waiting), '!');
});

test('Q10: a later call of a key changes the priority and the group of its queued job', async (t) => {
  const { enqueue, drain, poll } = await start(t);
  await poll({ waitMs: 10 });
  await enqueue(...repeat(3, { data: 'a' }), { data: 'k', key: 'k' }, { data: 'g', key: 'g' });
  await enqueue({ data: 'k', key: 'k', options: { priority: 1 } }, { data: 'g', key: 'g', group: 'g' });
  assert.equal(await drain(5), 'kgaaa');
});

test('Q10: a backlog of a slow type is not prefetched after quick jobs', async (t) => {
  const { enqueue, takeAll, poll, toResult, readRun, clock } = await start(t);
  await enqueue(...repeat(10, {}));
  const quick = await takeAll(10);
  await poll({ results: quick.map((job) => toResult(job)) });
  const [slow] = await enqueue({ job: 'export' });
  await clock.advance(20);
  assert.equal(await readRun(slow.id), undefined);
  assert.equal((await takeAll(1)).length, 1);
});

test('Q10: retries use all free slots at once while no other job waits', async (t) => {
  const { enqueue, takeAll, poll, toResult, clock } = await start(t);
  await enqueue(...repeat(8, { options: { retry: { backoff: '100ms', backoff_max: '100ms' } } }));
  await poll({ results: (await takeAll(8)).map((job) => ({ ...toResult(job, 500), tookMs: 500 })) });
  await clock.advance(200);
  assert.equal((await takeAll(8)).length, 8);
});

test('Q10: jobs whose results arrive with an offer no longer count as running', async (t) => {
  const { enqueue, takeAll, poll, toResult, dataOf } = await start(t, ['n1', 'n2', 'n3']);
  await enqueue(...repeat(8, { data: 'm' }));
  const mails = await takeAll(4);
  await enqueue(...repeat(4, { data: 'x', job: 'export' }));
  const results = mails.map((job) => ({ ...toResult(job), tookMs: 500 }));
  const { jobs } = await poll({ results, take: 4, waitMs: 200 });
  assert.equal(jobs.map(dataOf).sort().join(''), 'mmxx');
});

test('a priority or a group is refused for a task without a worker, and outside its bounds', async (t) => {
  const { enqueue } = await start(t);
  const url = 'https://example.com/jobs';
  const items = await enqueue(
    { group: 'é'.repeat(128), options: { priority: 5 } },
    { group: 'x'.repeat(129), options: { priority: 5 } },
    { group: 'a\nb', options: { priority: 5 } },
    { options: { priority: 0 } },
    { url, group: 'g' },
    { url, options: { priority: 1 } },
  );
  assert.deepEqual(
    items.map(({ error }) => error?.errors[0].path),
    [undefined, '/group', '/group', '/options/priority', '/group', '/options/priority'],
  );
  for (const { error } of items.slice(4)) assert.match(error.detail, /applies only to the jobs of workers/);
});

for (const ending of ['cancellation', 'replacement', 'deadline'] as const)
  for (const end of ['the handler has returned', 'one lease has passed'] as const)
    test(`Q11: after a ${ending}, the slot of a limit is free only once ${end}`, async (t) => {
      const { create, request, take, takeAll, work, poll, toResult, setLimit } = await start(t);
      await setLimit();
      const fields = {
        cancellation: {},
        replacement: { schedule: '@every 2s', overlap: 'replace' },
        deadline: { deadline: '1s', retry: { attempts: 1 } },
      }[ending];
      const id = await create({ limit: 'one', ...fields });
      const job = await take();
      if (ending !== 'replacement') await create({ limit: 'one' });
      if (ending === 'cancellation') await request('DELETE', `/v1/tasks/${id}`);
      assert.equal(await work(job, 3_000, 100), true);
      assert.deepEqual(await takeAll(2, 1_500), []);
      if (end === 'the handler has returned') await poll({ results: [toResult(job, 500)] });
      assert.equal((await takeAll(2, end === 'the handler has returned' ? 200 : 3_000)).length, 1);
    });

test('Q11: the retry after a deadline waits for the handler', async (t) => {
  const { create, take, takeAll, work, poll, toResult } = await start(t);
  await create({ deadline: '1s', retry: { backoff: '100ms', backoff_max: '100ms' } });
  const job = await take();
  await work(job, 3_000, 100);
  assert.deepEqual(await takeAll(1, 2_000), []);
  await poll({ results: [toResult(job, 500)] });
  assert.equal((await takeAll(1, 300)).length, 1);
});

test('Q11: an expired lease adds no wait', async (t) => {
  const { create, take, takeAll, setLimit } = await start(t);
  await setLimit();
  await create({ limit: 'one', retry: { backoff: '100ms', backoff_max: '100ms' } });
  await take();
  assert.equal((await takeAll(1, 3_500)).length, 1);
});

test('J1, Q10: a key that is written more often than once a round keeps the turn of its group', async (t) => {
  const { enqueue, take, poll, toResult, dataOf } = await start(t);
  await poll({ waitMs: 10 });
  await enqueue(...['a', 'b', 'c'].flatMap((group) => repeat(3, { data: group, group })));
  let payloads = '';
  for (let index = 0; index < 6; index += 1) {
    const job = await take();
    payloads += dataOf(job);
    await enqueue({ data: index, key: 'k', group: 'k' });
    await poll({ results: [{ ...toResult(job), tookMs: 500 }] });
  }
  assert.match(payloads, /\d/);
});

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  test(`Q12: urgent jobs under a limit run back to back, also before their results arrive, on ${names.length} nodes`, async (t) => {
    const { enqueue, setLimit, take, dataOf } = await start(t, names);
    await setLimit();
    await enqueue(
      ...repeat(5, { data: 's' }),
      ...repeat(4, { data: '!', job: 'alarm', options: { priority: 1, limit: 'one', timeout: '30s' } }),
    );
    const jobs = [await take()];
    while (jobs.length < 5) jobs.push(await take({ freed: [jobs.at(-1).lease] }));
    assert.equal(jobs.map(dataOf).join(''), '!!!!s');
  });

test('Q12: the lease of an earlier attempt does not free the limit of the retry', async (t) => {
  const { enqueue, setLimit, take, poll, toResult } = await start(t);
  await setLimit();
  await enqueue({ options: { limit: 'one', retry: { attempts: 2, backoff: '100ms' } } });
  const first = await take();
  await poll({ results: [toResult(first, 500)] });
  await take();
  await enqueue({ options: { limit: 'one' } });
  assert.deepEqual((await poll({ take: 1, waitMs: 500, freed: [first.lease] })).jobs, []);
});

test('Q12: a job that will report its result keeps its limit after its handler has returned', async (t) => {
  const { create, setLimit, take, poll, toResult } = await start(t);
  await setLimit();
  for (const _ of [1, 2]) await create({ limit: 'one', completion: 'report', deadline: '1h' });
  const job = await take();
  assert.deepEqual((await poll({ take: 1, waitMs: 500, freed: [job.lease], results: [toResult(job, 202)] })).jobs, []);
});

test('Q10: priorities hold among the job types that share a queue', async (t) => {
  const { enqueue, takeAll, dataOf, take } = await start(t);
  // With a busy worker, the earlier types take all queues before the urgent jobs arrive.
  await enqueue({});
  await take();
  const typed = Array.from({ length: JOB_QUEUES_PER_NAME_MAX }, (_, at) => ({ data: 'z', job: `type${at}` }));
  for (let at = 0; at < typed.length; at += 100) await enqueue(...typed.slice(at, at + 100));
  await enqueue(...repeat(100, { data: '!', job: 'alarm', options: { priority: 1 } }));
  let payloads = '';
  while (payloads.length < 100) payloads += (await takeAll(10, 5_000)).map(dataOf).join('');
  assert.equal(payloads.slice(0, 100), '!'.repeat(100));
});
