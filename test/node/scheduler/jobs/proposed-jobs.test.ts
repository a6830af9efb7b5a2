import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { Replica } from '../../../../src/node/replication/replica.ts';
import { decodeEntry } from '../../../../src/tasks/log/entry-codec.ts';
import { by } from '../../../harness/cluster-actions.ts';
import { draft } from '../../../tasks/scenario.ts';
import { startPolledCluster } from '../../service/polled-cluster.ts';

async function start(t: TestContext, names = ['n1']) {
  const served = await startPolledCluster(t, names);
  const { cluster, clock, request, take, poll, toResult } = served;
  const leader = () => cluster.leader() ?? assert.fail('there is no leader');
  async function enqueue(...jobs: object[]) {
    const json = { jobs: jobs.map((job) => ({ app: 'mail', job: 'send', ...job })) };
    const response = await request('POST', '/v1/jobs', { json });
    assert.equal(response.status, 200, response.text);
    return response.json.items;
  }
  /** Opens a poll, and returns the payloads that it has received so far. */
  async function wait(slots = 1): Promise<unknown[]> {
    const received: unknown[] = [];
    const lists = { running: [], results: [], released: [], lost: [] };
    const sent = {
      receiver: 'mail',
      id: `wait-${clock.nowMs()}`,
      worker: 'w',
      concurrency: slots,
      take: slots,
      ...lists,
    };
    void leader()
      .node.poll({ ...sent, waitMs: 20_000 }, { isAllowed: () => true, onGone: () => {} })
      .then((polled) => received.push(...(polled.jobs ?? []).map(({ body }) => JSON.parse(body ?? '{}').data)));
    await clock.advance(10);
    return received;
  }
  /** The number of commits from the creation of a task through its first claim. Null without a claim. */
  function countCommits(taskId: string): number | null {
    const entries = leader()
      .entries()
      .map((data) => decodeEntry(data).value.pairs.flatMap(({ events }) => events));
    const indexOf = (type: string) =>
      entries.findIndex((all) => all.some((one) => one.type === type && one.taskId === taskId));
    return indexOf('ExecutionClaimed') < 0 ? null : indexOf('ExecutionClaimed') - indexOf('TaskCreated') + 1;
  }
  const submit = (job = 'send') => {
    const callback = { url: `xcron://mail/${job}`, method: 'POST', headers: {}, body: '{}' };
    const command = {
      type: 'CreateTask',
      draft: draft({ name: `mail:${job}`, schedule: 'now', callback }),
      idempotency: null,
    };
    return leader().node.submit(command, by);
  };
  // This job waits behind the circuit breaker of its app, which is still recovering in the tests.
  await enqueue({});
  await poll({ results: [{ ...toResult(await take()), tookMs: 500 }] });
  return { ...served, leader, enqueue, wait, countCommits, submit };
}

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  test(`Q9: one entry creates and claims a job for a waiting worker, on ${names.length} nodes`, async (t) => {
    const { enqueue, wait, countCommits, clock, request } = await start(t, names);
    const received = await wait(2);
    const [plain] = await enqueue({ data: 1 });
    await wait();
    const [keyed] = await enqueue({ data: 2, key: 'k' });
    await wait();
    const json = { schedule: 'now', callback: { url: 'xcron://mail/send' } };
    const { json: task } = await request('POST', '/v1/tasks', { json });
    await clock.advance(50);
    assert.deepEqual([plain.id, keyed.id, task.id].map(countCommits), [1, 1, 1]);
    assert.deepEqual(received, [1]);
    // The responses describe the tasks before their claims.
    for (const { run, next_at } of [plain, keyed]) assert.deepEqual([run, typeof next_at], [1, 'string']);
    assert.deepEqual([task.state, task.run_count, typeof task.next_at], ['scheduled', 0, 'string']);
  });

for (const names of [['n1'], ['n1', 'n2', 'n3']])
  for (const options of [
    { idempotency_key: 'x' },
    { key: 'a', idempotency_key: 'y' },
    { key: 'b', if_exists: 'keep' },
    { group: 'g', options: { priority: 1, retention: '1m', delivery: 'at_most_once' } },
  ])
    test(`Q9: a job with ${Object.keys(options).join(', ')} starts after one commit, on ${names.length} nodes`, async (t) => {
      const { enqueue, wait, countCommits, clock } = await start(t, names);
      await wait();
      const [item] = await enqueue(options);
      await clock.advance(50);
      assert.equal(countCommits(item.id), 1, JSON.stringify(item));
    });

test('Q9: the jobs of a request start in order, and those without a slot queue', async (t) => {
  const { enqueue, wait, countCommits, clock } = await start(t);
  const received = await wait(2);
  const jobs = await enqueue({ data: 1 }, { data: 2 }, { data: 3 }, { data: 4 });
  await clock.advance(50);
  assert.deepEqual(received, [1, 2]);
  assert.deepEqual(
    jobs.map(({ id }) => countCommits(id)),
    [1, 1, null, null],
  );
  const later = await wait(5);
  await clock.advance(50);
  assert.deepEqual(later, [3, 4]);
});

test('Q9: a new job does not overtake one that waits for a slot', async (t) => {
  const { enqueue, leader, submit, countCommits, clock } = await start(t);
  const [earlier] = await enqueue({ data: 1 });
  const poll = { receiver: 'mail', id: 'p', worker: 'w', concurrency: 1, take: 1, waitMs: 1_000 };
  const lists = { running: [], results: [], released: [], lost: [] };
  const created = submit();
  void leader().node.poll({ ...poll, ...lists }, { isAllowed: () => true, onGone: () => {} });
  await clock.advance(100);
  assert.notEqual(countCommits(earlier.id), null);
  assert.equal(countCommits((await created).task.taskId), null);
});

test('Q9: neither the backlog of another app nor a paused type delays a job', async (t) => {
  const { enqueue, wait, countCommits, poll, request } = await start(t);
  await poll({ receiver: 'reports', waitMs: 10 });
  await enqueue(...Array.from({ length: 125 }, () => ({ app: 'reports' })));
  await request('POST', '/v1/cluster/pause-jobs', { json: { app: 'mail', job: 'digest' } });
  await wait();
  const [paused] = await enqueue({ job: 'digest' });
  const [job] = await enqueue({});
  assert.deepEqual([countCommits(paused.id), countCommits(job.id)], [null, 1]);
});

test('Q9: a pause holds a job that is created in the same entry', async (t) => {
  const { request, submit, wait, countCommits, clock } = await start(t);
  await wait();
  const { propose } = Replica.prototype;
  let created: ReturnType<typeof submit> | undefined;
  t.mock.method(Replica.prototype, 'propose', function (this: Replica, ...args: Parameters<typeof propose>) {
    propose.apply(this, args);
    if (args[0].events.some(({ type }) => type === 'JobPausesSet')) created = submit();
  });
  await request('POST', '/v1/cluster/pause-jobs', { json: { app: 'mail' } });
  await clock.advance(100);
  assert.equal(countCommits((await created).task.taskId), null);
});

test('Q9: a named limit applies to the jobs of one entry', async (t) => {
  const { enqueue, wait, countCommits, request } = await start(t);
  const response = await request('POST', '/v1/cluster/set-limit', { json: { name: 'one', concurrency: 1 } });
  assert.equal(response.status, 200, response.text);
  await wait(5);
  const jobs = await enqueue({ options: { limit: 'one' } }, { options: { limit: 'one' } });
  assert.deepEqual(
    jobs.map(({ id }) => countCommits(id)),
    [1, null],
  );
});

test('I5: the claim of a rejected creation is rejected too, and frees its slot', async (t) => {
  const { enqueue, wait, clock, request } = await start(t);
  const received = await wait(3);
  const jobs = await enqueue({ data: 1, request_id: 'a' }, { data: 1, request_id: 'a' }, { data: 2 });
  await clock.advance(50);
  assert.equal(jobs[0].id, jobs[1].id);
  assert.deepEqual(received, [1, 2]);
  const { json } = await request('GET', '/v1/targets');
  assert.deepEqual(
    json.items.flatMap(({ queues }) => queues),
    [],
  );
  const next = await wait();
  await enqueue({ data: 3 });
  await clock.advance(50);
  assert.deepEqual(next, [3]);
});

test('Q9: a new job does not overtake the backlog that has waited for a worker', async (t) => {
  const { enqueue, wait, countCommits, clock } = await start(t);
  await clock.advance(30_000);
  const backlog = await enqueue(...Array.from({ length: 60 }, () => ({})));
  await clock.advance(3_000);
  for (let polls = 0; polls < 3; polls += 1) await wait(100);
  await enqueue({});
  assert.deepEqual(
    backlog.filter(({ id }) => countCommits(id) === null),
    [],
  );
});
