import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { connect, defineJob } from '../../../src/client/client.ts';
import { startFakeNode } from '../../cli/cli-harness.ts';

async function connectToRecorder(t: TestContext) {
  const node = await startFakeNode(t, async ({ body }) => {
    const items = JSON.parse(body).jobs.map(() => ({ id: '1', run: 1, next_at: null }));
    return { status: 200, body: JSON.stringify({ items }) };
  });
  const xcron = connect({ url: node.url });
  return { node, xcron, mail: xcron.app('shop', { mail: defineJob<string>('mail', { run() {} }) }).mail };
}

test('a payload of 768 KiB is sent, and a larger one is refused without a request', async (t) => {
  const { node, xcron, mail } = await connectToRecorder(t);
  const largest = `${'€'.repeat(262_143)}a`;
  const refusal = { code: 'callback_body_too_large', message: /786433 bytes.*786432.*docs\/jobs.md#large-payloads/ };
  await assert.rejects(mail.enqueue(`${largest}a`), refusal);
  await assert.rejects(xcron.enqueue({ app: 'shop', job: 'mail', data: `${largest}a` }), refusal);
  assert.equal(node.requests.length, 0);
  await mail.enqueue(largest);
});

test('enqueueMany keeps its requests below 1 MiB, and reads only a few large items ahead', async (t) => {
  const { node, mail } = await connectToRecorder(t);
  function* listItems() {
    for (let read = 0; read < 30; read += 1) {
      const sent = node.requests.flatMap(({ body }) => JSON.parse(body).jobs).length;
      assert.ok(read - sent < 12, `${read} items were read, and ${sent} sent`);
      yield { data: '€'.repeat(200_000) };
    }
  }
  assert.ok((await mail.enqueueMany(listItems())).every((outcome) => !(outcome instanceof Error)));
  assert.ok(node.requests.every(({ body }) => Buffer.byteLength(body) < 1_024 * 1_024));
});
