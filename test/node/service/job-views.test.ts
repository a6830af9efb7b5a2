import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { formatSecretReference } from '../../../src/tasks/callbacks/redact-secrets.ts';
import { JOB_STATES } from '../../../src/tasks/jobs/job-state.ts';
import { API_SECRET } from '../../harness/memory-cluster.ts';
import { startPolledCluster } from './polled-cluster.ts';

async function start(t: TestContext, names?: string[]) {
  const served = await startPolledCluster(t, names);
  const { request, create, cluster, clock } = served;
  const enqueue = (fields: object = {}) => create({ name: 'mail:send', timeout: '60s', ...fields });
  const read = async (id: string, query = '') => (await request('GET', `/v1/jobs/${id}${query}`)).json;
  async function list(query: string): Promise<string[]> {
    const ids: string[] = [];
    for (let cursor = ''; ;) {
      const { items, next_cursor } = (await request('GET', `/v1/jobs?${query}${cursor}`)).json;
      ids.push(...items.map(({ id }) => id));
      if (next_cursor === null) return ids;
      cursor = `&cursor=${next_cursor}`;
    }
  }
  /** Asks a follower for the progress of a stored run, which it gets from the leader's memory. */
  async function readAtFollower(stored: object) {
    const follower = cluster.nodes().find((node) => node !== cluster.leader());
    const [[live]] = await Promise.all([follower.node.view('withProgress', [stored]), clock.advance(1_000)]);
    return live.attempts.at(-1).word?.progress;
  }
  async function readStored(taskId: string) {
    const run = { taskId, run: 1 };
    return (await cluster.leader().node.read('execution', run, { consistency: 'stale' })).value;
  }
  return { ...served, enqueue, read, list, readAtFollower, readStored };
}

test('a job has one state in its view, in the list and in its task', async (t) => {
  const { enqueue, read, list, take, poll, toResult, request } = await start(t, ['n1']);
  async function end(result: object, fields?: object) {
    const id = await enqueue(fields);
    await poll({ results: [{ ...toResult(await take()), ...result }] });
    return id;
  }
  const ids = {
    succeeded: await end({ output: '{"rows":3}' }),
    failed: await end({ status: 422, excerpt: 'no rows', thrown: { errorType: 'RangeError', errorStack: 'at x' } }),
    retrying: await end({ status: 500 }, { retry: { backoff: '1h', backoff_max: '1h' } }),
    scheduled: await end({ status: 503, isDeferred: true, retryAfterMs: 3_600_000 }),
    running: await enqueue().then((id) => take().then(() => id)),
    queued: await enqueue(),
    paused: await enqueue(),
    cancelled: await enqueue(),
  };
  await request('POST', `/v1/tasks/${ids.paused}/pause`);
  await request('DELETE', `/v1/tasks/${ids.cancelled}`);
  for (const state of JOB_STATES) {
    assert.equal((await read(ids[state])).state, state);
    assert.equal((await request('GET', `/v1/tasks/${ids[state]}`)).json.job_state, state);
    assert.deepEqual(await list(`app=mail&job=send&state=${state}`), [ids[state]]);
  }
  assert.deepEqual(await list('limit=3&order=newest'), Object.values(ids).reverse());
  assert.partialDeepStrictEqual(await read(ids.succeeded), { progress: 100, attempt: 1, result: { rows: 3 } });
  assert.deepEqual((await read(ids.failed)).error, { type: 'RangeError', message: 'no rows', stack: 'at x' });
  assert.partialDeepStrictEqual(await read(ids.scheduled), { attempt: 0, error: null, finished_at: null });
});

test('the jobs of a paused type keep their state, in the list and in the counts', async (t) => {
  const { enqueue, list, request, clock } = await start(t, ['n1']);
  await request('POST', '/v1/cluster/pause-jobs', { json: { app: 'mail', job: 'send' } });
  const id = await enqueue();
  await clock.advance(2_000);
  assert.deepEqual([await list('state=queued'), await list('state=paused')], [[id], []]);
  const [type] = (await request('GET', '/v1/job-types')).json.items;
  assert.partialDeepStrictEqual(type, { paused: true, counts: { queued: 1, paused: 0 } });
});

test('a job that expires has failed without an attempt', async (t) => {
  const { enqueue, read, clock } = await start(t, ['n1']);
  const id = await enqueue({ give_up_after: '1m' });
  await clock.advance(65_000);
  const { state, attempt, started_at, error } = await read(id);
  assert.deepEqual([state, attempt, started_at], ['failed', 0, null]);
  assert.match(error.message, /had not succeeded 1m after/);
});

test('other tasks, other namespaces and unknown runs are not found', async (t) => {
  const { enqueue, create, read, list, request } = await start(t, ['n1']);
  const job = await enqueue();
  const task = await create();
  for (const path of [`jobs/${task}`, 'jobs/x', `jobs/${job}?run=2`, `namespaces/other/jobs/${job}`])
    assert.equal((await request('GET', `/v1/${path}`)).json.code, 'task_not_found', path);
  assert.equal((await read(job, '?run=1')).state, 'queued');
  assert.deepEqual(await list(''), [job]);
  assert.deepEqual((await request('GET', '/v1/namespaces/other/jobs')).json.items, []);
  assert.equal((await request('GET', `/v1/tasks/${task}`)).json.job_state, undefined);
});

test('a schedule shows its pending run, or the run that the caller names', async (t) => {
  const { enqueue, read, take, poll, toResult } = await start(t, ['n1']);
  const id = await enqueue({ schedule: '@every 5s' });
  await poll({ results: [toResult(await take())] });
  assert.partialDeepStrictEqual(await read(id), { run: 2, state: 'scheduled', attempt: 0 });
  assert.partialDeepStrictEqual(await read(id, '?run=1'), { run: 1, state: 'succeeded' });
});

test('progress shows on every node without a log entry, and renews no lease', async (t) => {
  const { enqueue, read, readRun, readAtFollower, readStored, take, poll, request, clock, muteLeader } = await start(t);
  const id = await enqueue({ timeout: '5s', retry: { attempts: 1 } });
  const { lease } = await take();
  const stored = await readStored(id);
  const json = { id: 'a', progress: [{ lease, percent: 40.5, message: 'x'.repeat(2_000) }] };
  assert.equal((await request('POST', '/v1/receivers/mail/poll', { json })).status, 200);
  assert.partialDeepStrictEqual(await read(id), { state: 'running', progress: 40.5, message: 'x'.repeat(1_000) });
  assert.equal((await readRun(id)).attempts[0].report.progress, 40.5);
  assert.equal(await readAtFollower(stored), 40.5);
  assert.deepEqual(await readStored(id), stored);
  for (let percent = 50; percent < 55; percent += 1) {
    await poll({ progress: [{ lease, percent }] });
    await clock.advance(1_000);
  }
  const { state, progress, error } = await read(id);
  assert.deepEqual([state, progress, error.message], ['failed', 53, 'no heartbeat for 5 s']);
  // A late copy stores nothing, and the leader has forgotten the attempt.
  await poll({ progress: [{ lease, percent: 99 }] });
  assert.equal((await read(id)).progress, 53);
  assert.equal(await readAtFollower(stored), undefined);
  muteLeader();
  assert.equal(await readAtFollower(stored), undefined);
});

test('a renewal stores the progress for the next leader, and the deadline stays', async (t) => {
  const { enqueue, read, take, poll, loseLeader, clock } = await start(t);
  const id = await enqueue({ timeout: '8s', deadline: '20s', retry: { attempts: 1 } });
  const { lease } = await take();
  const heartbeat = () => poll({ running: [lease], progress: [{ lease, percent: 30 }], waitMs: 1_000 });
  await clock.advance(2_500);
  await heartbeat();
  await loseLeader();
  assert.equal((await read(id)).progress, 30);
  while ((await heartbeat()).stop.length === 0);
  await clock.advance(500);
  const { state, started_at, finished_at } = await read(id);
  assert.equal(state, 'failed');
  assert.ok(Date.parse(finished_at) - Date.parse(started_at) < 21_000);
});

test('a failure keeps the progress that comes with it, and the next attempt starts without', async (t) => {
  const { enqueue, read, take, poll, toResult } = await start(t);
  const id = await enqueue();
  const job = await take();
  await poll({ results: [toResult(job, 500)], progress: [{ lease: job.lease, percent: 70, message: 'rows' }] });
  assert.partialDeepStrictEqual(await read(id), { state: 'retrying', progress: 70, message: 'rows' });
  await take();
  await poll({ progress: [{ lease: job.lease, percent: 80 }] });
  assert.partialDeepStrictEqual(await read(id), { state: 'running', progress: null, attempt: 2 });
});

test('progress has no secrets, and none counts from another namespace or a lost poll', async (t) => {
  const { enqueue, read, take, poll } = await start(t);
  const reference = formatSecretReference('api');
  const id = await enqueue({ callback: { url: 'xcron://mail/send', headers: { 'x-key': reference } } });
  const { lease } = await take();
  await poll({ progress: [{ lease, percent: 20, message: API_SECRET }], lost: ['overtaken'] });
  await poll({ progress: [{ lease, percent: 10 }], id: 'overtaken' });
  await poll({ progress: [{ lease, percent: 90 }], receiver: 'mail.shop' });
  await poll({ progress: [{ lease: 'forged', percent: 90, message: 'x' }] });
  assert.partialDeepStrictEqual(await read(id), { progress: 20, message: reference });
});
