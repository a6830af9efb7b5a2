import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import { test } from 'node:test';
import { Webhook } from 'standardwebhooks';
import { defineJob, type JobRun, NonRetryableError } from '../../src/client/client.ts';
import { startNode } from '../../src/embedded/embedded.ts';

const [SECRET, OTHER_SECRET] = [1, 2].map((byte) => Buffer.alloc(32, byte).toString('base64')) as [string, string];

test('handler() runs signed jobs over HTTP, and rejects all other requests', async (t) => {
  const node = await startNode({ dataDir: null, secrets: { shop: SECRET } });
  t.after(node.stop);
  const server = createServer(async (request, response) => {
    const headers = request.headers as Record<string, string>;
    const result = await handle(new Request(url, { method: 'POST', headers, body: await text(request) }));
    response.writeHead(result.status, Object.fromEntries(result.headers)).end(await result.text());
  }).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/jobs`;
  let runs = 0;
  const double = defineJob('double', {
    run({ data }: JobRun<number>) {
      runs += 1;
      if (data < 0) throw new NonRetryableError('negative');
      return { value: 2 * data };
    },
  });
  const unstored = defineJob('unstored', { run: ({ data }: JobRun<number>) => 'x'.repeat(data) || 1n });
  const shop = node.client.app('shop', { double, unstored }, { endpoint: { url, signature: 'shop' } });
  const handle = shop.handler({ secret: [OTHER_SECRET, `whsec_${SECRET}`], onError: () => {} });

  assert.deepEqual(await (await shop.double.enqueue(21)).result(), { value: 42 });
  await assert.rejects((await shop.double.enqueue(-1)).result(), /failed: negative/);
  for (const length of [0, 2_000_000])
    await assert.rejects((await shop.unstored.enqueue(length)).result(), { code: 'result_not_stored' });

  const body = '{"job":"double","data":1}';
  const send = async ({ secret = SECRET, at = new Date(), signed = body, sent = signed }: SignedRequest) => {
    const headers = {
      'webhook-id': '1',
      'webhook-timestamp': String(Math.floor(at.getTime() / 1_000)),
      'webhook-signature': new Webhook(secret).sign('1', at, signed),
    };
    return (await handle(new Request(url, { method: 'POST', headers, body: sent }))).status;
  };
  assert.equal((await handle(new Request(url, { method: 'POST', body }))).status, 401);
  assert.equal(await send({ secret: Buffer.alloc(32, 3).toString('base64') }), 401);
  assert.equal(await send({ sent: body.replace('1', '2') }), 401);
  assert.equal(await send({ at: new Date(Date.now() - 600_000) }), 401);
  assert.equal(await send({ sent: ' '.repeat(2 ** 21) }), 413);
  assert.equal(await send({ signed: '{}' }), 422);
  assert.equal(await send({ signed: '{"job":"added-later"}' }), 500);
  assert.equal(runs, 2);
  assert.equal(await send({}), 200);

  assert.throws(() => shop.handler({ secret: undefined }), /needs a secret/);
  await assert.rejects(shop.work(), /has an endpoint/);
});

interface SignedRequest {
  readonly secret?: string;
  readonly at?: Date;
  readonly signed?: string;
  readonly sent?: string;
}
