import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { createJobParser } from '../../../src/api/http/requests/job-request.ts';
import { ok } from '../../../src/lib/base/result.ts';
import { ProposalQueue } from '../../../src/node/replication/proposal-queue.ts';
import { Replica } from '../../../src/node/replication/replica.ts';
import { withSteppedCluster } from '../../harness/stepped-cluster.ts';
import { draft } from '../../tasks/scenario.ts';
import { startPolledCluster } from './polled-cluster.ts';

const KEEP = { key: 'k', if_exists: 'keep' };
const context = { by: 'test' };

async function start(t: TestContext, names?: string[]) {
  const served = await startPolledCluster(t, names);
  async function post(jobs: object[], base = '/v1', headers = {}) {
    const json = { jobs: jobs.map((job) => ({ app: 'mail', job: 'send', ...job })) };
    const response = await served.request('POST', `${base}/jobs`, { json, headers });
    assert.equal(response.status, 200, response.text);
    return response.json.items;
  }
  const enqueue = async (job: object, headers = {}) => (await post([job], '/v1', headers))[0];
  const finishJob = async (status = 204) => served.poll({ results: [served.toResult(await served.take(), status)] });
  const readData = async (id: string) => (await served.request('GET', `/v1/tasks/${id}`)).json.callback.body.data;
  const countTasks = async () => (await served.request('GET', '/v1/tasks')).json.items.length;
  return { ...served, post, enqueue, finishJob, readData, countTasks };
}

/** A dropped call gets no version, because it must not cancel the job. */
const asDuplicate = ({ version: _, ...receipt }: Record<string, unknown>) => ({ ...receipt, duplicate: true });

test('keep drops a call while the job is pending or running, and a dead letter frees the key', async (t) => {
  const { enqueue, take, poll, toResult, readData, readRun } = await start(t, ['n1']);
  const first = await enqueue({ ...KEEP, data: 1, options: { retry: { attempts: 1 } } });
  assert.equal('duplicate' in first, false);
  assert.deepEqual(await enqueue({ ...KEEP, data: 2, delay: '1h' }), asDuplicate(first));
  const job = await take();
  assert.deepEqual(await enqueue({ ...KEEP, data: 3 }), { ...asDuplicate(first), next_at: null });
  assert.equal(await readData(first.id), 1);
  await poll({ results: [toResult(job, 500)] });
  assert.equal((await readRun(first.id)).state, 'failed');
  const next = await enqueue(KEEP);
  assert.deepEqual([next.id === first.id, next.duplicate], [false, undefined]);
});

for (const [name, toJob] of Object.entries({
  keep: () => KEEP,
  'keep and their own idempotency keys': (at: number) => ({ ...KEEP, idempotency_key: `event-${at}` }),
  'one idempotency key': () => ({ idempotency_key: 'e' }),
  'one key and one idempotency key': () => ({ key: 'k', idempotency_key: 'e' }),
})) {
  const jobs = Array.from({ length: 100 }, (_, at) => ({ ...toJob(at), data: at, request_id: `r${at}` }));

  test(`I15: items with ${name} share commits, and each has a receipt for a new leader`, async (t) => {
    const { post, finishJob, loseLeader, readData, countTasks } = await start(t);
    const { mock } = t.mock.method(ProposalQueue.prototype, 'onAccepted');
    const receipts = await post(jobs);
    assert.ok(mock.callCount() <= 4, `${mock.callCount()} commits`);
    assert.deepEqual(
      receipts.map(({ duplicate }) => duplicate === true),
      jobs.map((_, at) => at > 0),
    );
    assert.equal(await readData(receipts[0].id), 0);
    await finishJob();
    await loseLeader();
    assert.deepEqual(
      await post(jobs),
      receipts.map((receipt) => ({ ...receipt, next_at: null })),
    );
    assert.equal(await countTasks(), 1);
  });
}

test('an item that replaces a job waits for the duplicates before it, and a refused item drops no other', async (t) => {
  const { post, readData } = await start(t, ['n1']);
  const keep = (data: number) => ({ ...KEEP, data, delay: '1h' });
  const refused = { ...KEEP, at: '2020-01-01T00:00:00Z' };
  const items = await post([refused, keep(1), keep(2), { key: 'k', data: 3, delay: '1h' }, keep(4), keep(5)]);
  assert.deepEqual(
    items.map(({ error, duplicate }) => error?.code ?? duplicate === true),
    ['instant_past', false, true, false, true, true],
  );
  assert.equal(await readData(items[1].id), 3);
});

test('concurrent calls renew an expired idempotency key once', async (t) => {
  const { enqueue, finishJob, clock, advanceTo } = await start(t, ['n1']);
  const job = { idempotency_key: 'e' };
  const { id } = await enqueue(job);
  await finishJob();
  await advanceTo(clock.nowMs() + 25 * 3_600_000);
  const receipts = await Promise.all(['a', 'b', 'c'].map((request_id) => enqueue({ ...job, request_id })));
  assert.equal(new Set([id, ...receipts.map((one) => one.id)]).size, 2);
});

test('keep leaves an existing schedule as it is', async (t) => {
  const { enqueue } = await start(t, ['n1']);
  const first = await enqueue({ ...KEEP, cron: '@yearly' });
  assert.deepEqual(await enqueue({ ...KEEP, cron: '@daily' }), asDuplicate(first));
  assert.equal((await enqueue(KEEP)).error.code, 'key_taken');
});

test('a copy of a call gets its receipt from a new leader, and creates no job', async (t) => {
  const { enqueue, finishJob, loseLeader, countTasks } = await start(t);
  const calls = [
    [{ ...KEEP, request_id: 'a' }, {}],
    [{ ...KEEP, request_id: 'b' }, {}],
    [KEEP, { 'xcron-request-id': 'c' }],
    [{ ...KEEP, idempotency_key: 'kept' }, { 'xcron-request-id': 'd' }],
    [{ idempotency_key: 'e' }, { 'xcron-request-id': 'e' }],
    [{ idempotency_key: 'e', request_id: 'f' }, {}],
  ];
  const receipts = [];
  for (const [job, headers] of calls) receipts.push(await enqueue(job, headers));
  assert.deepEqual(
    receipts.map(({ duplicate }) => duplicate === true),
    [false, true, true, true, false, true],
  );
  await finishJob();
  await finishJob();
  await loseLeader();
  for (const [at, [job, headers]] of calls.entries())
    assert.deepEqual(await enqueue(job, headers), { ...receipts[at], next_at: null }, `call ${at}`);
  assert.equal((await enqueue({ ...KEEP, idempotency_key: 'kept' })).id, receipts[0].id);
  assert.equal(await countTasks(), 2);
});

test('an idempotency key names its own run of a task that has had later runs', async (t) => {
  const { enqueue, take, poll, toResult, readData, loseLeader } = await start(t);
  const call = (n: number) => ({ key: 'k', idempotency_key: `event-${n}`, request_id: `r${n}`, data: n });
  const { id } = await enqueue(call(1));
  const first = await take();
  assert.equal((await enqueue(call(2))).run, 2);
  await poll({ results: [toResult(first)] });
  await take();
  await enqueue(call(3));
  // This call changes nothing, but uses up its idempotency key.
  assert.equal((await enqueue({ ...call(4), data: 3 })).duplicate, undefined);
  await loseLeader();
  assert.deepEqual(await enqueue(call(2)), { id, run: 2, next_at: null, version: 0 });
  assert.deepEqual(await enqueue({ ...call(1), request_id: 'x' }), { id, run: 1, next_at: null, duplicate: true });
  assert.equal((await enqueue({ ...call(4), request_id: 'y' })).duplicate, true);
  assert.equal(await readData(id), 3);
});

test('the first item with an idempotency key wins, within its namespace, app and job', async (t) => {
  const { post, enqueue, readData } = await start(t);
  const job = { idempotency_key: 'Bestellung 7\n📦', delay: '1h' };
  const [first, ...others] = await post([{ ...job, key: 'a', data: 1 }, job, { ...job, key: 'b' }, job]);
  for (const other of others) assert.deepEqual(other, asDuplicate(first));
  assert.equal(await readData(first.id), 1);
  await enqueue({ request_id: 'r' });
  const separate = [
    ...(await post([{ ...job, job: 'other' }, { ...job, app: 'other' }, { idempotency_key: 'r' }])),
    ...(await post([job], '/v1/namespaces/a')),
    ...(await post([job], '/v1/namespaces/b')),
  ];
  for (const receipt of separate) assert.deepEqual(Object.keys(receipt), ['id', 'run', 'next_at']);
});

test('an idempotency key expires a day after its first call, also in an idle cluster', async (t) => {
  const { enqueue, finishJob, clock, advanceTo } = await start(t, ['n1']);
  const job = { idempotency_key: 'e' };
  const { id } = await enqueue(job);
  await finishJob();
  await advanceTo(clock.nowMs() + 23 * 3_600_000);
  assert.deepEqual(await enqueue({ ...job, request_id: 'b' }), { id, run: 1, next_at: null, duplicate: true });
  await advanceTo(clock.nowMs() + 2 * 3_600_000);
  assert.notEqual((await enqueue(job)).id, id);
});

const unkeyed = { type: 'CreateTask', draft: draft({ schedule: 'in 1h' }), idempotency: null, deduplicationId: 'd' };
const keyed = { type: 'EnqueueJob', draft: draft({ schedule: 'in 1h', key: 'k' }), idempotency: null };

for (const [name, command] of Object.entries({
  'an idempotency key': unkeyed,
  keep: { ...keyed, keepsExisting: true },
})) {
  test(`concurrent calls with ${name} create one job, although the leader dies before it responds`, async (t) => {
    const { cluster, clock, loseLeader, countTasks } = await start(t);
    const leader = cluster.leader();
    const { propose } = Replica.prototype;
    const { mock } = t.mock.method(Replica.prototype, 'propose', function (decision, settle, ...rest) {
      if (decision.events[0]?.type !== 'TaskCreated') return propose.call(this, decision, settle, ...rest);
      mock.restore();
      propose.call(this, decision, () => (isCommitted = true), ...rest);
    });
    let isCommitted = false;
    const outcomes = [];
    for (const { node } of cluster.nodes().filter((one) => one !== leader))
      for (const _ of [1, 2]) void node.submit(command, context).then((outcome) => outcomes.push(outcome));
    while (!isCommitted) await clock.advance(1);
    await loseLeader();
    while (outcomes.length < 4) await clock.advance(10);
    assert.deepEqual(outcomes.map(({ receipt }) => receipt?.isDuplicate).sort(), [false, true, true, true]);
    assert.equal(await countTasks(), 1);
  });

  test(`concurrent calls with ${name} share commits`, async (t) => {
    const { cluster, clock } = await start(t);
    const { mock } = t.mock.method(ProposalQueue.prototype, 'onAccepted');
    const outcomes = [];
    for (const { node } of cluster.nodes())
      for (let call = 0; call < 100; call += 1) void node.submit(command, context).then((one) => outcomes.push(one));
    while (outcomes.length < 300) await clock.advance(1);
    assert.equal(outcomes.filter(({ receipt }) => receipt?.isDuplicate).length, 299);
    assert.ok(mock.callCount() <= 4, `${mock.callCount()} commits`);
  });

  test(`a caller learns nothing from ${name} about a job outside its scope`, async () => {
    await withSteppedCluster(async (cluster) => {
      const { node } = cluster.nodes()[0];
      const { task } = await node.submit(command, context);
      const outcome = await node.submit({ ...command, within: ['other'] }, context);
      assert.equal(outcome.refusal.code, 'key_taken');
      assert.equal(JSON.stringify(outcome).includes(task.taskId), false);
    });
  });
}

test('an invalid item is rejected with its field', async (t) => {
  const { enqueue } = await start(t, ['n1']);
  for (const [path, job] of [
    ['/if_exists', { if_exists: 'keep' }],
    ['/if_exists', { key: 'k', if_exists: 'skip' }],
    ['/if_exists', { ...KEEP, delay: '1s', max_wait: '5s' }],
    ['/idempotency_key', { idempotency_key: '' }],
    ['/idempotency_key', { idempotency_key: 'x'.repeat(1_025) }],
    ...['', 'now', '0 9 * * *', '2027-03-01', '2027-03-01T09:00:00', '1 Mar 2027 09:00', '2027-02-30 09:00+0000'].map(
      (at) => ['/at', { at }],
    ),
  ])
    assert.equal((await enqueue(job)).error?.errors[0].path, path, JSON.stringify(job));
});

test('at accepts the timestamps that other programs write', async (t) => {
  const { enqueue } = await start(t, ['n1']);
  for (const at of [
    '2027-03-01T09:00:00+0000',
    '2027-03-01 09:00:00.000000+00',
    '2027-03-01 10:00:00 +0100',
    ' 2027-03-01T09:00Z\n',
    '2027-03-01 09:00:00 UTC',
    '20270301T090000Z',
    '2027-03-01T10:00+01:00[Europe/Berlin]',
    'Mon, 01 Mar 2027 09:00:00 GMT',
    'Mon Mar 01 2027 10:00:00 GMT+0100 (Central European Standard Time)',
  ])
    assert.equal(Date.parse((await enqueue({ at })).next_at), Date.UTC(2027, 2, 1, 9), at);
});

test('items that differ in their idempotency key are validated once', (t) => {
  const parseTask = t.mock.fn(() => ok({ draft: draft({ schedule: 'now' }) }));
  const parseJob = createJobParser(parseTask);
  const ids = ['a', 'b'].map((key) => {
    const value = { app: 'mail', job: 'send', idempotency_key: key };
    return parseJob({ value, text: JSON.stringify(value) }).value.command.deduplicationId;
  });
  assert.notEqual(ids[0], ids[1]);
  assert.equal(parseTask.mock.callCount(), 1);
});
