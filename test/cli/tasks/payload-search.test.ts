import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, defineJob } from '../../../src/client/client.ts';
import { startNode } from '../../../src/embedded/embedded.ts';
import { runCliInProcess } from '../cli-harness.ts';

test('task list and the client find a job by its payload, but cannot cancel by it', async (t) => {
  const { url, stop } = await startNode({ dataDir: null, settings: { insecure_open: true }, log() {} });
  t.after(() => stop());
  const client = connect({ url });
  const { mail } = client.app('shop', { mail: defineJob('mail', { run(_order: string) {} }) });
  const wanted = await mail.enqueue('A&B 4711');
  const other = await mail.enqueue('A&B 4712');
  const task = (...args: string[]) => runCliInProcess(['task', ...args, '--server', url], {}, 160);

  const { out } = await task('list', '--payload', 'a&b 4711');
  assert.deepEqual([out.includes(wanted.id), out.includes(other.id)], [true, false]);
  assert.match((await task('list', '--payload', 'absent')).err, /no tasks\nBodies of 4000 characters or more/);
  assert.match((await task('cancel', '--job', 'shop:mail', '--payload', '4711')).err, /unknown option '--payload'/);

  const filter = { payload: '4711', queued: true } as const;
  await assert.rejects(client.cancelAll(filter), { code: 'validation_failed' });
  assert.deepEqual(await Array.fromAsync(client.list(filter), ({ id }) => id), [wanted.id]);
});
