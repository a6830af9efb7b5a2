import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineJob, NonRetryableError } from '../../../src/client/client.ts';
import { toEnqueuedJob } from '../../../src/client/jobs/job-result.ts';
import { JOB_WAITER } from '../../../src/client/jobs/job-task-client.ts';
import { startNode } from '../../../src/embedded/embedded.ts';

test('result() does not invent the end of a job whose run is not stored', async (t) => {
  const { client, url, stop } = await startNode({ dataDir: null, settings: { insecure_open: true }, log() {} });
  t.after(stop);
  const mail = defineJob('mail', { run: () => Promise.reject(new NonRetryableError('broken')) });
  const shop = client.app('shop', { mail });
  await shop.work({ onError() {} });
  const job = await shop.mail.enqueue();
  await assert.rejects(job.result(), { state: 'failed' });
  assert.ok((await fetch(`${url}/v1/tasks/${job.id}/executions/1/discard`, { method: 'POST' })).ok);
  await assert.rejects(job.result(), { name: 'JobFailedError', state: 'failed', execution: null });

  const resultOf = (id: string, reader = client) =>
    toEnqueuedJob(reader, 'shop:mail', { id, run: 1, next_at: null }).result();
  const withoutWaiter = { ...client, [JOB_WAITER]: async () => null };
  await assert.rejects(resultOf(job.id, withoutWaiter), { code: 'task_not_found' });
  await assert.rejects(resultOf('1'), { code: 'task_not_found', message: /or a restore from a backup has lost it/ });

  const anHourAgo = new Date(Date.now() - 3_600_000);
  const skipped = await shop.mail.schedule(undefined, { at: anHourAgo, ifPast: 'skip' });
  await assert.rejects(skipped.result(), { name: 'JobFailedError', state: 'skipped' });
});
