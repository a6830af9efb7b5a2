import assert from 'node:assert/strict';
import { test } from 'node:test';
import { METRICS_LARGEST_QUEUES_MAX } from '../../../../../src/node/observability/queue-metrics.ts';
import { createQueueStats } from '../../../../support/queue-stats-fixture.ts';
import { createTestServer, type TestServer } from '../../test-server.ts';

const scrape = async ({ inject }: TestServer, prefix: string): Promise<readonly string[]> =>
  (await inject('GET', '/metrics')).text.split('\n').filter((line) => line.startsWith(prefix));

test('a metrics scrape reads the queues once and exports their depth and age with escaped labels', async (t) => {
  const server = createTestServer();
  const { node, clock } = server;
  const view = t.mock.method(node, 'view');
  assert.deepEqual(await scrape(server, 'xcron_queue_'), []);
  node.queues.push(
    createQueueStats({ namespace: 'shop', limit: 'a"b\\c\nd', depth: 7, oldestDueAtMs: clock.nowMs() - 1_500 }),
    createQueueStats({ target: null, isSlowPath: true, blockedBy: null, oldestDueAtMs: clock.nowMs() + 1 }),
  );
  const shop = String.raw`target="https://api.example",task_namespace="shop",limit="a\"b\\c\nd",kind="first_attempt",slow_path="false"`;
  const overflow = 'target="(overflow)",task_namespace="",limit="",kind="first_attempt",slow_path="true"';
  assert.deepEqual(await scrape(server, 'xcron_queue_'), [
    `xcron_queue_depth{${shop}} 7`,
    `xcron_queue_depth{${overflow}} 1`,
    `xcron_queue_oldest_age_seconds{${shop},blocked_by="target_concurrency"} 1.5`,
    `xcron_queue_oldest_age_seconds{${overflow},blocked_by="none"} 0`,
  ]);
  assert.equal(view.mock.calls.filter((call) => call.arguments[0] === 'queueMetrics').length, 2);
});

test('a scrape exports the largest queues and the oldest queue for each wait reason', async () => {
  const server = createTestServer();
  const { queues } = server.node;
  for (let depth = 2; depth <= 1_000; depth += 1)
    queues.push(createQueueStats({ target: `https://t${depth}`, depth, blockedBy: 'rate_limit', oldestDueAtMs: 5 }));
  queues.push(
    createQueueStats({ target: 'https://oldest', blockedBy: 'rate_limit', oldestDueAtMs: 1 }),
    createQueueStats({ target: 'https://recent', blockedBy: 'node_concurrency', oldestDueAtMs: 20 }),
    createQueueStats({ target: 'https://starved', blockedBy: 'node_concurrency', oldestDueAtMs: 10 }),
  );
  const targets = (await scrape(server, 'xcron_queue_depth')).map((line) => line.split('"')[1]);
  const largest = Array.from({ length: METRICS_LARGEST_QUEUES_MAX }, (_, at) => `https://t${1_000 - at}`);
  assert.deepEqual(targets, [...largest, 'https://oldest', 'https://starved']);
});
