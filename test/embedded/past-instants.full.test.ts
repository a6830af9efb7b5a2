import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startRestartableNode } from './restartable-node.ts';

const HOUR_AGO = '2027-03-01T11:00:00.000Z';
const LAST_YEAR = '2026-02-01T00:00:00.000Z';

async function setUp(t: TestContext) {
  const { clock, target, url } = await startRestartableNode(t, '2027-03-01T12:00:00Z');
  const calls: string[] = [];
  target.respond = ({ path }) => {
    calls.push(path);
    return 204;
  };
  const request = async (method: string, path: string, body?: object) => {
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${url()}/v1/tasks${path}`, { method, headers, body: JSON.stringify(body) ?? null });
    return response.json();
  };
  const callback = { url: `${target.url}/a` };
  const put = async (schedule: string, ifPast?: string, fields: object = {}) => {
    const task = await request('PUT', '/key:k', { schedule, if_past: ifPast, callback, ...fields });
    await clock.advance('1s');
    return task;
  };
  return { clock, target, calls, callback, request, put };
}

test('if_past "run" runs a past instant once, however often it is put, and also after the purge', async (t) => {
  const { clock, calls, request, put } = await setUp(t);
  assert.equal((await put(HOUR_AGO)).code, 'instant_past');
  assert.equal((await put(HOUR_AGO, 'later')).code, 'validation_failed');
  await put(HOUR_AGO, 'run', { misfire: 'skip' });
  const { state, last_run: run } = await put(HOUR_AGO, 'run', { name: 'renamed' });
  assert.deepEqual([state, run.state, run.scheduled_at], ['completed', 'succeeded', HOUR_AGO]);
  await clock.advance('8d');
  assert.equal((await request('GET', '/key:k')).code, 'task_not_found');
  assert.equal((await put(HOUR_AGO, 'run')).over, true);
  assert.equal(calls.length, 1);
});

test('if_past "skip" completes a new or moved task without a run, and does not affect a future instant', async (t) => {
  const { clock, calls, request, put } = await setUp(t);
  assert.equal((await put(HOUR_AGO, 'skip')).state, 'completed');
  assert.equal((await put(HOUR_AGO, 'run')).state, 'completed');
  assert.equal((await put('2027-03-01T13:00:00Z', 'skip')).state, 'scheduled');
  const moved = await request('PATCH', '/key:k', { schedule: '2027-03-01T10:00:00Z', if_past: 'skip' });
  assert.deepEqual([moved.state, moved.next_at], ['completed', null]);
  await clock.advance('2h');
  assert.deepEqual(calls, []);
});

test('a task that moves to an instant before its last run gets a new run id, and that run can be retried', async (t) => {
  const { clock, target, request, put } = await setUp(t);
  await put(HOUR_AGO, 'run');
  await put(LAST_YEAR, 'run');
  target.respond = () => 422;
  await put(HOUR_AGO, 'run');
  await put(HOUR_AGO, 'run');
  const { items } = await request('GET', '/key:k/executions');
  assert.equal(items.length, 3);
  assert.equal(new Set(items.map(({ id }: { id: string }) => id)).size, 3);
  target.respond = () => 204;
  await request('POST', '/key:k/executions/3/retry', {});
  await clock.advance('1s');
  assert.equal((await request('GET', '/key:k')).last_run.state, 'succeeded');
});

test('a bulk write accepts if_past, and a task without a key runs even if its instant is very old', async (t) => {
  const { clock, calls, callback, request } = await setUp(t);
  const tasks = [
    { schedule: LAST_YEAR, if_past: 'run', callback },
    { schedule: HOUR_AGO, if_past: 'skip', callback },
    { schedule: '@daily', if_past: 'skip', callback },
  ];
  const { items } = await request('POST', '/bulk', { tasks });
  await clock.advance('1s');
  const states = items.map(async ({ task_id: id }: { task_id: string }) => (await request('GET', `/${id}`)).state);
  assert.deepEqual(await Promise.all(states), ['completed', 'completed', 'scheduled']);
  assert.equal(calls.length, 1);
});
