import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, type Task, type Xcron, XcronError } from '../../src/client/client.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { startFakeNode } from '../cli/cli-harness.ts';
import { reservePort } from '../harness/ports.ts';
import { JOB_ACCEPTED, responseOutcome } from '../tasks/scenario.ts';
import { connectTestClient } from './test-client.ts';

const CALLBACK = { url: 'http://127.0.0.1:9000/run', body: { kind: 'reminder' } };

test('the client upserts, reschedules, pauses, resumes and cancels a task by its key', async (t) => {
  const { xcron } = await connectTestClient(t);
  const task = { schedule: new Date(Date.UTC(2030, 0, 1)), callback: CALLBACK };
  assert.equal((await xcron.put('order 7/ä', task)).result, 'created');
  assert.equal((await xcron.put('order 7/ä', task)).result, 'unchanged');
  const moved = await xcron.put('order 7/ä', { ...task, schedule: new Date(Date.UTC(2031, 0, 1)) });
  assert.deepEqual([moved.result, moved.task.next_at], ['changed', '2031-01-01T00:00:00.000Z']);
  assert.equal((await xcron.pause({ key: 'order 7/ä' })).state, 'paused');
  assert.equal((await xcron.resume(moved.task.id)).state, 'scheduled');
  assert.equal((await xcron.cancel({ key: 'order 7/ä' })).state, 'cancelled');
  assert.equal(await xcron.get({ key: 'missing' }), null);
});

test('a task that is sent back keeps its automatic timeout', async (t) => {
  const { xcron } = await connectTestClient(t);
  const definition = { schedule: '@daily', callback: CALLBACK };
  const { timeout, automatic_timeout } = (await xcron.put('k', definition)).task;
  const read = { ...definition, timeout, automatic_timeout };
  assert.equal((await xcron.put('k', read)).result, 'unchanged');
  assert.equal((await xcron.putAll([{ ...read, key: 'k' }]))[0]?.result, 'unchanged');
  assert.equal((await xcron.update({ key: 'k' }, read)).automatic_timeout, '10m');
  assert.equal((await xcron.create(read)).automatic_timeout, '10m');
  for (const changes of [{ timeout: '2m' }, { timeout_kind: 'explicit' }] as const)
    assert.equal((await xcron.create({ ...read, ...changes })).automatic_timeout, undefined);
});

test('task keys are scoped to the client’s namespace, and a client without a namespace lists all tasks', async (t) => {
  const { xcron, node } = await connectTestClient(t);
  const mail = connect({ url: node.url, namespace: 'mail' });
  const task = { schedule: '@daily', callback: CALLBACK };
  for (const client of [xcron, mail]) assert.equal((await client.put('cleanup', task)).result, 'created');
  assert.equal((await mail.create(task)).namespace, 'mail');
  assert.equal((await mail.cancel({ key: 'cleanup' })).namespace, 'mail');
  assert.equal((await xcron.get({ key: 'cleanup' }))?.state, 'scheduled');
  const namespacesIn = async (client: Xcron) =>
    (await Array.fromAsync(client.list())).map(({ namespace }) => namespace);
  assert.deepEqual(await namespacesIn(xcron), [null, 'mail', 'mail']);
  assert.deepEqual(await namespacesIn(mail), ['mail', 'mail']);
});

test('connect rejects an invalid namespace', () => {
  for (const namespace of ['', '..', 'a/b', 'bär']) assert.throws(() => connect({ namespace }), /is not a namespace/);
});

test('cancel is idempotent and returns a finished task unchanged', async (t) => {
  const { xcron, api } = await connectTestClient(t);
  const key = 'order 7/ä';
  const idAndState = ({ id, state }: Task) => [id, state];
  const { task } = await xcron.put(key, { schedule: '@daily', callback: CALLBACK });
  for (let times = 0; times < 2; times += 1)
    assert.deepEqual(idAndState(await xcron.cancel({ key })), [task.id, 'cancelled']);
  const { task: next } = await xcron.put(key, { schedule: new Date(api.clock.nowMs()), callback: CALLBACK });
  api.node.fire(next.id as TaskId, responseOutcome(200));
  assert.deepEqual(idAndState(await xcron.cancel({ key })), [next.id, 'completed']);
  const isUnknown = (error: unknown) => error instanceof XcronError && error.code === 'task_not_found';
  await assert.rejects(xcron.cancel({ key: 'missing' }), isUnknown);
});

test('the client rejects an invalid Date by field name before it sends a request', async (t) => {
  const { xcron, node } = await connectTestClient(t);
  const never = new Date('tomorrow');
  const task = { schedule: '@daily', callback: CALLBACK };
  for (const [field, call] of [
    ['schedule', () => xcron.put('reminder', { ...task, schedule: never })],
    ['schedule', () => xcron.create({ ...task, schedule: never })],
    ['ends_at', () => xcron.update({ key: 'reminder' }, { ends_at: never })],
    ['at', () => xcron.skip({ key: 'reminder' }, never)],
    ['from', () => xcron.backfill({ key: 'reminder' }, { from: never, to: new Date() })],
  ] as const) {
    await assert.rejects(call, (error: unknown) => {
      assert.ok(error instanceof XcronError);
      assert.deepEqual(error.errors, [{ path: `/${field}`, message: 'is an invalid Date' }]);
      return error.code === 'validation_failed' && error.message.includes(`/${field} is an invalid Date`);
    });
  }
  assert.deepEqual(node.requests, []);
});

test('report records progress and success, and a later conflicting report fails with report_late', async (t) => {
  const { xcron, api } = await connectTestClient(t, 1);
  const { id } = await xcron.create({
    schedule: '* * * * *',
    callback: CALLBACK,
    completion: 'report',
    deadline: '2h',
  });
  api.clock.advance(60_000);
  api.node.fire(id as TaskId, JOB_ACCEPTED);
  const run = { id: (await xcron.get(id))?.last_run?.id ?? '', token: '1' };
  assert.equal((await xcron.report(run, { status: 'running', progress: 40 })).deadline_at, '2027-01-01T02:01:00.000Z');
  assert.equal((await xcron.report(run, { status: 'succeeded' })).state, 'succeeded');
  const isLate = (error: unknown) => error instanceof XcronError && error.code === 'report_late';
  await assert.rejects(xcron.report(run, { status: 'failed' }), isLate);
});

test('list iterates over the matching tasks, and a rejected create exposes its code and field', async (t) => {
  const { xcron } = await connectTestClient(t);
  for (let number = 0; number < 3; number += 1)
    await xcron.create({ schedule: '@daily', name: `task ${number}`, tags: ['x'], callback: CALLBACK });
  const names: (string | null)[] = [];
  for await (const { name } of xcron.list({ tag: 'x' })) names.push(name);
  assert.deepEqual(names, ['task 0', 'task 1', 'task 2']);
  await assert.rejects(xcron.create({ schedule: 'never', callback: CALLBACK }), (error: unknown) => {
    assert.ok(error instanceof XcronError);
    assert.deepEqual([error.code, error.errors[0]?.path], ['schedule_refused', '/schedule']);
    return true;
  });
});

test('the client fails over from an unreachable node, retries on 503, and creates exactly one task', async (t) => {
  const { api, node } = await connectTestClient(t, 2);
  const unreachableUrl = 'http://127.0.0.1:1';
  const task = await connect({ url: [unreachableUrl, node.url] }).create({ schedule: '@daily', callback: CALLBACK });
  assert.deepEqual([...api.node.tasks.keys()], [task.id]);
  const singleNodeClient = connect({ url: unreachableUrl, timeoutMs: 300 });
  await assert.rejects(
    singleNodeClient.get('1'),
    (error: unknown) => error instanceof XcronError && error.code === 'not_reached',
  );
});

test('a non-idempotent call fails over only if the first node certainly did not receive it', async (t) => {
  const { xcron, node } = await connectTestClient(t);
  const task = await xcron.create({ key: 'report', schedule: '@hourly', callback: CALLBACK });
  const port = await reservePort();
  const nextOf = (first: string) => connect({ url: [first, node.url] });
  assert.equal((await nextOf(`http://127.0.0.1:${port}`).skip(task.id)).next_at, '2027-01-01T02:00:00.000Z');
  // This node may have executed the request and lost only the response.
  const dropping = await startFakeNode(t, ({ url }) => (url === '/livez' ? { status: 200 } : null));
  const requestCount = node.requests.length;
  for (const call of [
    () => nextOf(dropping.url).skip(task.id),
    () => nextOf(dropping.url).update(task.id, { name: 'weekly' }, task.version),
  ])
    await assert.rejects(call, (error: unknown) => error instanceof XcronError && error.code === 'not_reached');
  assert.equal(node.requests.length, requestCount);
});

test('a conditional update fails if the task has changed or another task has taken its key', async (t) => {
  const { xcron } = await connectTestClient(t);
  const named = { key: 'report' };
  const task = { schedule: '@daily', callback: CALLBACK };
  const { task: mine } = await xcron.put('report', task);
  assert.equal((await xcron.update(mine.id, { name: 'a' }, mine.version)).version, 2);
  assert.equal((await xcron.update(named, { name: 'b' }, 2)).version, 3);
  const isRefused = (error: unknown) => error instanceof XcronError && error.code === 'version_mismatch';
  await assert.rejects(xcron.update(named, { name: 'c' }, mine), isRefused);
  await xcron.cancel(named);
  const { task: theirs } = await xcron.put('report', task);
  assert.equal(theirs.version, mine.version);
  await assert.rejects(xcron.update(named, { name: 'c' }, mine), isRefused);
  assert.equal((await xcron.update(named, { name: 'c' }, theirs)).name, 'c');
});

test('the client runs a task with a body override, skips a run and backfills a range', async (t) => {
  const { api, xcron } = await connectTestClient(t, 1);
  const task = { key: 'report' };
  await xcron.create({ ...task, schedule: '@hourly', callback: CALLBACK });
  assert.equal((await xcron.run(task, { body: { day: 1 } })).run_count, 1);
  assert.match((await api.inject('GET', '/v1/tasks/key:report/executions/1')).text, /"body":\{"day":1\}/);
  const at = new Date(Date.UTC(2027, 0, 1, 1));
  for (let attempt = 0; attempt < 2; attempt += 1)
    assert.equal((await xcron.skip(task, at)).next_at, '2027-01-01T02:00:00.000Z');
  const range = { from: new Date(Date.UTC(2026, 10, 1)), to: '2027-01-01T00:00:00Z' };
  assert.deepEqual(await xcron.backfill(task, range), { runs: 1_464, ran_already: 0 });
  assert.deepEqual(await xcron.backfill(task, range), { runs: 0, ran_already: 1_464 });
  assert.deepEqual((await xcron.stopBackfill(task)).backfills, []);
});
