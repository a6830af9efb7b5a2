import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { formatIncident } from '../../../src/tasks/health/incident-title.ts';
import { by, followerOf, leaderOf } from '../../harness/cluster-actions.ts';
import { startPolledCluster } from './polled-cluster.ts';

const SILENT = 'No heartbeat from running jobs: mail';

async function startJob(t: TestContext) {
  const polled = await startPolledCluster(t);
  const { create, take, request, cluster, clock, loseLeader } = polled;
  const id = await create({ timeout: '30m' });
  const job = await take();
  const listIncidents = async () => (await request('GET', '/v1/health')).json.incidents.map(formatIncident);
  async function transfer(): Promise<void> {
    const next = followerOf(cluster);
    void leaderOf(cluster).node.operate({ type: 'transfer-leadership', to: next.nodeId }, by, null);
    await clock.advance(2_000);
    assert.equal(leaderOf(cluster).nodeId, next.nodeId);
  }
  /** Reads from every node at the same instant. */
  async function countBlocked(): Promise<readonly (number | null)[]> {
    const reads = cluster.nodes().map(({ node }) => node.read('healthSummary', {}, { consistency: 'stale' }));
    await clock.advance(1_000);
    return (await Promise.all(reads)).map((read) => (read.ok ? read.value.counts.blocked : null));
  }
  return { ...polled, id, job, listIncidents, countBlocked, elect: { crash: loseLeader, transfer } };
}

test('a job without heartbeats is an incident until they resume, even if other workers poll', async (t) => {
  const { id, job, poll, request, listIncidents, countBlocked } = await startJob(t);
  await poll({ worker: 'other', take: 1, waitMs: 20_000 });
  assert.deepEqual(await listIncidents(), []);
  await poll({ worker: 'other', take: 1, waitMs: 11_000 });
  assert.deepEqual(await listIncidents(), [SILENT]);
  assert.deepEqual(await countBlocked(), [1, 1, 1]);
  const { health_cause } = (await request('GET', `/v1/tasks/${id}`)).json;
  assert.deepEqual(health_cause, { kind: 'no_worker', name: 'xcron://mail', heartbeats_stopped: true });
  await poll({ running: [job.lease] });
  assert.deepEqual(await listIncidents(), []);
});

for (const cause of ['crash', 'transfer'] as const)
  test(`after a leader ${cause}, a worker gets time to reconnect before its job is an incident`, async (t) => {
    const { job, work, elect, clock, listIncidents } = await startJob(t);
    await work(job, 40_000, 10_000);
    await elect[cause]();
    await clock.advance(15_000);
    assert.deepEqual(await listIncidents(), []);
    await clock.advance(16_000);
    assert.deepEqual(await listIncidents(), [SILENT]);
  });

test('the job of a draining worker is healthy, also while its result is being committed', async (t) => {
  const { job, work, muteLeader, toResult, readRun, id, countBlocked } = await startJob(t);
  await work(job, 40_000, 10_000);
  assert.deepEqual(await countBlocked(), [0, 0, 0]);
  const lists = { running: [], results: [toResult(job)], released: [], lost: [] };
  const last = { receiver: 'mail', id: 'last', worker: 'w', concurrency: 1, take: 0, waitMs: 0, ...lists };
  void muteLeader(100).node.poll(last, { isAllowed: () => true, onGone() {} });
  assert.deepEqual(await countBlocked(), [0, 0, 0]);
  assert.equal((await readRun(id)).state, 'succeeded');
});

test('a job that will report its completion needs no heartbeats', async (t) => {
  const { create, take, poll, toResult, clock, request } = await startPolledCluster(t, ['n1']);
  await create({ timeout: '30m', completion: 'report' });
  await poll({ results: [toResult(await take(), 202)] });
  await clock.advance(40_000);
  assert.deepEqual((await request('GET', '/v1/health')).json.incidents, []);
});
