import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { serveCluster } from '../../harness/served-cluster.ts';
import { startPolledCluster } from './polled-cluster.ts';

const HTTP = { callback: { url: 'https://example.com/hook' } };

async function start(t: TestContext) {
  const served = await startPolledCluster(t);
  const { request, poll } = served;
  const cancel = (id: string, run = 1, headers = {}) =>
    request('POST', `/v1/tasks/${id}/executions/${run}/cancel`, { headers });
  async function stopRun(id: string, run = 1): Promise<void> {
    const { status, json, text } = await cancel(id, run);
    assert.deepEqual([status, json.state, typeof json.cancelled_by], [200, 'cancelled', 'string'], text);
  }
  const countJobs = async (waitMs: number) => (await poll({ take: 1, waitMs })).jobs.length;
  return { ...served, cancel, stopRun, countJobs };
}

for (const [state, status, fields] of [
  ['attempting', null, {}],
  ['waiting', 500, {}],
  ['running', 202, { completion: 'report' }],
] as const)
  test(`a run that is stopped while ${state} is not retried, alerted or backfilled, and the next one starts`, async (t) => {
    const { create, cluster, clock, readRun, stopRun, loseLeader, request } = await start(t);
    cluster.setTargetStatus(status);
    const id = await create({
      ...HTTP,
      ...fields,
      schedule: '@every 10s',
      overlap: 'skip',
      retry: { backoff: '4s' },
      on_failure: { url: 'https://example.com/alert' },
    });
    await clock.advance(10_200);
    assert.equal((await readRun(id)).state, state);
    await stopRun(id);
    cluster.setTargetStatus(200);
    await loseLeader();
    await clock.advance(10_000);
    assert.deepEqual(
      cluster.sent.map(({ request }) => [request.taskId, request.attempt]),
      [
        [id, 1],
        [id, 1],
      ],
    );
    const json = { from: (await readRun(id)).scheduled_at, dry_run: true };
    assert.equal((await request('POST', `/v1/tasks/${id}/backfill`, { json })).json.matched, 0);
  });

for (const hold of ['limit', 'key', 'queue', 'skip'])
  for (const hasElection of [false, true])
    test(`Q11: ${hold} holds the next run until the stopped handler returns${hasElection ? ', across an election' : ''}`, async (t) => {
      const { create, request, take, work, poll, toResult, stopRun, loseLeader, countJobs } = await start(t);
      await request('POST', '/v1/cluster/set-limit', { json: { name: 'one', concurrency: 1 } });
      const jobs = [{ app: 'mail', job: 'send', ...(hold === 'key' ? { key: 'k' } : { options: { limit: 'one' } }) }];
      const enqueue = async () => (await request('POST', '/v1/jobs', { json: { jobs } })).json.items[0].id;
      const isSchedule = hold === 'queue' || hold === 'skip';
      const id = await (isSchedule ? create({ schedule: '@every 1s', overlap: hold, timeout: '30s' }) : enqueue());
      const job = await take();
      await stopRun(id);
      if (!isSchedule) await enqueue();
      if (hasElection) await loseLeader();
      assert.equal(await work(job, 100), true);
      assert.equal(await countJobs(3_000), 0);
      await poll({ results: [toResult(job)] });
      assert.equal(await countJobs(1_500), 1);
    });

for (const hasReturned of [false, true])
  test(`Q11: a new leader waits ${hasReturned ? 'for no handler that has returned' : 'for at most one lease'}`, async (t) => {
    const { create, take, poll, toResult, stopRun, loseLeader, clock } = await start(t);
    const id = await create({ schedule: '@every 1s', overlap: 'queue', timeout: '8s' });
    const job = await take();
    const expiresAtMs = clock.nowMs() + 8_000;
    await stopRun(id);
    if (hasReturned) await poll({ results: [toResult(job)] });
    await loseLeader();
    await take();
    assert.equal(clock.nowMs() < expiresAtMs, hasReturned);
  });

test('a stop that races with the result leaves one outcome, which the awaiter of the job gets', async (t) => {
  const { create, take, poll, toResult, cancel, readRun, request, clock } = await start(t);
  const statuses = new Set<number>();
  for (const leadMs of [-20, -2, -1, 0, 1, 2, 20]) {
    const id = await create();
    const job = await take();
    const after = async (ms: number) => (ms > 0 ? clock.advance(ms) : undefined);
    const [{ status }] = await Promise.all([
      after(-leadMs).then(() => cancel(id)),
      after(leadMs).then(() => poll({ results: [toResult(job)] })),
    ]);
    statuses.add(status);
    assert.equal((await readRun(id)).state, status === 200 ? 'cancelled' : 'succeeded');
    const [item] = (await request('POST', '/v1/jobs/results', { json: { jobs: [{ id, run: 1 }] } })).json.items;
    assert.equal(item.execution?.state ?? item.outcome, status === 200 ? 'cancelled' : 'succeeded');
  }
  assert.deepEqual(statuses, new Set([200, 409]));
});

test('a paused task accepts a stop, a copy gets the same response, and other namespaces see no task', async (t) => {
  const { create, take, cancel, request } = await start(t);
  const id = await create({ schedule: '@every 2s' });
  await take();
  await request('POST', `/v1/tasks/${id}/pause`);
  assert.equal((await request('POST', `/v1/namespaces/other/tasks/${id}/executions/1/cancel`)).status, 404);
  const headers = { 'xcron-request-id': 'once' };
  const first = await cancel(id, 1, headers);
  assert.equal(first.status, 200);
  assert.deepEqual((await cancel(id, 1, { ...headers, 'xcron-request-retry': 'true' })).json, first.json);
  assert.equal((await cancel(id)).json.code, 'task_finished');
  assert.equal((await cancel(id, 9)).json.code, 'execution_not_found');
});

test('a backfill continues after its waiting run is stopped', async (t) => {
  const { create, request, stopRun, take } = await start(t);
  const id = await create({ schedule: '30 * * * *' });
  await request('POST', `/v1/tasks/${id}/backfill`, { json: { from: '2h' } });
  await stopRun(id);
  await take();
  const { items } = (await request('GET', `/v1/tasks/${id}/executions`)).json;
  assert.deepEqual(
    items.map(({ attempts }) => attempts.length),
    [1, 0],
  );
});

test('a stopped run misses no success deadline, but the next run does', async (t) => {
  const { create, cluster, advanceTo, clock, stopRun, take } = await start(t);
  const id = await create({ schedule: '@every 5m', expect: { within: '1m' }, on_failure: HTTP.callback });
  const dueAtMs = clock.nowMs() + 300_000;
  await advanceTo(dueAtMs);
  await take();
  await stopRun(id);
  await advanceTo(dueAtMs + 120_000);
  assert.equal(cluster.sent.length, 0);
  await advanceTo(dueAtMs + 420_000);
  assert.notEqual(cluster.sent.length, 0);
});

for (const hasReturned of [false, true])
  test(`I17: the wait for a stopped handler that ${hasReturned ? 'returns late' : 'never returns'} misses no run`, async (t) => {
    const { create, take, poll, toResult, stopRun, countJobs, request } = await start(t);
    const id = await create({ schedule: '@every 2s', overlap: 'queue', timeout: '12s', start_within: '2s' });
    const job = await take();
    await stopRun(id);
    assert.equal(await countJobs(7_000), 0);
    if (hasReturned) await poll({ results: [toResult(job)] });
    await take();
    const { items } = (await request('GET', `/v1/tasks/${id}/executions`)).json;
    assert.deepEqual(
      items.filter(({ state }) => state === 'failed'),
      [],
    );
  });

test('only an editor whose tags include the task can stop its run', async (t) => {
  const root = 'the-root-token-of-this-test';
  const { request, cluster, clock, stop } = await serveCluster(['n1'], Date.UTC(2027, 0, 1), root);
  t.after(stop);
  const post = (token: string, path: string, json = {}) =>
    request('POST', `/v1${path}`, { json, headers: { authorization: `Bearer ${token}` } });
  await clock.advance(1_000);
  cluster.setTargetStatus(null);
  const { id } = (await post(root, '/tasks', { ...HTTP, schedule: 'now', tags: ['mail'] })).json;
  await clock.advance(500);
  for (const [role, tag, status] of [
    ['viewer', 'mail', 403],
    ['editor', 'billing', 404],
    ['editor', 'mail', 200],
  ] as const) {
    const created = await post(root, '/tokens', { name: `${role}-${tag}`, role, tags: [tag] });
    const response = await post(created.json.token, `/tasks/${id}/executions/1/cancel`);
    assert.equal(response.status, status, response.text);
    if (status === 200) assert.equal(response.json.cancelled_by, 'token:editor-mail');
  }
});
