import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPolledCluster } from '../../node/service/polled-cluster.ts';
import { runCliInProcess, startFakeNode } from '../cli-harness.ts';

async function start(t: TestContext) {
  const served = await startPolledCluster(t, ['n1']);
  const { request, create, poll, take, toResult } = served;
  await request('POST', '/v1/jobs', {
    json: { jobs: [{ app: 'mail', job: 'send', options: { retry: { attempts: 1 } } }] },
  });
  await poll({ results: [{ ...toResult(await take(), 500), excerpt: 'mailbox is full' }] });
  const once = await create({ name: 'first', schedule: '2028-01-01T00:00:00Z' });
  const daily = await create({ name: 'nightly', schedule: '@daily', retry: { attempts: 1 }, tags: ['ops'] });
  let queue: Promise<unknown> = Promise.resolve();
  const { url } = await startFakeNode(t, async ({ url: path }) => {
    // Each request advances the clock, so they take turns.
    const response = queue.then(() => request('GET', path));
    queue = response;
    const { status, text } = await response;
    return { status, body: text };
  });
  const run = (command: string, width?: number) => runCliInProcess(command.split(' '), { XCRON_SERVER: url }, width);
  const read = async (path: string) => (await request('GET', `/v1/${path}`)).json;
  return { ...served, run, read, once, daily };
}

test('a terminal shows schedules first and sums one-time work, and a pipe lists every task', async (t) => {
  const { run, create, clock } = await start(t);
  for (let count = 1; count < 20; count += 1) await create({ name: 'later' });
  await clock.advance(1_000);
  assert.match((await run('task list', 160)).out, /nightly.*\nJOB .*mail:send.*first.*later/s);
  assert.doesNotMatch((await run('report', 160)).out, /One-time HTTP/);
  await create({ name: 'later' });
  await clock.advance(1_000);
  const { out } = await run('task list', 160);
  assert.match(out, /nightly.*mail:send.*One-time HTTP tasks: /s);
  assert.doesNotMatch(out, /later/);
  for (const plain of [await run('task list'), await run('task list --all', 160)])
    assert.match(plain.out, /mail:send.*first.*nightly.*later/s);
  assert.match((await run('status', 160)).out, /Schedules: .* 1 healthy\nOne-time jobs: .* 1 failing.*\nOne-time HTTP/);
  assert.match((await run('status', 160)).err, /mail:send.* failed: mailbox is full/);
  assert.match((await run('status')).out, /^Tasks: 0 overdue · 1 failing/m);
  const report = await run('report', 160);
  assert.match(report.out, /One-time HTTP tasks +20 .*22 tasks and 1 job type/s);
  assert.deepEqual([report.code, (await run('report --recurring')).code], [5, 0]);
});

test('bulk actions, counts and next runs distinguish the kinds', async (t) => {
  const { request, read, create, once, daily } = await start(t);
  const hourly = await create({ name: 'mail:send', schedule: '@hourly' });
  const listIds = async (path: string) => (await read(path)).items.map(({ task }) => task.id);
  assert.deepEqual(await listIds('schedule/upcoming'), [hourly, daily]);
  assert.deepEqual(await listIds('report?recurring=false&one_time_jobs=false'), [once]);
  await request('POST', '/v1/tasks/bulk/cancel', { json: { filter: { recurring: true, app: 'mail' } } });
  await request('POST', '/v1/tasks/bulk/pause', { json: { filter: { recurring: false, one_time_jobs: false } } });
  assert.deepEqual(await listIds('schedule/upcoming'), [daily]);
  const { kinds } = await read('health');
  assert.deepEqual([kinds.schedules.healthy, kinds.one_time_jobs.failing, kinds.one_time_http.paused], [1, 1, 1]);
});
