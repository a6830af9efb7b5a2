import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPolledCluster } from './polled-cluster.ts';

const HOUR_MS = 3_600_000;

async function start(t: TestContext, names = ['n1']) {
  const served = await startPolledCluster(t, names);
  const { create, request, poll, toResult } = served;
  const enqueue = (job: string, fields: object = {}) =>
    create({ name: `mail:${job}`, callback: { url: `xcron://mail/${job}` }, ...fields });
  /** Runs jobs one at a time until none is left, and returns their types. */
  async function drain(jobs?: readonly string[], countMax = Infinity): Promise<string[]> {
    const types: string[] = [];
    while (types.length < countMax) {
      const [job] = (await poll({ jobs, take: 1, waitMs: 2_000 })).jobs;
      if (job === undefined) break;
      types.push(job.path.slice(1));
      await poll({ results: [{ ...toResult(job), tookMs: 500 }] });
    }
    return types;
  }
  async function operate(verb: 'pause' | 'resume', job?: string): Promise<void> {
    const response = await request('POST', `/v1/cluster/${verb}-jobs`, { json: { app: 'mail', job } });
    assert.equal(response.status, 200, response.text);
  }
  const listQueues = async () =>
    (await request('GET', '/v1/targets')).json.items
      .flatMap(({ queues }) => queues)
      .map(({ job, depth, blocked_by, hold }) => [job, depth, blocked_by, hold]);
  return { ...served, enqueue, drain, operate, listQueues };
}

test('a new job type waits visibly for a new worker, and uses no attempt', async (t) => {
  const { enqueue, drain, listQueues, readRun, loseLeader } = await start(t, ['n1', 'n2', 'n3']);
  const id = await enqueue('charge', { delivery: 'at_most_once' });
  await enqueue('ping');
  assert.deepEqual(await drain(['ping']), ['ping']);
  await loseLeader();
  assert.deepEqual(await drain(['ping']), []);
  assert.deepEqual(await listQueues(), [['charge', 1, 'target_down', 'undeclared']]);
  assert.equal(await readRun(id), undefined);
  assert.deepEqual(await drain(['charge', 'ping']), ['charge']);
  const { state, attempts } = await readRun(id);
  assert.deepEqual([state, attempts.length], ['succeeded', 1]);
  assert.match(JSON.stringify(attempts[0].waits), /no_worker.*xcron:\/\/mail\/charge/);
});

test('a worker without a list gets every type, and every worker gets other tasks', async (t) => {
  const { enqueue, create, drain } = await start(t);
  await enqueue('charge');
  await create();
  assert.deepEqual(await drain([]), ['send']);
  assert.deepEqual(await drain(), ['charge']);
});

test('a type whose workers are busy gets no claim, blocks no other type, and is held after a rollback', async (t) => {
  const { enqueue, drain, poll, readRun, listQueues } = await start(t);
  await poll({ jobs: ['charge', 'ping'], waitMs: 10 });
  const id = await enqueue('charge');
  await enqueue('ping');
  assert.equal((await poll({ jobs: ['ping'], take: 5, waitMs: 100 })).jobs.length, 1);
  assert.deepEqual(await listQueues(), [['charge', 1, 'target_concurrency', undefined]]);
  for (let count = 0; count < 4; count += 1) await drain(['ping']);
  assert.deepEqual(await listQueues(), [['charge', 1, 'target_down', 'undeclared']]);
  assert.equal(await readRun(id), undefined);
});

test('an old backlog and a stream of new jobs take turns', async (t) => {
  const { enqueue, drain, poll } = await start(t);
  await poll({ waitMs: 10 });
  for (let count = 0; count < 8; count += 1) await enqueue('old');
  await poll({ waitMs: 10_000 });
  const types: string[] = [];
  for (let count = 0; count < 6; count += 1) {
    await enqueue('new');
    types.push(...(await drain(undefined, 1)));
  }
  assert.deepEqual(types, ['old', 'new', 'old', 'new', 'old', 'new']);
});

test('more undeclared types than queues delay no other type, and still run', async (t) => {
  const { enqueue, drain, poll, request } = await start(t);
  await poll({ jobs: ['ping'], waitMs: 10 });
  for (let page = 0; page < 11; page += 1)
    await Promise.all(Array.from({ length: 100 }, (_, index) => enqueue(`job${100 * page + index}`)));
  await enqueue('ping');
  assert.deepEqual(await drain(['ping'], 1), ['ping']);
  assert.deepEqual((await drain(['job0', 'job1099'])).sort(), ['job0', 'job1099']);
  const series = (await request('GET', '/metrics')).text.split('\n').filter((line) => /^xcron_queue_depth/.test(line));
  assert.deepEqual(
    series.map((line) => line.split(' ').at(-1)),
    ['1098'],
  );
});

test('an undeclared type fails after a day, and calls on_failure', async (t) => {
  const { enqueue, drain, clock, readRun } = await start(t);
  const id = await enqueue('charge', { on_failure: { url: 'xcron://mail/alert' } });
  await drain(['ping']);
  await clock.jump(23 * HOUR_MS);
  assert.deepEqual(await drain(['ping']), []);
  await clock.jump(HOUR_MS);
  assert.deepEqual(await drain(['ping']), ['alert']);
  const run = await readRun(id);
  assert.equal(run.state, 'failed');
  assert.match(JSON.stringify(run), /a worker that declares the job mail:charge/);
});

test('a pause holds queued jobs, new jobs and retries, but running jobs still time out', async (t) => {
  const { enqueue, take, poll, toResult, operate, drain, listQueues } = await start(t);
  for (let count = 0; count < 3; count += 1) await enqueue('charge');
  const failing = await take();
  await take();
  await operate('pause', 'charge');
  await poll({ results: [toResult(failing, 500)] });
  await enqueue('charge');
  await enqueue('ping');
  assert.deepEqual(await drain(), ['ping']);
  assert.deepEqual((await poll({ take: 5, waitMs: 20_000 })).jobs, []);
  assert.deepEqual(await listQueues(), [['charge', 4, 'no_sender', 'paused']]);
  await operate('resume', 'charge');
  assert.equal((await drain()).length, 4);
});

for (const returning of [undefined, ['ping']])
  test(`jobs survive a long pause and a restart, with ${returning ? 'only an old' : 'no'} worker after it`, async (t) => {
    const { enqueue, take, poll, toResult, operate, drain, clock, readRun, listQueues, loseLeader } = await start(t, [
      'n1',
      'n2',
      'n3',
    ]);
    await enqueue('charge', { retry: { backoff: '1m' } });
    await poll({ results: [toResult(await take(), 500)] });
    await enqueue('charge', { schedule: 'in 10s', misfire: 'skip' });
    const expiring = await enqueue('charge', { give_up_after: '1h' });
    await clock.advance(20_000);
    await operate('pause');
    await clock.advance(100);
    assert.deepEqual((await listQueues())[0].slice(2), ['no_sender', 'paused']);
    await clock.jump(48 * HOUR_MS);
    await clock.advance(5_000);
    assert.equal((await readRun(expiring)).state, 'failed');
    await operate('resume');
    await loseLeader();
    if (returning) await drain(returning);
    await clock.jump(23 * HOUR_MS);
    await clock.advance(2_000);
    assert.deepEqual(await drain(), ['charge', 'charge']);
  });

test('the metrics count undeclared jobs, also beside an older paused type', async (t) => {
  const { enqueue, drain, operate, request } = await start(t);
  await operate('pause', 'ping');
  for (const job of ['ping', 'charge', 'refund']) await enqueue(job);
  await drain(['ping']);
  assert.match((await request('GET', '/metrics')).text, /^xcron_worker_undeclared_jobs\{worker="mail".* 2$/m);
});

test('after a long pause, a started run has another day for its retries', async (t) => {
  const { enqueue, take, poll, toResult, operate, clock, readRun } = await start(t);
  const id = await enqueue('charge');
  const job = await take();
  await operate('pause');
  await poll({ results: [toResult(job, 503)] });
  await clock.advance(5_000);
  await clock.jump(48 * HOUR_MS);
  await clock.advance(5_000);
  await operate('resume');
  await poll({ results: [toResult(await take(), 503)] });
  assert.equal((await readRun(id)).state, 'waiting');
  await clock.advance(60_000);
  await poll({ results: [toResult(await take())] });
  assert.equal((await readRun(id)).state, 'succeeded');
});

test('a name that no poll can declare is not a job type, so any worker gets the task', async (t) => {
  const { enqueue, drain, request } = await start(t);
  const longest = 'a'.repeat(64);
  const untyped = ['', '-a', 'a/b', `${longest}a`];
  for (const job of [...untyped, longest]) await enqueue(job);
  assert.deepEqual((await drain(['ping'])).sort(), untyped);
  const { items } = (await request('GET', '/v1/job-types')).json;
  assert.deepEqual(
    items.map(({ job }) => job).filter((job) => job !== 'ping'),
    [longest],
  );
});
