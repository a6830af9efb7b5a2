import assert from 'node:assert/strict';
import { test } from 'node:test';
import { defineJob, NonRetryableError } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';

test('the worker of a test clock shows its progress, and a failed job keeps it', async (t) => {
  const clock = movableClock('2027-03-10T12:00:00Z');
  const node = await startNode({ clock });
  t.after(node.stop);
  let seen: unknown;
  const report = defineJob('report', {
    async run({ taskId, progress }) {
      progress(40, 'rows');
      seen = await shop.report.get(taskId);
      progress(60);
      throw new NonRetryableError('no disk');
    },
  });
  const shop = node.client.app('shop', { report });
  await shop.work({ onError() {} });
  const { id } = await shop.report.enqueue(undefined);
  await clock.advance('1s');
  assert.partialDeepStrictEqual(seen, { state: 'running', progress: 40, message: 'rows' });
  assert.partialDeepStrictEqual(await shop.report.get(id), { state: 'failed', progress: 60, message: null });
});
