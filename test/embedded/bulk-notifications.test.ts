import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startNode } from '../../src/embedded/embedded.ts';
import { NOTIFICATION_TAG } from '../../src/tasks/notifications/notification-tag.ts';

test('a bulk cancel or pause matches a pending summary only by the tag of notifications', async (t) => {
  const { client, stop } = await startNode({ dataDir: null, log() {} });
  t.after(stop);
  const summary = { name: 'failures of shop:mail', tags: [NOTIFICATION_TAG], schedule: 'in 1h' };
  await client.create({ ...summary, callback: { url: 'xcron://chat/' } });
  for (const filter of [{ name: 'shop:mail' }, { search: 'mail' }, { all: true }] as const)
    assert.deepEqual([(await client.pauseAll(filter)).done, (await client.cancelAll(filter)).done], [0, 0]);
  assert.equal((await client.cancelAll({ tag: NOTIFICATION_TAG })).done, 1);
});
