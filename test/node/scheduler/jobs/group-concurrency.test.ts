import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Replica } from '../../../../src/node/replication/replica.ts';
import { BACKLOG_BLOCKED_AFTER_MS } from '../../../../src/tasks/limits.ts';
import { describeWaitCause } from '../../../../src/tasks/runs/waits.ts';
import { startPolledCluster } from '../../service/polled-cluster.ts';

/** The first letter of the payload is the job's group. */
const job = (data: string, options: object = {}) => ({
  app: 'mail',
  job: 'send',
  data,
  group: data[0],
  options: { group_concurrency: 1, ...options },
});

async function start(t: TestContext, names = ['n1']) {
  const served = await startPolledCluster(t, names);
  const { poll, toResult } = served;
  const running = new Map<string, ReturnType<typeof toResult>>();
  async function call(method: string, path: string, json?: object) {
    const response = await served.request(method, path, json && { json });
    assert.ok(response.status < 300, response.text);
    return response.json;
  }
  /** Returns the paths of the tasks. */
  async function enqueue(...jobs: object[]): Promise<string[]> {
    const { items } = await call('POST', '/v1/jobs', { jobs });
    return items.map((item: { id: string }) => `/v1/tasks/${item.id}`);
  }
  /** Starts every job that can start, and returns the sorted payloads. */
  async function takeAll(waitMs = 1_000): Promise<string> {
    const started: string[] = [];
    for (;;) {
      const { jobs } = await poll({ take: 10, waitMs });
      if (jobs.length === 0) return started.sort().join(' ');
      for (const taken of jobs) {
        const { data } = JSON.parse(taken.body ?? '{}');
        running.set(data, toResult(taken));
        started.push(data);
      }
    }
  }
  const finish = (data: string) => poll({ results: [running.get(data) ?? assert.fail(data)] });
  await poll({ waitMs: 10 });
  return { ...served, call, enqueue, takeAll, finish };
}

test('Q13: a full group blocks no other group, no other type and no job without a limit', async (t) => {
  const { enqueue, takeAll, finish } = await start(t);
  await enqueue(job('a1'), job('a2'), job('a3'), job('b1'), { ...job('a4'), job: 'alarm' });
  await enqueue({ ...job('a5'), options: {} });
  assert.equal(await takeAll(), 'a1 a4 a5 b1');
  await finish('a1');
  assert.equal(await takeAll(), 'a2');
});

test('Q13: each job of a group waits for its own limit', async (t) => {
  const { enqueue, takeAll, finish } = await start(t);
  await enqueue(job('a1'), job('a2'), job('a3', { group_concurrency: 2 }), job('a4', { group_concurrency: 2 }));
  assert.equal(await takeAll(), 'a1 a3');
  await finish('a1');
  assert.equal(await takeAll(), 'a4');
  await finish('a3');
  assert.equal(await takeAll(), '');
  await finish('a4');
  assert.equal(await takeAll(), 'a2');
});

test('Q13: a new leader counts the running jobs', async (t) => {
  const { enqueue, takeAll, finish, loseLeader } = await start(t, ['n1', 'n2', 'n3']);
  await enqueue(job('a1'), job('a2'));
  assert.equal(await takeAll(), 'a1');
  await loseLeader();
  assert.equal(await takeAll(), '');
  await finish('a1');
  assert.equal(await takeAll(), 'a2');
});

test('Q13: namespaces do not share a group', async (t) => {
  const { enqueue, takeAll, call, poll } = await start(t);
  await enqueue(job('a1'));
  assert.equal(await takeAll(), 'a1');
  await call('POST', '/v1/namespaces/acme/jobs', { jobs: [job('a2'), job('a3')] });
  assert.equal((await poll({ receiver: 'mail.acme', take: 5, waitMs: 2_000 })).jobs.length, 1);
});

test('an edit of a parked job applies at once', async (t) => {
  const { enqueue, takeAll, call } = await start(t);
  const [, raised = '', moved = ''] = await enqueue(job('a1'), job('a2'), job('a3'), job('a4'));
  assert.equal(await takeAll(), 'a1');
  await call('PATCH', raised, { group_concurrency: 2 });
  await call('PATCH', moved, { group: 'b' });
  assert.equal(await takeAll(), 'a2 a3');
});

test('Q4: the next job takes the place of a parked or woken job that is cancelled', async (t) => {
  const { enqueue, takeAll, finish, call } = await start(t);
  // A job with a long lease is not prefetched, so it stays queued after it is woken.
  const [, parked = '', woken = ''] = await enqueue(
    ...['a1', 'a2', 'a3', 'a4'].map((id) => job(id, { timeout: '1m' })),
  );
  assert.equal(await takeAll(), 'a1');
  await call('DELETE', parked);
  await finish('a1');
  await call('DELETE', woken);
  assert.equal(await takeAll(), 'a4');
});

test('a parked job expires while its group is still full', async (t) => {
  const { enqueue, takeAll, call } = await start(t);
  const [, parked] = await enqueue(job('a1'), job('a2', { give_up_after: '2s' }));
  assert.equal(await takeAll(3_000), 'a1');
  assert.equal((await call('GET', `${parked}/executions`)).items[0]?.state, 'failed');
});

test('a pause holds parked jobs, and their limit still applies afterwards', async (t) => {
  const { enqueue, takeAll, finish, call } = await start(t);
  const [, , last = ''] = await enqueue(job('a1'), job('a2'), job('a3'));
  assert.equal(await takeAll(), 'a1');
  await call('POST', '/v1/cluster/pause-jobs', { app: 'mail', job: 'send' });
  assert.equal(await takeAll(), '');
  assert.equal((await call('GET', last)).queued.reason, 'paused');
  await finish('a1');
  assert.equal(await takeAll(), '');
  await call('POST', '/v1/cluster/resume-jobs', { app: 'mail', job: 'send' });
  assert.equal(await takeAll(), 'a2');
});

test('Q5: a run replaces the one that fills its group, and starts when that handler has returned', async (t) => {
  const { create, take, work, toResult } = await start(t);
  await create({ schedule: '*/2 * * * * *', overlap: 'replace', group_concurrency: 1 });
  const first = await take();
  assert.equal(await work(first, 4_000), true);
  await take({ results: [toResult(first, 500)], waitMs: 500 });
});

test('a parked job names its group as the cause, not its named limit', async (t) => {
  const { enqueue, takeAll, finish, call } = await start(t);
  await call('POST', '/v1/cluster/set-limit', { name: 'db', concurrency: 5 });
  const [, parked = ''] = await enqueue(job('a1', { timeout: '5m' }), job('a2', { limit: 'db' }));
  assert.equal(await takeAll(), 'a1');
  for (let waitedMs = 0; waitedMs < BACKLOG_BLOCKED_AFTER_MS; waitedMs += 10_000) await takeAll(10_000);
  const { queued, health_cause } = await call('GET', parked);
  assert.equal(describeWaitCause(queued), 'behind the concurrency limit of its group');
  assert.deepEqual(health_cause, { kind: 'limit', name: null });
  await finish('a1');
  assert.equal(await takeAll(), 'a2');
  const [wait] = (await call('GET', `${parked}/executions`)).items[0].attempts[0].waits;
  assert.deepEqual([wait.reason, wait.name], ['limit_concurrency', null]);
});

test('parked jobs have their own series, and do not count for an autoscaler', async (t) => {
  const { enqueue, takeAll, cluster, clock } = await start(t);
  await enqueue(job('a1'), job('a2'));
  assert.equal(await takeAll(), 'a1');
  for (const data of ['b1', 'a3']) await enqueue(job(data, { timeout: '1m' }));
  await clock.advance(100);
  const { node } = cluster.leader() ?? assert.fail('no leader');
  assert.equal((await node.view('workerMetrics'))[0]?.depth, 1);
  const queues = (await node.view('queueMetrics')).map(
    ({ limit, depth, blockedBy }) => `${limit} ${depth} ${blockedBy}`,
  );
  assert.deepEqual(queues, ['(group) 2 limit_concurrency', 'null 1 target_concurrency']);
});

test('Q11: a cancelled handler that never returns fills its group for one lease', async (t) => {
  const { enqueue, takeAll, call } = await start(t);
  const [running = ''] = await enqueue(job('a1', { timeout: '5s' }), job('a2'));
  assert.equal(await takeAll(), 'a1');
  await call('DELETE', running);
  assert.equal(await takeAll(), '');
  assert.equal(await takeAll(7_000), 'a2');
});

test('Q13: a claim that is not applied gives its place in the group back', async (t) => {
  const { enqueue, takeAll } = await start(t);
  const { propose } = Replica.prototype;
  let isRejected = false;
  t.mock.method(Replica.prototype, 'propose', function (decision, ...rest) {
    if (isRejected || !decision.events.some(({ type }) => type === 'ExecutionClaimed'))
      return propose.call(this, decision, ...rest);
    isRejected = true;
    return propose.call(this, { ...decision, requires: [{ type: 'task-exists', taskId: '1' }] }, ...rest);
  });
  await enqueue(job('a1'));
  // The poll to which the claim was bound returns empty.
  assert.deepEqual([await takeAll(), isRejected], ['', true]);
  assert.equal(await takeAll(), 'a1');
});

test('Q13: a leader that returns counts only the jobs that still run', async (t) => {
  const { enqueue, takeAll, finish, call, cluster } = await start(t, ['n1', 'n2', 'n3']);
  await enqueue(job('a1'));
  assert.equal(await takeAll(), 'a1');
  const { nodeId } = cluster.leader() ?? assert.fail('no leader');
  await call('POST', '/v1/cluster/transfer', {});
  await finish('a1');
  await call('POST', '/v1/cluster/transfer', { node_id: nodeId });
  await enqueue(job('a2'), job('a3'));
  assert.equal(await takeAll(), 'a2');
});

test("Q12: a waiting worker gets a group's next job when a handler returns, before its result arrives", async (t) => {
  const { enqueue, take, poll, cluster, clock } = await start(t);
  await enqueue(job('a1'), job('a2'));
  const { lease } = await take();
  const taken: string[] = [];
  const lists = { running: [], results: [], released: [], lost: [] };
  const waiting = { receiver: 'mail', id: 'idle', worker: 'idle', concurrency: 1, take: 1, waitMs: 10_000, ...lists };
  void cluster
    .leader()
    .node.poll(waiting, { isAllowed: () => true, onGone: () => {} })
    .then(({ jobs = [] }) => taken.push(...jobs.map(({ body }) => JSON.parse(body).data)));
  await clock.advance(100);
  assert.deepEqual(taken, []);
  await poll({ freed: [lease] });
  await clock.advance(10);
  assert.deepEqual(taken, ['a2']);
});
