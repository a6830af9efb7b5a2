import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { startRestartableNode } from '../../embedded/restartable-node.ts';
import { runCliInProcess } from '../cli-harness.ts';

const CASES = [
  ['its own backoff', 500, {}, { retry: { attempts: 5, backoff: '1h', backoff_max: '1h' } }],
  ['the Retry-After of a 429', 429, { 'retry-after': '600' }, {}],
  ['the Retry-After of a 503', 503, { 'retry-after': '600' }, {}],
] as const;

for (const [cause, status, headers, settings] of CASES)
  test(`target retry names the command that sends a run which waits for ${cause}`, async (t) => {
    const { clock, client, url } = await startRestartableNode(t, '2027-03-01T00:00:00Z');
    let requests = 0;
    const server = createServer((_, response) => {
      requests += 1;
      response.writeHead(status, { ...headers, connection: 'close' }).end();
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close());
    const target = `http://127.0.0.1:${(server.address() as AddressInfo).port}/sync`;
    const { id } = await client().create({ schedule: 'now', ...settings, callback: { url: target } });
    await clock.advance('1s');

    const { out, err } = await runCliInProcess(['target', 'retry', target, '--server', url()]);
    await clock.advance('10s');
    assert.equal(requests, 1);
    assert.match(out, /has 1 run waiting/);
    assert.match(err, /Retry-After.*own backoff.*"xcron task retry ID RUN"/);

    await runCliInProcess(['task', 'retry', id, '1', '--server', url()]);
    await clock.advance('1s');
    assert.equal(requests, 2);
  });
