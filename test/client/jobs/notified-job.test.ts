import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineJob, NonRetryableError } from '../../../src/client/client.ts';
import { declareJobSettings } from '../../../src/client/jobs/job-definition.ts';
import { startNode } from '../../../src/embedded/embedded.ts';
import { until } from '../../harness/wait.ts';

test('a job that on_failure names has its own retry and timeout, even if its worker connects later', async (t) => {
  const { client, stop } = await startNode({ dataDir: null, log() {} });
  t.after(stop);
  const charge = defineJob('charge', {
    on_failure: { url: 'xcron://alerts/failed' },
    run: () => Promise.reject(new NonRetryableError('declined')),
  });
  const shop = client.app('shop', { charge });
  await shop.work({ onError() {} });
  await assert.rejects((await shop.charge.enqueue()).result(), { state: 'failed' });

  const attempts: number[] = [];
  const failed = defineJob('failed', {
    retry: { attempts: 2, backoff: '1ms' },
    timeout: '2m',
    run({ attempt }) {
      attempts.push(attempt);
      throw new Error('broken');
    },
  });
  const invalid = defineJob('invalid', { retry: { attempts: 0 }, timeout: '9h', run() {} });
  await client.app('alerts', { failed, invalid }).work({ onError() {} });
  const read = async () => (await Array.fromAsync(client.list({ tag: 'xcron:notice' })))[0];
  await until(
    async () => (await read())?.finished_at != null,
    () => `the notification has not ended after the attempts ${attempts}`,
  );
  assert.deepEqual([attempts, (await read())?.timeout], [[1, 2], '2m']);
});

test('a worker declares 200 of the jobs that have settings, and names the others', (t) => {
  const warn = t.mock.method(console, 'warn', () => {});
  const declared = declareJobSettings([
    defineJob('plain', { tags: ['own'], run() {} }),
    ...Array.from({ length: 200 }, (_, at) => defineJob(`job-${at}`, { priority: 1, run() {} })),
    defineJob('refund', { delivery: 'at_most_once', on_failure: { url: 'https://example.com/' }, run() {} }),
  ]);
  assert.equal(Object.keys(declared).length, 200);
  assert.equal(JSON.stringify(declared.refund), '{"delivery":"at_most_once"}');
  assert.match(warn.mock.calls[0]?.arguments[0], /SDK call: job-199$/);
});
