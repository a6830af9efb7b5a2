import assert from 'node:assert/strict';
import { test } from 'node:test';
import { LONG_REQUEST_ADVICE } from '../../../src/tasks/health/long-requests.ts';
import { runCliInProcess, startFakeNode } from '../../cli/cli-harness.ts';
import { by, leaderOf } from '../../harness/cluster-actions.ts';
import { serveCluster } from '../../harness/served-cluster.ts';

const TARGET = 'https://api.example';

for (const [cause, concurrency, count] of [
  ['slow_tasks', null, 80],
  ['explicit_concurrency', 2, 6],
] as const)
  test(`a follower and the CLI name the remedy for ${cause} when createTask tasks hang`, async (t) => {
    const served = await serveCluster(['n1', 'n2', 'n3'], Date.UTC(2027, 0, 1, 8, 59, 50));
    t.after(() => served.stop());
    const { cluster, clock, request } = served;
    await served.loseLeader();
    await clock.advance(1_000);
    cluster.setTargetStatus(null);
    void leaderOf(cluster).node.operate({ type: 'set-target', target: TARGET, concurrency }, by, null);
    const json = { type: 1, format: '0 0 9 * * *', callback: { url: `${TARGET}/report` } };
    for (let at = 0; at < count; at += 1) {
      const { status, text } = await request('POST', '/xcron/createTask', { json });
      assert.equal(status, 200, text);
    }
    await clock.advance(25_000);

    const [incident] = (await request('GET', '/v1/health')).json.incidents;
    assert.equal(incident.long_requests, cause);
    const [{ id }] = incident.tasks;
    const { health_cause } = (await request('GET', `/v1/tasks/${id}`)).json;
    assert.deepEqual(health_cause, { kind: 'target_concurrency', name: TARGET, long_requests: cause });

    const proxy = await startFakeNode(t, async ({ url }) => ({ status: 200, body: (await request('GET', url)).text }));
    const status = await runCliInProcess(['status', '--server', proxy.url]);
    assert.match(status.out, /Queued behind long requests: /);
    const task = await runCliInProcess(['task', 'get', id, '--server', proxy.url]);
    for (const { out } of [status, task]) assert.ok(out.includes(LONG_REQUEST_ADVICE[cause]), out);
  });
