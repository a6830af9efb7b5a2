import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineJob, type JobRun, NonRetryableError, type RunNotification } from '../../src/client/client.ts';
import { startNode } from '../../src/embedded/embedded.ts';
import { until } from '../harness/wait.ts';

const on_failure = { url: 'xcron://shop/ended' };
const charge = defineJob('charge', {
  on_failure,
  on_success: on_failure,
  run({ data }: JobRun<boolean>) {
    if (!data) throw new NonRetryableError('declined');
  },
});

for (const namespace of [undefined, 'clinic'])
  test(`notifications go to the worker that declares their job, in namespace ${namespace}`, async (t) => {
    const node = await startNode({ dataDir: null, namespace });
    t.after(node.stop);
    const seen: string[] = [];
    const ended = defineJob('ended', {
      run: ({ data, attempt }: JobRun<RunNotification>) => void seen.push(`${data.type} ${data.task.name} ${attempt}`),
    });
    const errors: string[] = [];
    const shop = node.client.app('shop', { charge });
    await shop.work({ concurrency: 8, onError: (message) => errors.push(message) });
    await (await node.client.app('shop', { ended }).work()).ready;
    await shop.charge.enqueueMany(Array.from({ length: 20 }, (_, at) => ({ data: at < 10 })));
    await until(() => seen.length === 20 || errors.some((error) => error.includes('has no job')), seen.join.bind(seen));
    const expected = ['failed', 'succeeded'].flatMap((state) => Array(10).fill(`execution.${state} shop:charge 1`));
    assert.deepEqual(seen.sort(), expected);
  });

test('a notification whose job fails creates no further one, and an undeclared path goes to any worker', async (t) => {
  const node = await startNode({ dataDir: null });
  t.after(node.stop);
  const ended = defineJob('ended', { on_failure, run: () => Promise.reject(new NonRetryableError('broken')) });
  const typo = defineJob('typo', { on_success: { url: 'xcron://shop/endde' }, run() {} });
  const shop = node.client.app('shop', { charge, ended, typo });
  const errors: string[] = [];
  await shop.work({ onError: (message) => errors.push(message) });
  await shop.charge.enqueue(false);
  await until(async () => (await Array.fromAsync(node.client.failures())).length === 2, errors.join.bind(errors));
  // A notification is committed with the failure that causes it.
  assert.equal((await Array.fromAsync(node.client.list({ tag: 'xcron:notice' }))).length, 1);

  await shop.typo.enqueue();
  await until(() => errors.some((error) => error.includes('no job with the name "endde"')), errors.join.bind(errors));
});
