import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BacklogTrends } from '../../../src/node/observability/jobs/backlog-trends.ts';
import { JobActivity } from '../../../src/node/observability/jobs/job-activity.ts';
import { JobMetrics } from '../../../src/node/observability/jobs/job-metrics.ts';
import { createTestServer } from '../../api/http/test-server.ts';
import type { ClusterNode } from '../../harness/memory-cluster.ts';
import { createQueueStats } from '../../support/queue-stats-fixture.ts';
import { startPolledCluster } from '../service/polled-cluster.ts';

const MINUTE_MS = 60_000;
const MAIL = 'xcron://shop/mail';

const sumSamples = (text: string, pattern: RegExp): number =>
  text.split('\n').reduce((sum, line) => sum + (pattern.test(line) ? Number(line.split(' ').at(-1)) : 0), 0);

test('the metrics of all nodes count each job once, and the activity survives a failover', async (t) => {
  const { request, poll, take, toResult, cluster, clock, loseLeader } = await startPolledCluster(t);
  const worker = { receiver: 'mail.shop' };
  const jobs = Array.from({ length: 10 }, () => ({ app: 'mail', job: 'send' }));
  assert.ok((await request('POST', '/v1/namespaces/shop/jobs', { json: { jobs } })).status < 300);
  async function work(status: number): Promise<void> {
    const job = await take(worker);
    await clock.advance(2_000);
    await poll({ ...worker, results: [{ ...toResult(job, status), tookMs: 2_000 }] });
    await clock.advance(200);
  }
  const readActivity = async () => (await request('GET', '/v1/namespaces/shop/job-types')).json.items[0].activity;
  async function scrape(member: ClusterNode | undefined): Promise<string> {
    let text: string | undefined;
    const response = createTestServer({ node: member?.node, clock }).inject('GET', '/metrics');
    void response.then((scraped) => (text = scraped.text));
    while (text === undefined) await clock.advance(5);
    return text;
  }
  assert.equal((await readActivity()).drain_ms, null);
  for (const status of [204, 204, 204, 204]) await work(status);

  let text = '';
  for (const member of cluster.nodes()) text += await scrape(member);
  assert.equal(sumSamples(text, /^xcron_job_attempts_total.*"mail",job_type="send",task_namespace="shop"/), 4);
  assert.equal(sumSamples(text, /^xcron_job_duration_seconds_bucket.*le="1"/), 0);
  assert.equal(sumSamples(text, /^xcron_job_duration_seconds_bucket.*le="2.5"/), 4);
  assert.equal(sumSamples(text, /^xcron_job_wait_seconds_count/), 4);
  assert.equal(sumSamples(text, /^xcron_job_wait_seconds_bucket.*le="1"/), 1);
  assert.equal(sumSamples(text, /^xcron_job_queue_depth/), 6);
  const { drain_ms, p95_ms } = await readActivity();
  assert.ok(drain_ms > 10_000 && drain_ms < 20_000, `six jobs of two seconds do not take ${drain_ms} ms`);
  assert.ok(p95_ms >= 2_000 && p95_ms < 2_200, String(p95_ms));
  assert.deepEqual((await request('GET', '/v1/namespaces/other/job-types')).json.items, []);

  await loseLeader();
  await work(500);
  const { finished, failure_share } = await readActivity();
  assert.deepEqual([finished.at(-1), failure_share], [4, 0.2]);
  const own = await scrape(cluster.leader());
  assert.equal(sumSamples(own, /^xcron_job_attempts_total/), 1);
  assert.equal(sumSamples(own, /^xcron_job_attempts_total.*"retried"/), 1);
});

test('a scrape with 1,000 job types of the longest names is below 2 MB, and omits no job', async (t) => {
  const { inject, node, clock } = createTestServer();
  for (let index = 0; index < 1_000; index += 1) {
    const [app, jobType, namespace] = [60, 64, 64].map((length) => String(index).padStart(length, 'a'));
    node.queues.push(createQueueStats({ target: `xcron://${app}.${namespace}`, namespace, jobType, depth: 1e6 }));
  }
  const metrics = new JobMetrics();
  for (const { target, jobType, namespace } of node.queues) {
    const series = metrics.seriesOf(`${target}/${jobType}`, namespace, clock.nowMs());
    for (const histogram of [series.durationSeconds, series.waitSeconds]) histogram.observe(1 / 300);
  }
  const { view } = node;
  const depths = new Map(node.queues.map(({ target, jobType, depth }) => [`${target}/${jobType}`, depth]));
  t.mock.method(node, 'view', (name: 'jobMetrics') =>
    name === 'jobMetrics' ? metrics.read(depths, clock.nowMs()) : view(name),
  );
  const { text } = await inject('GET', '/metrics');
  t.diagnostic(`${Buffer.byteLength(text)} bytes`);
  // Each value may grow by twelve digits.
  assert.ok(Buffer.byteLength(text) + 12 * text.split('\n').length < 2_000_000);
  assert.equal(sumSamples(text, /^xcron_job_duration_seconds_count.*overflow/), 800);
  assert.equal(sumSamples(text, /^xcron_job_queue_depth/), 1e9);
});

test('one namespace cannot take all labels, and idle types free theirs', () => {
  const metrics = new JobMetrics();
  const label = (namespace: string, job: string, atMs = 0) =>
    metrics.seriesOf(`xcron://app.${namespace}/${job}`, namespace, atMs).labels.job_type;
  for (let index = 0; index < 1_000; index += 1) label('noisy', `job${index}`);
  assert.deepEqual([label('noisy', 'new'), label('quiet', 'new')], ['(overflow)', 'new']);
  metrics.types.evictIdle(27 * 60 * MINUTE_MS);
  assert.equal(label('noisy', 'new'), 'new');
});

test('the activity compares two periods, forgets older results, and is null for a type that is not counted', () => {
  const activity = new JobActivity();
  for (let minute = 0; minute < 30; minute += 1)
    for (const outcome of ['succeeded', 'succeeded', 'retried', 'failed'] as const)
      activity.add(MAIL, null, minute * MINUTE_MS, outcome, minute < 15 ? 100 : 900);
  const { ratePerMinute, ...rest } = activity.read(MAIL, null, 30 * MINUTE_MS - 1) ?? assert.fail();
  assert.equal(ratePerMinute.toFixed(2), '3.00');
  assert.deepEqual(rest, { finished: Array(15).fill(3), p95Ms: 900, previousP95Ms: 100, failureShare: 0.5 });
  const idle = { finished: Array(15).fill(0), ratePerMinute: 0, p95Ms: null, previousP95Ms: null, failureShare: null };
  assert.deepEqual(activity.read(MAIL, null, 60 * MINUTE_MS), idle);
  for (let index = 0; index <= 1_000; index += 1) activity.add(`${MAIL}${index}`, 'noisy', 0, 'succeeded', 1);
  assert.equal(activity.read(`${MAIL}1000`, 'noisy', 0), null);
});

test('the time to drain follows the decline of the backlog since its peak', () => {
  /** The depths are ten seconds apart, and the last is the current one. */
  function estimate(...depths: number[]): number | null {
    const trends = new BacklogTrends();
    for (const [at, depth] of depths.entries()) {
      const queueStats = () => [createQueueStats({ target: 'xcron://shop', jobType: 'mail', depth })];
      trends.sample({ queueStats }, (at + 1) * 10_000);
    }
    return trends.estimateDrainMs(MAIL, depths.at(-1) ?? 0, depths.length * 10_000);
  }
  assert.equal(estimate(1, 500, 500, 400, 300), 30_000);
  assert.equal(estimate(100, 200, 300), null);
  assert.equal(estimate(300, 300, 300), null);
});
