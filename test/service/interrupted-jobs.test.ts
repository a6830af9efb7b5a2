import assert from 'node:assert/strict';
import { test } from 'node:test';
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
  // Released clients know a closed list of values for `deferred`.
  assert.deepEqual([attempts[0].result, attempts[0].interrupted, attempts[0].deferred], ['withheld', true, undefined]);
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
