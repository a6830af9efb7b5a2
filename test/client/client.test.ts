import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { connect, type Task, type Xcron, XcronError } from '../../src/client/client.ts';
import type { TaskId } from '../../src/tasks/task.ts';
import { problemResponse, startFakeNode } from '../cli/running.ts';
import { JOB_ACCEPTED, responseOutcome } from '../tasks/scenario.ts';
import { connected } from './connected.ts';

const CALLBACK = { url: 'http://127.0.0.1:9000/run', body: { kind: 'reminder' } };

test('a reminder is put, moved, found, paused and cancelled by its key', async (t) => {
  const { xcron } = await connected(t);
  const task = { schedule: new Date(Date.UTC(2030, 0, 1)), callback: CALLBACK };
  assert.equal((await xcron.put('order 7/ä', task)).result, 'created');
  assert.equal((await xcron.put('order 7/ä', task)).result, 'unchanged');
  const moved = await xcron.put('order 7/ä', { ...task, schedule: new Date(Date.UTC(2031, 0, 1)) });
  assert.deepEqual([moved.result, moved.task.next_at], ['changed', '2031-01-01T00:00:00.000Z']);
  assert.equal((await xcron.pause({ key: 'order 7/ä' })).state, 'paused');
  assert.equal((await xcron.resume(moved.task.id)).state, 'scheduled');
  assert.equal((await xcron.cancel({ key: 'order 7/ä' })).state, 'cancelled');
  assert.equal(await xcron.get({ key: 'nobody' }), null);
});

test('each namespace has its own keys, and a list without one names that of each task', async (t) => {
  const { xcron, node } = await connected(t);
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

test('a wrong namespace is refused at once, and a node that knows none says so', async (t) => {
  for (const namespace of ['', '..', 'a/b', 'bär']) assert.throws(() => connect({ namespace }), /is not a namespace/);
  const old = await startFakeNode(t, () => problemResponse(404, 'route_not_found', 'this path does not exist'));
  await assert.rejects(connect({ url: old.url, namespace: 'mail' }).get({ key: 'a' }), /knows no namespaces/);
});

test('a cancel may be repeated, as after a lost answer, and leaves a task that is over as it is', async (t) => {
  const { xcron, api } = await connected(t);
  const key = 'order 7/ä';
  const seen = ({ id, state }: Task) => [id, state];
  const { task } = await xcron.put(key, { schedule: '@daily', callback: CALLBACK });
  for (let times = 0; times < 2; times += 1)
    assert.deepEqual(seen(await xcron.cancel({ key })), [task.id, 'cancelled']);
  const { task: next } = await xcron.put(key, { schedule: new Date(api.clock.nowMs()), callback: CALLBACK });
  api.node.fire(next.id as TaskId, responseOutcome(200));
  assert.deepEqual(seen(await xcron.cancel({ key })), [next.id, 'completed']);
  const isUnknown = (error: unknown) => error instanceof XcronError && error.code === 'task_not_found';
  await assert.rejects(xcron.cancel({ key: 'nobody' }), isUnknown);
});

test('an invalid date is named before anything is sent, and not turned into null', async (t) => {
  const { xcron, node } = await connected(t);
  const [never, task] = [new Date('tomorrow'), { schedule: '@daily', callback: CALLBACK }];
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

test('a program that has accepted a run reports how it ends, and hears that it is too late', async (t) => {
  const { xcron, api } = await connected(t, 1);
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

test('a list is read page by page, and a refusal names its code and field', async (t) => {
  const { xcron } = await connected(t);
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

test('where nobody leads, and where a node is away, it goes on with the next and creates one task', async (t) => {
  const { api, node } = await connected(t, 2);
  const away = 'http://127.0.0.1:1';
  const task = await connect({ url: [away, node.url] }).create({ schedule: '@daily', callback: CALLBACK });
  assert.deepEqual([...api.node.tasks.keys()], [task.id]);
  const alone = connect({ url: away, timeoutMs: 300 });
  await assert.rejects(alone.get('1'), (error: unknown) => error instanceof XcronError && error.code === 'not_reached');
});

test('a call that counts twice is repeated only if nobody took the first one', async (t) => {
  const { xcron, node } = await connected(t);
  const task = await xcron.create({ key: 'report', schedule: '@hourly', callback: CALLBACK });
  const closed = createServer();
  await new Promise<void>((listens) => closed.listen(0, '127.0.0.1', listens));
  const { port } = closed.address() as AddressInfo;
  await new Promise((ends) => closed.close(ends));
  const nextOf = (first: string) => connect({ url: [first, node.url] });
  assert.equal((await nextOf(`http://127.0.0.1:${port}`).skip(task.id)).next_at, '2027-01-01T02:00:00.000Z');
  // This one may have done it, and only its answer was lost.
  const silent = await startFakeNode(t, ({ url }) => (url === '/livez' ? { status: 200 } : null));
  const asked = node.requests.length;
  for (const call of [
    () => nextOf(silent.url).skip(task.id),
    () => nextOf(silent.url).update(task.id, { name: 'weekly' }, task.version),
  ])
    await assert.rejects(call, (error: unknown) => error instanceof XcronError && error.code === 'not_reached');
  assert.equal(node.requests.length, asked);
});

test('an update of what was read is refused if the task has changed, or another one has its key', async (t) => {
  const { xcron } = await connected(t);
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

test('runs by hand: one with another body, the next one skipped, and a range in the past', async (t) => {
  const { api, xcron } = await connected(t, 1);
  const task = { key: 'report' };
  await xcron.create({ ...task, schedule: '@hourly', callback: CALLBACK });
  assert.equal((await xcron.run(task, { body: { day: 1 } })).run_count, 1);
  assert.match((await api.inject('GET', '/v1/tasks/key:report/executions/1')).text, /"body":\{"day":1\}/);
  const at = new Date(Date.UTC(2027, 0, 1, 1));
  for (let asked = 0; asked < 2; asked += 1)
    assert.equal((await xcron.skip(task, at)).next_at, '2027-01-01T02:00:00.000Z');
  const range = { from: new Date(Date.UTC(2026, 10, 1)), to: '2027-01-01T00:00:00Z' };
  assert.deepEqual(await xcron.backfill(task, range), { runs: 1_464, ran_already: 0 });
  assert.deepEqual(await xcron.backfill(task, range), { runs: 0, ran_already: 1_464 });
  assert.deepEqual((await xcron.stopBackfill(task)).backfills, []);
});
