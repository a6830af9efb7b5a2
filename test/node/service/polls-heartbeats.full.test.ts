import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPolledCluster } from './polled-cluster.ts';

const LEASE_MS = 9_000;
const ORIGINS = ['the handout', 'a renewal', 'a failover'] as const;

/** Sends a heartbeat in the worst phase: just before a quarter of the lease has passed, so that it is not logged. */
async function sendEarlyHeartbeat(t: TestContext, origin: (typeof ORIGINS)[number], fields: object = {}) {
  const polled = await startPolledCluster(t);
  const { create, take, poll, clock, cluster, loseLeader, readRun } = polled;
  const id = await create({ delivery: 'at_most_once', timeout: `${LEASE_MS}ms`, ...fields });
  const job = await take();
  if (origin === 'a renewal') await clock.advance(LEASE_MS / 3);
  if (origin === 'a failover') await loseLeader();
  if (origin !== 'the handout') await poll({ running: [job.lease] });
  await clock.advance(0.23 * LEASE_MS);
  const countRenewals = () => `${cluster.leader()?.entries()}`.split('JobAwaited').length - 1;
  const renewals = countRenewals();
  const sentAtMs = clock.nowMs();
  await poll({ running: [job.lease], waitMs: 0.3 * LEASE_MS });
  assert.equal(countRenewals(), renewals);
  const staySilentUntil = (leases: number) => clock.advance(sentAtMs + leases * LEASE_MS - clock.nowMs());
  return { ...polled, job, staySilentUntil, readRun: () => readRun(id) };
}

for (const origin of ORIGINS) {
  test(`a heartbeat soon after ${origin} holds the job while the next one times out at a frozen node`, async (t) => {
    const { job, staySilentUntil, work, poll, toResult, readRun } = await sendEarlyHeartbeat(t, origin);
    // The SDKs reach another node after 0.8 leases.
    await staySilentUntil(0.98);
    assert.equal(await work(job, LEASE_MS), false);
    await poll({ results: [toResult(job)] });
    assert.equal((await readRun()).state, 'succeeded');
  });

  test(`a heartbeat soon after ${origin} holds the job of a crashed worker for only one lease`, async (t) => {
    const { staySilentUntil, readRun } = await sendEarlyHeartbeat(t, origin);
    await staySilentUntil(1.02);
    assert.equal((await readRun()).attempts[0].error, 'job_silent');
  });

  test(`a heartbeat soon after ${origin} holds the job although its leader is lost`, async (t) => {
    const { job, staySilentUntil, loseLeader, work } = await sendEarlyHeartbeat(t, origin);
    await loseLeader();
    await staySilentUntil(1.25);
    assert.equal(await work(job, LEASE_MS), false);
  });
}

test('a heartbeat that is not logged holds no job past its deadline', async (t) => {
  const { staySilentUntil, readRun } = await sendEarlyHeartbeat(t, 'a renewal', { deadline: '13s' });
  await staySilentUntil(0.92);
  assert.equal((await readRun()).attempts[0].error, 'total_timeout');
});
