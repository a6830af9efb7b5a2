import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, defineJob, type NewTask, XcronError } from '../../../src/client/client.ts';
import { problemResponse, startFakeNode } from '../../cli/cli-harness.ts';
import { connectTestClient } from '../test-client.ts';

const task = (more: Partial<NewTask> = {}): NewTask => ({
  schedule: '@daily',
  callback: { url: 'http://127.0.0.1:9000/run' },
  ...more,
});
test('concurrent creates share one bulk request, and each caller gets its own result', async (t) => {
  const { xcron, api, node } = await connectTestClient(t);
  await xcron.create(task({ key: 'taken' }));
  node.requests.splice(0);
  const names = ['a', 'b', 'c'];
  const created = names.map((name) => xcron.create(task({ name })));
  const isOfSchedule = (error: unknown): boolean =>
    error instanceof XcronError && error.status === 422 && error.errors[0]?.path === '/schedule';
  const refused = [
    assert.rejects(xcron.create(task({ schedule: 'never' })), isOfSchedule),
    assert.rejects(xcron.create(task({ key: 'taken', name: 'other' })), { code: 'key_taken' }),
  ];
  await Promise.all(refused);
  const tasks = await Promise.all(created);
  assert.deepEqual(
    tasks.map(({ name }) => name),
    names,
  );
  assert.deepEqual(tasks[0], await xcron.get(tasks[0]?.id ?? ''));
  const postedUrls = node.requests.filter(({ method }) => method === 'POST').map(({ url }) => url);
  assert.deepEqual(postedUrls.toSorted(), ['/v1/tasks', '/v1/tasks/bulk']);
  assert.equal(api.node.tasks.size, 4);
});

test('a single create and a large create are not batched', async (t) => {
  const { xcron, node } = await connectTestClient(t);
  await xcron.create(task());
  const body = 'x'.repeat(100_000);
  await Promise.all([xcron.create(task()), xcron.create(task({ callback: { url: 'http://127.0.0.1:9000/', body } }))]);
  assert.deepEqual(new Set(node.requests.map(({ url }) => url)), new Set(['/v1/tasks']));
});

test('hundreds of concurrent creates are split into batches that fit a node’s limits', async (t) => {
  const { xcron, api, node } = await connectTestClient(t);
  const body = 'ä'.repeat(5_000);
  const many = Array.from({ length: 700 }, (_, at) =>
    xcron.create(task({ name: `${at}`, callback: { url: 'http://127.0.0.1:9000/', ...(at < 200 ? { body } : {}) } })),
  );
  const tasks = await Promise.all(many);
  assert.deepEqual([tasks[699]?.name, api.node.tasks.size], ['699', 700]);
  assert.ok(node.requests.length < 20, `${node.requests.length} requests`);
});

test('batched creates fall back to single requests on nodes without idempotency_keys', async (t) => {
  const { node } = await connectTestClient(t);
  const old = await startFakeNode(t, async ({ method, url, headers, body }) => {
    if (url.endsWith('/bulk')) return problemResponse(400, 'validation_failed', 'must not have idempotency_keys');
    const sent = { 'content-type': 'application/json', 'idempotency-key': String(headers['idempotency-key']) };
    const response = await fetch(`${node.url}${url}`, { method, headers: sent, body });
    return { status: response.status, body: await response.text() };
  });
  const xcron = connect({ url: old.url });
  const tasks = await Promise.all([xcron.create(task({ name: 'a' })), xcron.create(task({ name: 'b' }))]);
  assert.deepEqual([tasks[0]?.name, tasks[1]?.name], ['a', 'b']);
});

test('a batched create with an unknown outcome is retried with its own idempotency key, without a duplicate', async (t) => {
  const { xcron, api, node } = await connectTestClient(t);
  const { submitMany } = api.node;
  api.node.submitMany = async (...args) => {
    const outcomes = await submitMany.apply(api.node, args);
    return outcomes.map((one, at) => (at === 0 ? { outcome: 'unknown', taskId: null } : one));
  };
  const tasks = await Promise.all([xcron.create(task({ name: 'a' })), xcron.create(task({ name: 'b' }))]);
  assert.deepEqual([tasks[0]?.name, tasks[1]?.name], ['a', 'b']);
  assert.deepEqual(
    node.requests.map(({ url }) => url),
    ['/v1/tasks/bulk', '/v1/tasks'],
  );
  assert.equal(api.node.tasks.size, 2);
});

test('the outcome of a batched job stays unknown if its retry is not executed', async (t) => {
  const items = [
    { error: { code: 'outcome_unknown', status: 504, detail: 'the leader has changed' } },
    { error: { code: 'no_leader', status: 503, detail: 'there is no leader' } },
  ];
  const node = await startFakeNode(t, () =>
    node.requests.length === 1
      ? { status: 200, body: JSON.stringify({ items }) }
      : problemResponse(401, 'unauthorized', 'the token was revoked'),
  );
  const xcron = connect({ url: node.url });
  await Promise.all([
    assert.rejects(xcron.enqueue({ app: 'shop', job: 'mail' }), { code: 'outcome_unknown' }),
    assert.rejects(xcron.enqueue({ app: 'shop', job: 'mail' }), { code: 'unauthorized' }),
  ]);
});

test('jobs with and without their definition do not share a request', async (t) => {
  const listJobs = (body: string): string[] => JSON.parse(body).jobs.map(({ job }: { job: string }) => job);
  const node = await startFakeNode(t, ({ body }) => ({
    status: 200,
    body: JSON.stringify({ items: listJobs(body).map(() => ({ id: '1' })) }),
  }));
  const xcron = connect({ url: node.url });
  const app = xcron.app('shop', { refund: defineJob('refund', { run: () => {} }) });
  await Promise.all([1, 2].flatMap(() => [app.refund.enqueue(), xcron.enqueue({ app: 'shop', job: 'mail' })]));
  const sent = node.requests.map(({ body, headers }) => [listJobs(body).join(), headers['xcron-jobs-defined']]);
  assert.deepEqual(sent.sort(), [
    ['mail,mail', undefined],
    ['refund,refund', 'true'],
  ]);
});

test('putAll writes many tasks in one call and returns a result for each', async (t) => {
  const { xcron } = await connectTestClient(t);
  const all = [task({ key: 'a' }), task({ schedule: 'never' }), task()];
  const results = async (dryRun: boolean) => (await xcron.putAll(all, { dryRun })).map(({ result }) => result);
  assert.deepEqual(await results(true), ['created', 'refused', 'created']);
  assert.deepEqual(await results(false), ['created', 'refused', 'created']);
  assert.deepEqual(await results(false), ['unchanged', 'refused', 'created']);
  const many = Array.from({ length: 1_001 }, (_, at) => task({ key: `k${at}` }));
  assert.equal((await xcron.putAll(many)).at(-1)?.result, 'created');
});
