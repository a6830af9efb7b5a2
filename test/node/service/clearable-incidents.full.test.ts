import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import * as fc from 'fast-check';
import { randomizedTest } from '../../support/randomized.ts';
import { startPolledCluster } from './polled-cluster.ts';

const STEPS = [
  'fail',
  'fail',
  'reject',
  'succeed',
  'run',
  'run',
  'stop',
  'stop',
  'cancel',
  'retry',
  'discard',
] as const;
type Step = (typeof STEPS)[number];
const RETRY = { attempts: 10, backoff: '1h', backoff_max: '1h' };

async function start(t: TestContext) {
  const { request, create, poll, take, toResult, clock } = await startPolledCluster(t, ['n1']);
  const get = async (path: string) => (await request('GET', `/v1/${path}`)).json;
  /** A command may be refused, and a worker may find no job. */
  async function apply(id: string, step: Step, run = 1): Promise<unknown> {
    if (step === 'cancel') return request('DELETE', `/v1/tasks/${id}`);
    if (step === 'run') return request('POST', `/v1/tasks/${id}/run`);
    if (step === 'stop' || step === 'retry' || step === 'discard')
      return request('POST', `/v1/tasks/${id}/executions/${run}/${step === 'stop' ? 'cancel' : step}`);
    const { jobs } = await poll({ take: 1, waitMs: 100 });
    return poll({ results: jobs.map((job) => toResult(job, { fail: 500, reject: 422, succeed: 204 }[step])) });
  }
  async function createRetrying(fields: object = {}): Promise<string> {
    const id = await create({ name: 'mail:send', retry: RETRY, ...fields });
    await poll({ results: [toResult(await take(), 500)] });
    return id;
  }
  const readHealth = async (id: string) => ({
    health: (await get(`tasks/${id}`)).health,
    incidents: (await get('health')).incidents.length,
    listed: (await get('tasks?failing=true')).items.length,
  });
  return { get, apply, createRetrying, readHealth, clock };
}

const CLEARED = { health: 'healthy', incidents: 0, listed: 0 };
const FAILING = { health: 'failing', incidents: 1, listed: 1 };

randomizedTest('after any mix of commands, stop, discard and cancel clear every incident', async (t) => {
  const { get, apply, createRetrying, readHealth, clock } = await start(t);
  const kinds = fc.constantFrom(
    {},
    { expect: { within: '1m' } },
    { schedule: '@every 5s' },
    { schedule: '@every 5s', max_runs: 2 },
  );
  const steps = fc.array(fc.tuple(fc.constantFrom(...STEPS), fc.integer({ min: 1, max: 3 })), { maxLength: 12 });
  const property = fc.property(kinds, steps, async (fields, history) => {
    const id = await createRetrying(fields);
    await clock.advance('expect' in fields ? 65_000 : 6_000);
    assert.equal((await readHealth(id)).health, 'expect' in fields ? 'overdue' : 'failing');
    for (const [step, run] of history) await apply(id, step, run);
    for (const { run } of (await get(`tasks/${id}/executions`)).items)
      for (const step of ['stop', 'discard'] as const) await apply(id, step, run);
    if ('schedule' in fields) await apply(id, 'cancel');
    assert.deepEqual(await readHealth(id), CLEARED);
  });
  // The cases share a node, so an incident that remains would mislead the shrinking.
  await fc.assert(property, { numRuns: 100, endOnFailure: true });
});

test('a stop clears neither a schedule nor the dead letter of another run', async (t) => {
  const { apply, createRetrying, readHealth } = await start(t);
  const schedule = await createRetrying({ schedule: '@every 9s' });
  await apply(schedule, 'stop');
  assert.deepEqual(await readHealth(schedule), FAILING);
  await apply(schedule, 'cancel');
  const job = await createRetrying();
  for (const step of ['retry', 'reject', 'run', 'fail'] as const) await apply(job, step);
  await apply(job, 'stop', 2);
  assert.deepEqual(await readHealth(job), FAILING);
  await apply(job, 'discard');
  assert.deepEqual(await readHealth(job), CLEARED);
});

test('a stopped job counts as cancelled until it runs again, whether it was stopped before or after the first count', async (t) => {
  const { get, apply, createRetrying, readHealth } = await start(t);
  const readCounts = async () => (await get('job-types')).items[0].counts;
  const first = await createRetrying();
  await apply(first, 'stop');
  assert.deepEqual(await readHealth(first), CLEARED);
  assert.partialDeepStrictEqual(await readCounts(), { completed: 0, cancelled: 1 });
  await apply(await createRetrying(), 'stop');
  assert.partialDeepStrictEqual(await readCounts(), { completed: 0, cancelled: 2 });
  for (const step of ['run', 'succeed'] as const) await apply(first, step);
  assert.partialDeepStrictEqual(await readCounts(), { completed: 1, cancelled: 1 });
});
