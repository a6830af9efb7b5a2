import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineJob } from '../../src/client/client.ts';
import { startNode } from '../../src/embedded/embedded.ts';
import { formatSecretReference } from '../../src/tasks/callbacks/redact-secrets.ts';
import { until } from '../harness/wait.ts';

const SECRET = 'the-value-of-the-secret';

test('a secret that is removed from a long callback during a run is redacted from the result', async (t) => {
  const { client, stop } = await startNode({ dataDir: null, secrets: { api: SECRET } });
  t.after(stop);
  const callback = { url: 'xcron://shop/pay', body: { job: 'pay', data: 'x'.repeat(5_000) } };
  const headers = { 'x-key': formatSecretReference('api') };
  const { task } = await client.put('pay', { name: 'shop:pay', schedule: 'now', callback: { ...callback, headers } });
  async function run() {
    await client.update(task.id, { callback: { ...callback, headers: { 'x-key': 'none' } } });
    return `sent with ${SECRET}`;
  }
  await client.app('shop', { pay: defineJob('pay', { run }) }).work({ sync: false });
  const readRun = async () => (await Array.fromAsync(client.executions(task.id)))[0];
  await until(
    async () => (await readRun())?.state === 'succeeded',
    () => 'the run has not succeeded',
  );
  assert.match(JSON.stringify((await readRun()).result), /sent with \$\{secret:api\}/i);
});
