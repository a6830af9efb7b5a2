import assert from 'node:assert/strict';
import { test } from 'node:test';
import { movableClock, startNode } from '../../../src/embedded/embedded.ts';
import {
  METRICS_WORKER_NAMES_MAX,
  selectWorkerMetrics,
  sumWorkerBacklogs,
} from '../../../src/node/observability/worker-backlog.ts';
import { runCliInProcess } from '../../cli/cli-harness.ts';
import { createQueueStats } from '../../support/queue-stats-fixture.ts';

test('a backlog sums the queues of all paths of a name, separately for each namespace', () => {
  const queues = [
    createQueueStats({ target: 'xcron://mail', depth: 2, oldestDueAtMs: 30 }),
    createQueueStats({ target: 'xcron://mail/send', depth: 3, oldestDueAtMs: 10 }),
    createQueueStats({ target: 'xcron://mail.shop.eu', depth: 1, oldestDueAtMs: 90 }),
    createQueueStats({ target: 'https://mail' }),
    createQueueStats({ target: null }),
  ];
  const backlogs = sumWorkerBacklogs(queues, { mail: { places: 8, pollers: 2, sinceMs: 0 } });
  assert.deepEqual(selectWorkerMetrics(backlogs, 100), [
    { name: 'mail', namespace: '', depth: 5, oldestDueAtMs: 10, oldestAgeMs: 90, pollers: 2, slots: 8 },
    { name: 'mail', namespace: 'shop.eu', depth: 1, oldestDueAtMs: 90, oldestAgeMs: 10, pollers: 0, slots: 0 },
  ]);
});

test('the metrics are limited to the largest and the oldest backlogs', () => {
  const queues = Array.from({ length: 1_000 }, (_, at) =>
    createQueueStats({ target: `xcron://w${at}`, depth: at + 1, oldestDueAtMs: at }),
  );
  const names = selectWorkerMetrics(sumWorkerBacklogs(queues, {}), 2_000).map(({ name }) => name);
  assert.equal(names.length, 2 * METRICS_WORKER_NAMES_MAX);
  assert.ok(names.includes('w0') && names.includes('w999'));
});

test('runs that wait because no worker is connected appear in the API, the metrics and target list', async (t) => {
  const clock = movableClock('2027-03-01T12:00:00Z');
  const node = await startNode({ clock, receivers: { idle: () => {} } });
  t.after(() => node.stop());
  for (const path of ['a', 'b', 'b'])
    await node.client.create({ schedule: 'now', callback: { url: `xcron://mail/${path}` } });
  await node.client.create({ schedule: 'in 1 hour', callback: { url: 'xcron://mail/later' } });
  await clock.advance('2m');
  const { items } = await (await fetch(`${node.url}/v1/targets`)).json();
  const oldest = '2027-03-01T12:00:00.000Z';
  assert.deepEqual(items[0].worker, { depth: 3, oldest_scheduled_at: oldest, pollers: 0, slots: 0 });
  const metrics = await (await fetch(`${node.url}/metrics`)).text();
  for (const [name, worker, value] of [
    ['queue_depth', 'mail', 3],
    ['queue_oldest_age_seconds', 'mail', 120],
    ['slots', 'mail', 0],
    ['queue_depth', 'idle', 0],
  ])
    assert.match(metrics, new RegExp(`^xcron_worker_${name}\\{worker="${worker}",task_namespace=""\\} ${value}$`, 'm'));
  const { out } = await runCliInProcess(['target', 'list', '--server', node.url]);
  assert.match(
    out,
    /^WORKER +DEPTH +OLDEST +POLLERS +SLOTS\nxcron:\/\/mail +3 +2027\S+ +0 +0\nxcron:\/\/idle +0 +- +0 +[1-9]/m,
  );
});
