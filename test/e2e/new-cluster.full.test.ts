import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { test } from 'node:test';
import { openInProcessCluster } from '../harness/nats-cluster.ts';
import { until } from '../harness/wait.ts';

const NO_JOBS = '200 {"jobs":[],"stop":[]}';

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

test('a node that bootstraps or joins serves polls as soon as it is available', async (t) => {
  const cluster = await openInProcessCluster([]);
  t.after(() => cluster.close());
  const peers = ['n1', 'n2', 'n3'];
  const founders = await Promise.all(peers.map((nodeId) => cluster.startUntilListening(nodeId, { peers })));
  assert.deepEqual(await Promise.all(founders.map(pollUntilAvailable)), Array(3).fill(NO_JOBS));
  assert.equal(await pollUntilAvailable(await cluster.startUntilListening('n4', { join: true })), NO_JOBS);
});
