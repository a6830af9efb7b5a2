import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startNode } from '../../../../../src/embedded/embedded.ts';
import { runCliInProcess } from '../../../../cli/cli-harness.ts';
import { createTestServer, jsonBodyOf } from '../../test-server.ts';

const TASK = { schedule: '@daily', callback: { url: 'xcron://shop/export' }, group_concurrency: 1 };
const REFUSAL = /group_concurrency applies only to the jobs of workers/;

test('an HTTP task and a task that reports can neither get nor keep a group concurrency', async () => {
  const { inject } = createTestServer();
  for (const change of [{ callback: { url: 'https://example.com/hook' } }, { completion: 'report' }]) {
    assert.match((await inject('POST', '/v1/tasks', { json: { ...TASK, ...change } })).text, REFUSAL);
    const path = `/v1/tasks/${jsonBodyOf(await inject('POST', '/v1/tasks', { json: TASK })).id}`;
    assert.match((await inject('PATCH', path, { json: change })).text, REFUSAL);
    assert.equal((await inject('PATCH', path, { json: { ...change, group_concurrency: null } })).status, 200);
    assert.match((await inject('PATCH', path, { json: { group_concurrency: 1 } })).text, REFUSAL);
  }
});

test('xcron job enqueue sets a group concurrency, and refuses an invalid one', async (t) => {
  const { url, client, stop } = await startNode({ dataDir: null, settings: { insecure_open: true } });
  t.after(stop);
  const enqueue = (limit: string) =>
    runCliInProcess(['job', 'enqueue', 'shop:export', '--key', 'k', '--group-concurrency', limit, '--server', url]);
  await enqueue('2');
  for (const limit of ['0', '1001', 'one', '']) assert.match((await enqueue(limit)).err, /group.concurrency must/);
  assert.equal((await client.get({ key: 'shop:export:k' }))?.group_concurrency, 2);
});
