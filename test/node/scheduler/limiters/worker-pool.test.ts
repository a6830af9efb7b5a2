import assert from 'node:assert/strict';
import { test } from 'node:test';
import { createPools, key } from './pool-fixture.ts';

const mail = key('xcron://shop', { jobType: 'mail' });
const request = (to = mail) => ({ key: to, nodeId: 'n1', dueAtMs: 0, isPreclaim: false });

test('all job types, limits and lanes of an app share its slots', () => {
  const { workerPool, freed } = createPools();
  const slot = workerPool.acquire(request({ ...mail, jobType: 'export', limit: 'slow' }));
  workerPool.acquire(request({ ...mail, lane: 'failing' }));
  assert.deepEqual([workerPool.free(mail), workerPool.free(key('xcron://wiki'))], [1, 3]);
  workerPool.release(slot);
  assert.deepEqual([workerPool.free(mail), freed], [2, ['xcron://shop']]);
});

test('a job type has only the slots of the workers that declare it', () => {
  const { workerPool } = createPools({ workers: { of: (_app, jobType) => (jobType === 'mail' ? 1 : 5) } });
  assert.deepEqual([workerPool.free(mail), workerPool.concurrencyOf(mail)], [1, 5]);
});

test('Q10: jobs are prefetched only if they are quick, and no slow job or job that needs a free slot waits', () => {
  const workers = { prefetchOf: () => 10, isQuick: (_app, jobType) => jobType === 'mail' };
  const free = (to, queues = {}, limits = {}) => createPools({ workers, queues, limits }).workerPool.free(to);
  const waiting = (other) => ({ hasSlowJobs: (_app, matches) => matches(other) });
  const slow = { ...mail, jobType: 'export' };
  assert.deepEqual([free(mail), free(mail, waiting(mail))], [13, 13]);
  assert.deepEqual([free(slow), free(mail, waiting(slow))], [3, 3]);
  assert.deepEqual([free({ ...mail, needsFreeSlot: true }), free(mail, { needsFreeSlot: () => true })], [3, 3]);
  // This slow job waits for its limit, not for a slot.
  const { workerPool, limits } = createPools({
    workers,
    queues: waiting({ ...slow, limit: 'one' }),
    limits: { one: { concurrency: 1 } },
  });
  limits.countJob('one', 1);
  assert.equal(workerPool.free(mail), 13);
});

test('the failing lane gets half of the slots, unless all workers poll', () => {
  const free = (isPolled) =>
    createPools({ workers: { of: () => 8, hasOnlyPollingWorkers: () => isPolled } }).workerPool.free({
      ...mail,
      lane: 'failing',
    });
  assert.deepEqual([free(false), free(true)], [4, 8]);
});
