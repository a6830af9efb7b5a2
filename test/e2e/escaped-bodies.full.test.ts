import assert from 'node:assert/strict';
import { test } from 'node:test';
import { PAYLOAD_BYTES_MAX } from '../../src/api/http/limits.ts';
import { sendJson } from '../harness/client.ts';
import { openNatsCluster } from '../harness/nats-cluster.ts';
import { NEVER_DUE } from '../harness/schedules.ts';

test('a body of the maximum size that is all escapes crosses NATS to the leader, and back to a worker', async (t) => {
  const nodeIds = ['n1', 'n2', 'n3'];
  const cluster = await openNatsCluster(nodeIds);
  t.after(() => cluster.close());
  const leader = await cluster.leader();
  const follower = cluster.node(leader === 'n1' ? 'n2' : 'n1');
  const send = (method: string, path: string, json: object) => sendJson(method, `${follower.url}/v1${path}`, json);
  let polls = 0;
  const takeBody = async (): Promise<string> => {
    for (;;) {
      const { jobs } = await send('POST', '/receivers/w/poll', { id: `${polls++}`, take: 1, wait_ms: 5_000 });
      if (jobs.length === 0) continue;
      const results = [{ lease: jobs[0].lease, status: 204 }];
      await send('POST', '/receivers/w/poll', { id: `${polls++}`, take: 0, wait_ms: 0, results });
      return jobs[0].body;
    }
  };

  // The second round replaces a body that a run has used.
  for (const character of ['\u0001', '\u0002']) {
    const body = character.repeat(128 * 1_024);
    await send('PUT', '/tasks/key:a', { schedule: NEVER_DUE, callback: { url: 'xcron://w/a', body } });
    await send('POST', '/tasks/key:a/run', {});
    assert.ok((await takeBody()) === body);
    for (const nodeId of nodeIds) {
      const response = await fetch(`${cluster.node(nodeId).url}/v1/tasks/key:a`);
      assert.ok((await response.text()).includes(JSON.stringify(body)), nodeId);
    }
  }

  const enqueue = async (job: object) =>
    (await send('POST', '/jobs', { jobs: [{ app: 'w', job: 'quote', ...job }] })).items[0];
  // The payload doubles when it is escaped again, so its messages exceed the `max_payload` of NATS.
  const data = '"'.repeat(PAYLOAD_BYTES_MAX / 2 - 1);
  for (const job of [{ data }, { data, key: 'b' }]) {
    assert.equal((await enqueue(job)).error ?? null, null);
    assert.ok((await takeBody()).includes(JSON.stringify(data)));
  }
  const { error } = await enqueue({ data: `${data}x` });
  assert.match(error.detail, /^\/data has 786433 bytes as JSON; at most 786432 .*docs\/jobs.md#large-payloads/);
});
