import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatSecretReference } from '../../../src/tasks/callbacks/redact-secrets.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import { API_SECRET } from '../../harness/memory-cluster.ts';
import { startPolledCluster as start } from './polled-cluster.ts';

test('a job that outlasts its timeout and a failover runs once', async (t) => {
  const { create, take, work, loseLeader, poll, toResult, readRun } = await start(t);
  const id = await create({ delivery: 'at_most_once' });
  const job = await take();
  assert.deepEqual([job.path, job.leaseMs, job.headers['xcron-attempt']], ['/send', 3_000, '1']);
  await loseLeader();
  assert.equal(await work(job, 8_000), false);
  await poll({ results: [toResult(job)] });
  const { state, attempts } = await readRun(id);
  assert.deepEqual([state, attempts.length], ['succeeded', 1]);
});

test('a job that kills its worker uses up its attempts, with or without a heartbeat', async (t) => {
  const { create, take, work, clock, readRun } = await start(t);
  const id = await create({ retry: { attempts: 2 } });
  await take();
  const second = await take();
  assert.equal(second.headers['xcron-attempt'], '2');
  await work(second, 2_000);
  await clock.advance(4_000);
  const { state, attempts } = await readRun(id);
  assert.deepEqual([state, ...attempts.map(({ error }) => error)], ['failed', 'job_silent', 'job_silent']);
});

test('a lost response and a released job are no attempts', async (t) => {
  const { create, take, lastId, poll, toResult, readRun } = await start(t);
  const id = await create({ delivery: 'at_most_once' });
  await take();
  const second = await take({ lost: [lastId()] });
  const third = await take({ released: [second.lease] });
  assert.equal(third.headers['xcron-attempt'], '1');
  // Only the result of the current lease counts.
  await poll({ results: [toResult(second, 500), toResult(third)] });
  assert.equal((await readRun(id)).state, 'succeeded');
});

test('the deadline ends an attempt whose worker keeps sending heartbeats', async (t) => {
  const { create, take, work, clock, readRun } = await start(t);
  const id = await create({ deadline: '5s', retry: { attempts: 1 } });
  const job = await take();
  assert.deepEqual([await work(job, 4_000), await work(job, 2_000)], [false, true]);
  await clock.advance(500);
  const { state, attempts } = await readRun(id);
  assert.deepEqual([state, attempts[0].error], ['failed', 'total_timeout']);
});

test('a cancellation ends the poll that lists the job', async (t) => {
  const { create, take, poll, request, clock } = await start(t);
  const id = await create({ timeout: '30s' });
  const { lease } = await take();
  const sinceMs = clock.nowMs();
  const [{ stop }] = await Promise.all([
    poll({ running: [lease], waitMs: 10_000 }),
    request('DELETE', `/v1/tasks/${id}`),
  ]);
  assert.deepEqual(stop, [lease]);
  assert.ok(clock.nowMs() - sinceMs < 5_000);
});

test('overlap: replace stops the job of a worker that has no free slot', async (t) => {
  const { create, take, work, toResult } = await start(t);
  await create({ schedule: '@every 5s', overlap: 'replace' });
  const first = await take();
  assert.equal(await work(first, 7_000), true);
  const second = await take({ results: [toResult(first, 500)] });
  assert.notEqual(second.headers['webhook-id'], first.headers['webhook-id']);
});

test('a named limit counts jobs until their results arrive', async (t) => {
  const { create, take, poll, toResult, request } = await start(t);
  assert.equal((await request('POST', '/v1/cluster/set-limit', { json: { name: 'db', concurrency: 1 } })).status, 200);
  for (let count = 0; count < 2; count += 1) await create({ limit: 'db', timeout: '30s' });
  const first = await take({ take: 4 });
  assert.deepEqual((await poll({ take: 3, waitMs: 1_000, running: [first.lease] })).jobs, []);
  await take({ results: [toResult(first)] });
});

test('prefetched jobs are not delivered after their tasks are paused', async (t) => {
  const { create, take, poll, toResult, request } = await start(t);
  for (let count = 0; count < 20; count += 1) await create({ timeout: '30s' });
  let job = await take();
  for (let count = 0; count < 8; count += 1) job = await take({ results: [toResult(job)] });
  assert.equal((await request('POST', '/v1/cluster/pause', { json: {} })).status, 200);
  assert.deepEqual((await poll({ take: 20, waitMs: 500, results: [toResult(job)] })).jobs, []);
});

test('a poll can list a thousand leases, and gets forged ones back in stop', async (t) => {
  const { request } = await start(t);
  const running = Array.from({ length: 1_000 }, (_, at) => `1-1.${at}.1.forged`);
  const response = await request('POST', '/v1/receivers/mail/poll', { json: { id: 'a', running, wait_ms: 5_000 } });
  assert.deepEqual(response.json, { jobs: [], stop: running });
  const tooMany = await request('POST', '/v1/receivers/mail/poll', { json: { id: 'b', running: [...running, 'x'] } });
  assert.equal(tooMany.json.code, 'validation_failed');
});

test('a shorter timeout does not shorten the lease of a running job', async (t) => {
  const { create, take, work, request } = await start(t);
  const id = await create();
  const job = await take();
  assert.equal((await request('PATCH', `/v1/tasks/${id}`, { json: { timeout: '1s' } })).status, 200);
  assert.equal(await work(job, 8_000, 1_400), false);
});

test('a renewal that is committed after the end of the lease keeps the job', async (t) => {
  const { create, take, work, clock, cluster, pollAt, muteLeader } = await start(t);
  const id = await create();
  const job = await take();
  await work(job, 2_000);
  const expiresAtMs = (await cluster.leader()?.state.readExecution(id as TaskId, 1))?.nextAttemptAtMs ?? 0;
  await clock.advance(expiresAtMs - 100 - clock.nowMs());
  await pollAt(muteLeader(200), { running: [job.lease] });
  assert.equal(await work(job, 2_000), false);
});

test('the deadline runs from when the job is handed out', async (t) => {
  const { create, take, poll, clock, pollAt, muteLeader } = await start(t);
  await create({ timeout: '30s' });
  await take();
  await create({ deadline: '2s' });
  const polled = await pollAt(muteLeader(300), { take: 1, waitMs: 5_000 });
  const running = polled.outcome === 'polled' ? polled.jobs.map(({ lease }) => lease) : [];
  assert.equal(running.length, 1);
  await clock.advance(1_850);
  assert.deepEqual((await poll({ running })).stop, []);
});

test('a leader without a majority neither stops an unknown lease nor acknowledges its result', async (t) => {
  for (const list of ['running', 'results']) {
    const { pollAt, muteLeader, toResult } = await start(t);
    const lease = '1-1.1.1.unknown';
    const fields = list === 'running' ? { running: [lease] } : { results: [toResult({ lease })] };
    assert.equal((await pollAt(muteLeader(), fields)).outcome, 'unavailable', list);
  }
});

test('a node that has not applied a task yet still redacts its secrets from a result', async (t) => {
  const { create, cluster, clock, pollAt, toResult, request } = await start(t);
  const leader = cluster.leader();
  const lagging = cluster.nodes().find((node) => node !== leader);
  assert.ok(leader && lagging);
  cluster.network.cut(leader.self, lagging.self);
  const reference = formatSecretReference('api');
  const id = await create({ callback: { url: 'xcron://mail/send', headers: { 'x-key': reference } } });
  const polled = await pollAt(leader, { take: 1, waitMs: 1_000 });
  const [job] = polled.outcome === 'polled' ? polled.jobs : [];
  assert.equal(job?.headers['x-key'], API_SECRET);
  clock.setTimer(20, () => cluster.network.heal());
  const results = [{ ...toResult(job), excerpt: API_SECRET, output: `"${API_SECRET}"` }];
  if ((await pollAt(lagging, { results })).outcome === 'unavailable') await pollAt(lagging, { results });
  const { result, attempts } = (await request('GET', `/v1/tasks/${id}/executions/1`)).json;
  assert.ok(!JSON.stringify(attempts).includes(API_SECRET));
  assert.equal(result, reference);
});

test('jobs whose bodies grow as JSON reach a worker that polls at a follower', async (t) => {
  const { create, poll } = await start(t);
  const callback = { url: 'xcron://mail/send', body: '\u0001'.repeat(20_000) };
  for (let count = 0; count < 6; count += 1) await create({ timeout: '30s', callback });
  let received = 0;
  for (let count = 0; count < 6; count += 1) received += (await poll({ take: 6, waitMs: 1_000 })).jobs.length;
  assert.equal(received, 6);
});

test('a lease that a poll lists many times is renewed once', async (t) => {
  const { create, take, clock, cluster, request } = await start(t);
  await create();
  const { lease } = await take();
  await clock.advance(1_000);
  await request('POST', '/v1/receivers/mail/poll', { json: { id: 'a', running: Array(100).fill(lease) } });
  await clock.advance(100);
  assert.equal(
    cluster
      .leader()
      ?.entries()
      .join()
      .match(/JobAwaited/g)?.length,
    1,
  );
});

test('a secret is redacted from a result after an edit has removed it from the task', async (t) => {
  const { create, take, poll, toResult, readRun, request } = await start(t);
  const reference = formatSecretReference('api');
  const id = await create({ callback: { url: 'xcron://mail/send', headers: { 'x-key': reference } } });
  const job = await take();
  const json = { callback: { headers: { 'x-key': null } } };
  assert.equal((await request('PATCH', `/v1/tasks/${id}`, { json })).status, 200);
  await poll({ results: [{ ...toResult(job, 422), excerpt: API_SECRET }] });
  assert.equal((await readRun(id)).attempts[0].excerpt, reference);
});

test('a named limit counts a running job across renewals and failovers', async (t) => {
  const { create, take, poll, toResult, request, loseLeader } = await start(t);
  assert.equal((await request('POST', '/v1/cluster/set-limit', { json: { name: 'db', concurrency: 1 } })).status, 200);
  for (let count = 0; count < 2; count += 1) await create({ limit: 'db', timeout: '8s' });
  const first = await take({ take: 4 });
  for (let count = 0; count < 10; count += 1) {
    if (count % 5 === 0) await loseLeader();
    const { jobs, stop } = await poll({ take: 3, waitMs: 1_000, running: [first.lease] });
    assert.deepEqual([jobs, stop], [[], []]);
  }
  await take({ results: [toResult(first)] });
});

test('no more jobs are claimed for a poll than fit into its response', async (t) => {
  const { create, poll, take, readRun } = await start(t);
  await create({ timeout: '30s' });
  await take();
  const callback = { url: 'xcron://mail/send', body: 'x'.repeat(60_000) };
  const ids = [];
  for (let count = 0; count < 9; count += 1) ids.push(await create({ timeout: '30s', callback }));
  for (let left = ids.length; left > 0;) left -= (await poll({ take: 9, waitMs: 1_000 })).jobs.length;
  for (const id of ids) assert.equal((await readRun(id)).attempts.length, 1);
});
