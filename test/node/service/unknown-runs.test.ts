import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPolledCluster } from './polled-cluster.ts';

/** A worker takes an `at_most_once` run, and is never heard from again. */
async function startUnknownRun(t: TestContext) {
  const served = await startPolledCluster(t, ['n1']);
  const id = await served.create({ delivery: 'at_most_once' });
  await served.work(await served.take(), 1_000);
  const readHealth = async () => {
    await served.advanceTo(served.clock.nowMs() + 60_000);
    const { json } = await served.request('GET', '/v1/health');
    const failing = await served.request('GET', '/v1/tasks?failing=true');
    return { incidents: json.incidents.length, failing: failing.json.items.length };
  };
  assert.deepEqual(await readHealth(), { incidents: 1, failing: 1 });
  assert.equal((await served.readRun(id)).state, 'unknown');
  return { ...served, id, readHealth };
}

test('an unknown run can be discarded, which ends its incident and sends nothing', async (t) => {
  const { request, poll, id, readHealth } = await startUnknownRun(t);
  const discard = () => request('POST', `/v1/tasks/${id}/executions/1/discard`);
  assert.equal((await discard()).status, 200);
  assert.deepEqual(await readHealth(), { incidents: 0, failing: 0 });
  assert.deepEqual((await poll({ take: 1 })).jobs, []);
  assert.equal((await discard()).json.code, 'run_not_failed');
});

test('a discard of all dead letters leaves an unknown run, and running its task again ends its incident', async (t) => {
  const { request, poll, take, toResult, id, readHealth } = await startUnknownRun(t);
  const discarded = await request('POST', '/v1/dead-letters/discard', { json: { filter: { all: true } } });
  assert.equal(discarded.json.matched, 0);
  await request('POST', `/v1/tasks/${id}/run`);
  await poll({ results: [toResult(await take())] });
  assert.deepEqual(await readHealth(), { incidents: 0, failing: 0 });
});
