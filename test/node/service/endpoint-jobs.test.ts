import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPolledCluster } from './polled-cluster.ts';

const ENDPOINT = 'http://127.0.0.1:9000/api/jobs';
const item = (job: string, fields: object = {}) => ({ app: 'shop', job, url: ENDPOINT, ...fields });
/** What `sync()` sends. */
const SCHEDULE = {
  name: 'shop:report',
  tags: ['app:shop'],
  schedule: '@every 5s',
  callback: { url: ENDPOINT, body: { job: 'report' } },
};

async function start(t: TestContext, names = ['n1']) {
  const served = await startPolledCluster(t, names);
  async function call(method: Parameters<typeof served.request>[0], path: string, json?: object) {
    const response = await served.request(method, `/v1/${path}`, json && { json });
    assert.ok(response.status < 300, response.text);
    return response.json;
  }
  return {
    ...served,
    call,
    enqueue: async (...jobs: object[]) => (await call('POST', 'jobs', { jobs })).items,
    listSent: (): string[] => served.cluster.sent.map(({ request }) => JSON.parse(request.body ?? '{}').job),
  };
}

test('a paused type waits across a leader change, is counted and listed, and runs when it is resumed', async (t) => {
  const { call, enqueue, listSent, clock, loseLeader } = await start(t, ['n1', 'n2', 'n3']);
  await call('POST', 'cluster/pause-jobs', { app: 'shop', job: 'charge' });
  await enqueue(item('charge'), item('charge', { key: 'k' }), item('charge', { delay: '1h' }));
  await enqueue(item('mail'), item('charge', { app: 'other' }));
  await clock.advance(500);
  await loseLeader();
  await clock.advance(5_000);
  assert.deepEqual(listSent().sort(), ['charge', 'mail']);
  const [charge, mail] = (await call('GET', 'job-types?app=shop')).items;
  assert.deepEqual(
    [charge.paused, charge.has_endpoint, charge.counts.queued, charge.counts.scheduled],
    [true, true, 2, 1],
  );
  assert.equal(mail.counts.completed, 1);

  await call('POST', 'cluster/resume-jobs', { app: 'shop', job: 'charge' });
  await clock.advance(500);
  assert.equal(listSent().length, 4);
  const runs = (await call('GET', 'executions?app=shop&job=charge')).items;
  assert.deepEqual(runs.map(({ job }) => job.key).sort(), ['k', null]);
  assert.equal((await call('GET', 'tasks?app=shop&job=charge')).items.length, 3);
});

test('the pause of an app stops schedules, retries and jobs that are due within the look-ahead', async (t) => {
  const { call, enqueue, listSent, clock, cluster } = await start(t);
  await call('PUT', 'tasks/key:shop:report', SCHEDULE);
  cluster.setTargetStatus(500);
  await enqueue(item('retried'), item('soon', { delay: '1s' }));
  await clock.advance(20);
  cluster.setTargetStatus(200);
  await call('POST', 'cluster/pause-jobs', { app: 'shop' });
  await clock.advance(7_000);
  assert.deepEqual(listSent(), ['retried']);
  await call('POST', 'cluster/resume-jobs', { app: 'shop' });
  await clock.advance(1_000);
  assert.deepEqual(listSent().sort(), ['report', 'retried', 'retried', 'soon']);
});

test('a pause takes back the claims that are not sent yet', async (t) => {
  const { call, enqueue, listSent, clock } = await start(t);
  await Promise.all([enqueue(item('charge')), call('POST', 'cluster/pause-jobs', { app: 'shop' })]);
  await clock.advance(1_000);
  assert.deepEqual(listSent(), []);
  await call('POST', 'cluster/resume-jobs', { app: 'shop' });
  await clock.advance(1_000);
  assert.deepEqual(listSent(), ['charge']);
});

test('a job that is paused by its id runs when it is resumed after its due time', async (t) => {
  const { call, enqueue, listSent, clock } = await start(t);
  const [{ id }] = await enqueue(item('charge', { delay: '1s' }));
  await call('POST', `tasks/${id}/pause`);
  await clock.advance(3_000);
  await call('POST', `tasks/${id}/resume`);
  await clock.advance(100);
  assert.deepEqual(listSent(), ['charge']);
});

test('the types of an endpoint take turns, also beside a worker that declares none of them', async (t) => {
  const { call, enqueue, listSent, clock, poll } = await start(t);
  await poll({ receiver: 'shop', jobs: ['other'] });
  await call('POST', 'cluster/set-target', { url: new URL(ENDPOINT).origin, concurrency: 1 });
  await call('POST', 'cluster/pause');
  await enqueue(...Array(100).fill(item('export')));
  await enqueue(item('mail'));
  await call('POST', 'cluster/resume');
  await clock.advance(2_000);
  assert.equal(listSent().length, 101);
  assert.ok(listSent().indexOf('mail') < 10, `mail was number ${listSent().indexOf('mail')}`);
});

test('a job with an endpoint can have no priority and no group', async (t) => {
  const { enqueue } = await start(t);
  const results = await enqueue(item('charge', { options: { priority: 1 } }), item('charge', { group: 'a' }));
  assert.deepEqual(
    results.map(({ error }) => error.errors[0].path),
    ['/options/priority', '/group'],
  );
});
