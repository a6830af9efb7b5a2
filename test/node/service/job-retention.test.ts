import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPolledCluster } from './polled-cluster.ts';

const BRIEF = { options: { retention: '1m' } };
const GENERATED = { 'xcron-generated-ids': 'true' };
const JOB_TASK = { name: 'mail:send', schedule: 'now', callback: { url: 'xcron://mail/send' }, retention: '1m' };

async function start(t: TestContext, names = ['n1']) {
  const served = await startPolledCluster(t, names);
  const { request, clock } = served;
  async function enqueue(job: object, headers = {}, base = '/v1') {
    const json = { jobs: [{ app: 'mail', job: 'send', ...job }] };
    const response = await request('POST', `${base}/jobs`, { json, headers });
    assert.equal(response.status, 200, response.text);
    return response.json.items[0];
  }
  const finishJob = async (status = 204) => served.poll({ results: [served.toResult(await served.take(), status)] });
  async function run(job: object, status = 204, headers = {}): Promise<string> {
    const { id } = await enqueue(job, headers);
    await finishJob(status);
    return id;
  }
  const listIds = async () => (await request('GET', '/v1/tasks?limit=500')).json.items.map(({ id }) => id);
  const wait = (seconds: number) => served.advanceTo(clock.nowMs() + seconds * 1_000);
  const setRetention = (json: object) => request('POST', '/v1/cluster/set-retention', { json });
  return { ...served, enqueue, finishJob, run, listIds, wait, setRetention };
}

test('a succeeded or cancelled job is deleted after its retention, and not before', async (t) => {
  const { run, enqueue, request, listIds, wait } = await start(t);
  const kept = [await run({}), await run({ options: { retention: '1h' } })];
  const brief = [await run(BRIEF), await run({ ...BRIEF, key: 'k' }), (await enqueue({ ...BRIEF, delay: '1h' })).id];
  await request('DELETE', `/v1/tasks/${brief[2]}`);
  assert.equal((await request('GET', `/v1/tasks/${brief[0]}`)).json.retention, '1m');
  await wait(55);
  assert.deepEqual(await listIds(), [...kept, ...brief]);
  await wait(20);
  assert.deepEqual(await listIds(), kept);
  assert.equal((await request('GET', '/v1/tasks/key:mail:send:k')).status, 404);
});

test('the cluster setting applies to existing jobs without their own retention, and to no other task', async (t) => {
  const { run, create, finishJob, listIds, wait, setRetention, request } = await start(t);
  await run({});
  const kept = [await run({ options: { retention: '1h' } }), await create()];
  await finishJob();
  await wait(120);
  assert.equal((await listIds()).length, 3);
  assert.equal((await setRetention({ finished_jobs: '1m' })).status, 200);
  await wait(10);
  assert.deepEqual(await listIds(), kept);
  assert.equal((await request('GET', '/v1/cluster')).json.retention.finished_jobs, '1m');
  for (const value of ['59s', '8d']) assert.match((await setRetention({ finished_jobs: value })).text, /1m to 7d/);
});

test('dead letters, tasks written by PUT and keys that remember an instant stay', async (t) => {
  const { run, enqueue, finishJob, request, listIds, wait, clock } = await start(t);
  const at = new Date(clock.nowMs()).toISOString();
  const put = (key: string) => request('PUT', `/v1/tasks/key:mail:send:${key}`, { json: JOB_TASK });
  const failed = await run({ options: { retention: '1m', retry: { attempts: 1 } } }, 500);
  await run({ ...BRIEF, key: 'at', at });
  await run({ ...BRIEF, key: 'at' });
  assert.match((await put('put')).json.warnings[0], /"retention" has no effect/);
  await finishJob();
  await enqueue({ ...BRIEF, key: 'taken over', delay: '1h' });
  await put('taken over');
  await finishJob();
  const all = await listIds();
  await wait(120);
  assert.deepEqual(await listIds(), all);
  assert.equal((await enqueue({ ...BRIEF, key: 'at', at })).next_at, null);

  await request('POST', `/v1/tasks/${failed}/executions/1/retry`);
  await finishJob();
  await wait(75);
  assert.deepEqual(await listIds(), all.slice(1));
});

test('jobs with a longer retention do not delay the deletion of other jobs', async (t) => {
  const { request, run, listIds, wait } = await start(t);
  const jobs = Array.from({ length: 120 }, () => ({ app: 'mail', job: 'send', delay: '1h' }));
  for (const options of [{}, { retention: '1m' }, { retention: '2h' }])
    await request('POST', '/v1/jobs', { json: { jobs: jobs.map((job) => ({ ...job, options })) } });
  await request('POST', '/v1/tasks/bulk/cancel', { json: { filter: { all: true } } });
  const last = await run({ options: { retention: '90s' } });
  await wait(105);
  const ids = await listIds();
  assert.deepEqual([ids.length, ids.includes(last)], [240, false]);
});

test('a repeated call gets its receipt after the job was deleted, also from a new leader', async (t) => {
  const { enqueue, finishJob, listIds, wait, loseLeader, request } = await start(t, ['n1', 'n2', 'n3']);
  const calls = [
    [{ request_id: 'a' }, GENERATED],
    [{}, { 'xcron-request-id': 'b' }],
    [{ request_id: 'c', key: 'k', idempotency_key: 'event' }, {}],
    [{ request_id: 'd', idempotency_key: 'event' }, {}],
  ];
  const receipts = [];
  for (const [job, headers] of calls) receipts.push(await enqueue({ ...BRIEF, ...job }, headers));
  const scoped = await enqueue({ ...BRIEF, request_id: 'a' }, {}, '/v1/namespaces/shop');
  const cancel = () => request('DELETE', `/v1/tasks/${scoped.id}`, { headers: { 'xcron-request-id': 'e' } });
  await cancel();
  for (let count = 0; count < 3; count += 1) await finishJob();
  await wait(75);
  await loseLeader();
  for (const [at, [job, headers]] of calls.entries()) {
    // A deleted job has no version.
    const { version: _, ...receipt } = receipts[at];
    assert.deepEqual(await enqueue({ ...BRIEF, ...job }, headers), { ...receipt, next_at: null }, `call ${at}`);
  }
  assert.deepEqual(await enqueue({ ...BRIEF, request_id: 'a' }, {}, '/v1/namespaces/shop'), {
    ...scoped,
    next_at: null,
  });
  const duplicate = { ...receipts[3], next_at: null };
  assert.deepEqual(await enqueue({ request_id: 'new', idempotency_key: 'event' }), duplicate);
  assert.deepEqual(await enqueue({ request_id: 'new', idempotency_key: 'event' }), duplicate);
  assert.equal((await enqueue({ request_id: 'a', data: 1 })).error.code, 'idempotency_key_reused');
  assert.equal((await cancel()).json.code, 'task_not_found');
  assert.deepEqual(await listIds(), []);
});

test('a generated id lasts ten minutes, and the id or key of a user lasts longer', async (t) => {
  const { enqueue, wait, request } = await start(t);
  const calls = [
    [{ request_id: 'a' }, GENERATED],
    [{ request_id: 'b' }, {}],
    [{ request_id: 'c', idempotency_key: 'event' }, GENERATED],
  ];
  async function sendAll() {
    // Records expire by log time, which only a write advances.
    await enqueue({ delay: '1d' });
    await wait(10);
    const ids = [];
    for (const [job, headers] of calls) ids.push((await enqueue({ ...job, delay: '1d' }, headers)).id);
    return ids;
  }
  const first = await sendAll();
  await wait(570);
  assert.deepEqual(await sendAll(), first);
  await wait(30);
  assert.deepEqual(
    (await sendAll()).map((id, at) => id === first[at]),
    [false, true, true],
  );
  const refused = await request('POST', '/v1/jobs', { json: { jobs: [{}] }, headers: { 'xcron-generated-ids': '1' } });
  assert.match(refused.json.detail, /must be true or false/);
});
