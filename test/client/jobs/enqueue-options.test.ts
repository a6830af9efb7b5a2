import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect, defineJob } from '../../../src/client/client.ts';
import { startFakeNode } from '../../cli/cli-harness.ts';

const mail = defineJob<unknown>('mail', { run() {} });

const takeData = (sent: Record<string, unknown>[]) => sent.splice(0).map(({ data }) => data);

async function startApp(t: TestContext) {
  const sent: Record<string, unknown>[] = [];
  const node = await startFakeNode(t, ({ body }) => {
    const { jobs } = JSON.parse(body);
    for (const { request_id: _id, app: _app, job: _job, ...fields } of jobs) sent.push(fields);
    return { status: 200, body: JSON.stringify({ items: jobs.map(() => ({ id: '1', run: 1, next_at: null })) }) };
  });
  const xcron = connect({ url: node.url });
  return { xcron, sent, job: xcron.app('shop', { mail }).mail };
}

test('a call sends only the fields that it uses, and integers as strings', async (t) => {
  const { job, sent } = await startApp(t);
  const at = '2099-03-01T09:00:00+0000';
  assert.equal((await job.enqueue(1, { group: null as never })).duplicate, false);
  await job.schedule(2, { at, priority: 1, group: 0, idempotencyKey: 2n ** 63n });
  assert.deepEqual(sent, [
    { data: 1, options: {} },
    { data: 2, at, options: { priority: 1 }, group: '0', idempotency_key: '9223372036854775808' },
  ]);
});

test('if the first payload wins, the first waiting call is sent, and the others are its duplicates', async (t) => {
  const { job, sent } = await startApp(t);
  const range = Array.from({ length: 1_000 }, (_, at) => at);
  for (const options of [
    { ifExists: 'keep' },
    { ifExists: 'keep', timeoutMs: 600_000 },
    { idempotencyKey: 'e' },
  ] as const) {
    const jobs = await Promise.all(range.map((data) => job.enqueue(data, { key: 'k', ...options })));
    assert.deepEqual(
      jobs.map(({ duplicate }) => duplicate),
      range.map((at) => at > 1),
    );
    await job.enqueue('later', { key: 'k', ...options });
    assert.deepEqual(takeData(sent), [0, 1, 'later']);
  }
  await job.enqueueMany(range.map((data) => ({ data, key: 'k', ifExists: 'keep' })));
  assert.deepEqual(takeData(sent), [0, 1]);
});

test('calls with different idempotency keys are all sent', async (t) => {
  const { job, sent } = await startApp(t);
  for (const ifExists of ['keep', 'replace'] as const) {
    await Promise.all([1, 2, 3, 4].map((data) => job.enqueue(data, { key: 'k', ifExists, idempotencyKey: data })));
    assert.deepEqual(takeData(sent), [1, 2, 3, 4]);
  }
});

test('options without a meaning are rejected before they are sent', async (t) => {
  const { xcron, job, sent } = await startApp(t);
  await assert.rejects(job.enqueue(1, { ifExists: 'keep' }), /needs a key/);
  await assert.rejects(job.schedule(1, { key: 'k', debounce: '1s', ifExists: 'keep' as never }), /with debounce/);
  await assert.rejects(job.enqueue(1, { group: { id: 7 } as never }), /group must be .* of type object/);
  await assert.rejects(job.enqueue(1, { idempotencyKey: 2 ** 53 }), /idempotencyKey must be .* safe integer/);
  await assert.rejects(job.enqueue(1, { priority: Number.NaN }), /1 \(most urgent\) to 5, but is NaN/);
  await assert.rejects(job.enqueue(1, { priority: '1' as never }), /but is of type string/);
  assert.throws(() => defineJob('late', { priority: 10, run() {} }), /priority of the job late/);
  assert.throws(() => defineJob('grouped', { group: 'a', run() {} } as never), /pass it to enqueue/);

  const options = { endpoint: { url: 'https://shop.example.com/jobs', signature: 'shop' } };
  const urgent = defineJob('urgent', { priority: 1, run() {} });
  assert.throws(() => xcron.app('shop', { urgent }, options), /priority .* has an endpoint/);
  await assert.rejects(xcron.app('shop', { mail }, options).mail.enqueue(1, { group: 0 }), /group .* has an endpoint/);
  assert.deepEqual(sent, []);
});

test('a call overrides the group concurrency of its definition, and both are validated', async (t) => {
  const { xcron, sent } = await startApp(t);
  const report = defineJob<unknown>('report', { group_concurrency: 1, run() {} });
  const job = xcron.app('shop', { report }).report;
  await job.enqueueMany([{ data: 1 }, { data: 2, groupConcurrency: 1_000 }]);
  for (const limit of [0, 1.5, 1_001, Number.NaN, Infinity, '1' as never]) {
    await assert.rejects(job.enqueue(1, { groupConcurrency: limit }), /groupConcurrency must be .* 1 to 1000/);
    assert.throws(() => defineJob('a', { group_concurrency: limit, run() {} }), /group_concurrency of the job a/);
  }
  assert.throws(() => defineJob('a', { groupConcurrency: 1, run() {} } as never), /write group_concurrency/);
  const served = { endpoint: { url: 'https://shop.example.com/jobs', signature: 'shop' } };
  assert.throws(() => xcron.app('shop', { report }, served), /group_concurrency .* has an endpoint/);
  await assert.rejects(xcron.app('shop', { mail }, served).mail.enqueue(1, { groupConcurrency: 1 }), /has an endpoint/);
  assert.deepEqual(
    sent.map(({ options }) => options),
    [{ group_concurrency: 1 }, { group_concurrency: 1_000 }],
  );
});

test('an id is declared as generated unless it is the caller’s own, or the retries could outlast it', async (t) => {
  const sent: unknown[] = [];
  const node = await startFakeNode(t, ({ headers }) => {
    sent.push(headers['xcron-generated-ids']);
    return { status: 200, body: JSON.stringify({ items: [{ id: '1', run: 1, next_at: null }] }) };
  });
  const xcron = connect({ url: node.url });
  const job = { app: 'shop', job: 'mail' };
  await xcron.enqueue(job);
  await xcron.enqueue({ ...job, request_id: 'order-7' } as never);
  await xcron.enqueue(job, { timeoutMs: 3_600_000 });
  assert.deepEqual(sent, ['true', undefined, undefined]);
});

test('the retry of a call replaces that of the definition for one job', async (t) => {
  const { xcron, sent } = await startApp(t);
  const retry = { attempts: 5, backoff: '1m' };
  const { job } = xcron.app('shop', { job: defineJob('job', { retry, run() {} }) });
  await job.enqueue(undefined, { retry: { attempts: 1 } });
  await job.enqueueMany([{ delay: '1h', retry: { attempts: 2 } }, {}]);
  assert.deepEqual(
    sent.map(({ options }) => options),
    [{ retry: { attempts: 1 } }, { retry: { attempts: 2 } }, { retry }],
  );
});
