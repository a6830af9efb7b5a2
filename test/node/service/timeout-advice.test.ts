import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatIncident } from '../../../src/tasks/health/incident-title.ts';
import { adviseOnTimeouts } from '../../../src/tasks/health/timeout-advice.ts';
import { runCliInProcess, startFakeNode } from '../../cli/cli-harness.ts';
import { onceAt, SendingCluster } from '../../sim/hanging/sending-cluster.ts';

const HOST = 'http://app.test';

for (const [where, response, remedy] of [
  ['at the sender', null, /raise the task's timeout .*--timeout/],
  ['at a proxy', { status: 504, afterMs: 20_000 }, /raise the proxy's timeout .*--timeout/],
] as const)
  test(`xcron status names both remedies if everything on a route times out ${where}`, async (t) => {
    const cluster = new SendingCluster();
    for (let task = 0; task < 30; task++)
      await cluster.create({
        route: `${HOST}/remind`,
        schedule: onceAt(5),
        respond: () => response,
        fields: { timeout: '30s' },
      });
    await cluster.runUntil(70);
    const body = JSON.stringify(await cluster.read('/v1/health'));
    const node = await startFakeNode(t, () => ({ status: 200, body }));
    const { out } = await runCliInProcess(['status', '--server', node.url]);
    assert.ok(out.includes(`xcron target set ${HOST} --concurrency N`), out);
    assert.match(out, remedy);
  });

test('runs that time out get the advice although their route is not down', () => {
  assert.match(adviseOnTimeouts({ kind: 'failed_runs', target: HOST, cause: 'timeout' }), /--concurrency.*--timeout/);
});

test('other incidents get no advice on timeouts', () => {
  for (const other of [
    { cause: 'HTTP 502' },
    { cause: 'connect_timeout' },
    { cause: null },
    { target: 'xcron://shop' },
    { kind: 'notification_failed' },
  ] as const)
    assert.equal(adviseOnTimeouts({ kind: 'target_down', target: HOST, cause: 'timeout', ...other }), null);
});

test('a target whose runs are throttled without an outage is not called down', () => {
  const title = formatIncident({
    kind: 'target_down',
    target: HOST,
    limit: null,
    cause: null,
    task_count: 1,
    tasks: [],
  });
  assert.match(title, /^Queued for a failing or recovering target/);
});
