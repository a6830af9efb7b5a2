import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineJob } from '../../src/client/client.ts';
import { startNode } from '../../src/embedded/embedded.ts';

test('during a deploy, only the new worker gets the jobs of a new type', async (t) => {
  const node = await startNode({ dataDir: null, namespace: 'clinic' });
  t.after(node.stop);
  const errors: unknown[] = [];
  const options = { concurrency: 4, onError: (error: unknown) => void errors.push(error) };
  const ping = defineJob('ping', { run: () => 'pong' });
  const charge = defineJob('charge', { retry: { attempts: 1 }, run: () => 'charged' });
  await node.client.app('shop', { ping }).work(options);
  const shop = node.client.app('shop', { ping, charge });
  const charges = await Promise.all(Array.from({ length: 20 }, () => shop.charge.enqueue()));
  const pings = await Promise.all(Array.from({ length: 200 }, () => shop.ping.enqueue()));
  await pings[0].result();
  await shop.work(options);
  for (const job of charges) assert.equal(await job.result(), 'charged');
  assert.equal(await pings[199].result(), 'pong');
  assert.deepEqual(errors, []);
});
