import assert from 'node:assert/strict';
import { test } from 'node:test';
import { XcronError } from '../../../src/client/errors.ts';
import { syncAndWork } from '../../../src/client/jobs/job-sync.ts';

test('a schedule that waits for the quota does not keep the process alive', async (t) => {
  const countTimers = (): number => process.getActiveResourcesInfo().filter((type) => type === 'Timeout').length;
  const client = { put: () => Promise.reject(new XcronError('full', { code: 'quota_exceeded', status: 429 })) };
  const task = { schedule: '@daily', callback: { url: 'xcron://shop/digest' } };
  const schedules = [{ key: 'shop:digest', buildTask: async () => task }];
  const before = countTimers();
  const onError = t.mock.fn();
  const worker = await syncAndWork({ client, app: 'shop', schedules }, onError, () => ({ stop() {} }));
  t.after(() => worker.stop());
  assert.deepEqual([onError.mock.callCount(), countTimers()], [1, before]);
});
