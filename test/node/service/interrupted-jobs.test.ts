import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatIncident } from '../../../src/tasks/health/incident-title.ts';
import { startPolledCluster } from './polled-cluster.ts';

test('a job that a stopping worker has interrupted runs again without using an attempt', async (t) => {
  const { create, take, poll, toResult, readRun } = await startPolledCluster(t);
  const id = await create({ retry: { attempts: 1 } });
  const result = { ...toResult(await take(), 500), isInterrupted: true } as const;
  await poll({ results: [result] });
  const second = await take();
  // A late copy of the result does not end the next attempt.
  await poll({ results: [result] });
  await poll({ results: [toResult(second)] });
  const { state, failures, attempts } = await readRun(id);
  assert.deepEqual([state, failures, attempts.length], ['succeeded', 0, 2]);
  // Clients know a closed list of values for `deferred`.
  assert.deepEqual([attempts[0].result, attempts[0].interrupted, attempts[0].deferred], ['withheld', true, undefined]);
});

test('a job that outlasts every worker is failing, until its handler ends by itself', async (t) => {
  const { create, take, poll, toResult, request } = await startPolledCluster(t, ['n1']);
  const id = await create({ name: 'mail:send', retry: { attempts: 1 } });
  const get = async (path: string) => (await request('GET', `/v1/${path}`)).json;
  const readTitles = async () => (await get('health')).incidents.map(formatIncident);
  const titles = ['Jobs failing: mail:send (repeatedly interrupted by stopping workers)'];
  let job = await take();
  for (let count = 1; count <= 25; count += 1) {
    await poll({ results: [{ ...toResult(job, 500), isInterrupted: true }] });
    assert.partialDeepStrictEqual(await get(`jobs/${id}`), { attempt: 0, interruptions: Math.min(count, 20) });
    assert.deepEqual(await readTitles(), count < 3 ? [] : titles, 'while the job waits');
    job = await take();
    assert.deepEqual(await readTitles(), count < 3 ? [] : titles, 'while the job runs');
  }
  const cause = { kind: 'failed_runs', name: 'xcron://mail', interrupted: true };
  assert.partialDeepStrictEqual(await get(`tasks/${id}`), { health: 'failing', health_cause: cause });

  await poll({ results: [{ ...toResult(job, 503), isDeferred: true, retryAfterMs: 1_000 }] });
  assert.deepEqual([await readTitles(), (await get(`jobs/${id}`)).interruptions], [[], undefined]);
});

test('an at_most_once job that a stopping worker has interrupted fails', async (t) => {
  const { create, take, poll, toResult, readRun } = await startPolledCluster(t);
  const id = await create({ delivery: 'at_most_once' });
  await poll({ results: [{ ...toResult(await take(), 500), isInterrupted: true }] });
  assert.deepEqual((await poll({ take: 1, waitMs: 5_000 })).jobs, []);
  assert.equal((await readRun(id)).state, 'failed');
});

test('J2: an instant has started after an interruption', async (t) => {
  const { clock, take, poll, toResult, request } = await startPolledCluster(t, ['n1']);
  const json = { jobs: [{ app: 'mail', job: 'send', key: 'k', at: new Date(clock.nowMs()).toISOString() }] };
  const [{ id }] = (await request('POST', '/v1/jobs', { json })).json.items;
  await poll({ results: [{ ...toResult(await take(), 500), isInterrupted: true }] });
  await request('DELETE', `/v1/tasks/${id}`);
  await request('POST', '/v1/jobs', { json });
  assert.deepEqual((await poll({ take: 1, waitMs: 10_000 })).jobs, []);
});
