import assert from 'node:assert/strict';
import { test } from 'node:test';
import Fastify from 'fastify';
import { createStreamRegistry } from '../../../src/api/http/app.ts';

for (const encoding of ['identity', 'gzip']) {
  test(`a shutdown aborts a file download, and ends any other stream (${encoding})`, async (t) => {
    const streams = createStreamRegistry();
    const app = Fastify();
    t.after(() => app.close());
    app.get('/:kind', (request, reply) =>
      streams.open(reply, {
        status: 200,
        contentType: 'text/plain',
        headers: {},
        ...(request.url === '/file' ? { isFile: true } : {}),
        stream: (to) => void to.write('the first part'),
      }),
    );
    const url = await app.listen({ host: '127.0.0.1', port: 0 });
    const headers = { 'accept-encoding': encoding };
    const file = await fetch(`${url}/file`, { headers });
    const events = await fetch(`${url}/events`, { headers });
    streams.endAll();
    await assert.rejects(file.text(), /terminated/);
    assert.equal(await events.text(), 'the first part');
  });
}
