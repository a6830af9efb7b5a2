import assert from 'node:assert/strict';
import { test } from 'node:test';
import { HEALTH_CANDIDATES_MAX } from '../../../src/node/service/limits.ts';
import { BACKLOG_BLOCKED_AFTER_MS } from '../../../src/tasks/limits.ts';
import { startPolledCluster } from './polled-cluster.ts';

const BATCH_SIZE = 125;

test('a backlog that fills the health report hides no later incident', async (t) => {
  const { request, clock, poll, create } = await startPolledCluster(t, ['n1']);
  async function enqueue(job: object, count: number, path = '/v1/jobs'): Promise<void> {
    const response = await request('POST', path, { json: { jobs: Array(count).fill(job) } });
    assert.doesNotMatch(response.text, /"error"/);
  }
  async function listIncidents(query = ''): Promise<readonly string[]> {
    const { incidents, truncated } = (await request('GET', `/v1/health${query}`)).json;
    assert.equal(truncated, true);
    return incidents.map((one: Record<string, unknown>) => `${one.kind} ${one.target ?? one.limit} ${one.task_count}`);
  }
  await request('POST', '/v1/cluster/pause-jobs', { json: { app: 'shop' } });
  await request('POST', '/v1/cluster/set-limit', { json: { name: 'smtp', rate: '1/h' } });
  for (let count = 0; count < HEALTH_CANDIDATES_MAX; count += BATCH_SIZE)
    await enqueue({ app: 'shop', job: 'export' }, BATCH_SIZE);
  await poll({ jobs: ['send'], take: 1, waitMs: 10 });
  for (let count = 0; count < 4; count += 1) await create({ limit: 'smtp', callback: { url: 'http://smtp.example/' } });
  await enqueue({ app: 'mail', job: 'digest' }, 7);
  await enqueue({ app: 'billing', job: 'charge' }, 20, '/v1/namespaces/acme/jobs');
  for (const untilMs = clock.nowMs() + BACKLOG_BLOCKED_AFTER_MS; clock.nowMs() <= untilMs;)
    await poll({ jobs: ['send'], take: 1, waitMs: 1_000 });

  assert.deepEqual((await listIncidents()).toSorted(), [
    'limit smtp 3',
    'no_worker xcron://billing.acme 20',
    'no_worker xcron://mail/digest 7',
    `scheduling_paused xcron://shop ${HEALTH_CANDIDATES_MAX}`,
  ]);
  assert.deepEqual(await listIncidents('?namespace=acme'), ['no_worker xcron://billing.acme 20']);
});
