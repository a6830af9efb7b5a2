import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { openInProcessCluster } from './nats-cluster.ts';
import { until } from './node-process.ts';

test('a worker that polls while its cluster bootstraps is never told that a member is older', async (t) => {
  const cluster = await openInProcessCluster([]);
  t.after(() => cluster.close());
  const peers = ['n1', 'n2', 'n3'];
  const nodes = await Promise.all(peers.map((nodeId) => cluster.startUntilListening(nodeId, { peers })));

  async function pollUntilAvailable({ url }): Promise<string> {
    let result = '';
    await until(
      async () => {
        const response = await fetch(`${url}/v1/receivers/app/poll`, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify({ id: randomUUID(), worker: randomUUID(), take: 1, jobs: ['mail'] }),
        });
        result = `${response.status} ${await response.text()}`;
        return response.status !== 503;
      },
      () => result,
    );
    return result;
  }
  assert.deepEqual(await Promise.all(nodes.map(pollUntilAvailable)), Array(3).fill('200 {"jobs":[],"stop":[]}'));
});
