import assert from 'node:assert/strict';
import { test } from 'node:test';
import { WorkerRegistry } from '../../../../src/node/delivery/polling/worker-registry.ts';
import { createManualClock } from '../../../api/http/manual-clock.ts';
import { createWorkerPoll } from '../../../support/worker-poll-fixture.ts';

const poll = createWorkerPoll({ receiver: 'shop', worker: 'w', concurrency: 2, take: 1 });

test('a silent process is listed as disconnected for five minutes, and until its leases end', async () => {
  const time = createManualClock();
  const clock = { ...time, monotonicMs: time.nowMs };
  const registry = new WorkerRegistry(clock);
  const show = () => registry.list().map(({ isConnected, jobs, leases }) => [isConnected, jobs, leases.length]);
  const first = registry.recordPoll({ ...poll, jobs: ['mail'] });
  first.addLease('lease', { taskId: '1', run: 1, attempt: 1 });
  const heartbeat = registry.recordPoll({ ...poll, take: 0 });
  first.end(1);
  clock.advance(25_000);
  assert.deepEqual(show(), [[true, ['mail'], 1]]);
  heartbeat.end(1);
  clock.advance(15_000);
  await registry.forgetAbandonedLeases(async () => false);
  assert.deepEqual(show(), [[false, ['mail'], 1]]);
  clock.advance(300_000);
  await registry.forgetAbandonedLeases(async () => true);
  assert.deepEqual(show(), [[false, ['mail'], 1]]);
  await registry.forgetAbandonedLeases(async () => false);
  assert.deepEqual(show(), []);
});

test('past the limit, the process that was silent longest is forgotten', () => {
  const registry = new WorkerRegistry(createManualClock());
  for (const id of [...Array(10_000).keys(), 0, 10_000]) registry.recordPoll({ ...poll, worker: `${id}` }).end(0);
  const ids = new Set(registry.list().map(({ worker }) => worker));
  assert.deepEqual([ids.size, ids.has('0'), ids.has('1')], [10_000, true, false]);
});

test('the job lists of all processes are limited in total', () => {
  const registry = new WorkerRegistry(createManualClock());
  const jobs = Array.from({ length: 1_000 }, (_, at) => `job${at}`);
  for (let id = 0; id < 2_000; id += 1) registry.recordPoll({ ...poll, jobs, worker: `${id >> 1}` }).end(0);
  assert.deepEqual([registry.list().length, registry.list()[0].worker], [500, '500']);
});
