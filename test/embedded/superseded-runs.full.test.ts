import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { type TestContext, test } from 'node:test';
import { defineJob, RetryAfterError } from '../../src/client/client.ts';
import { startRestartableNode } from './restartable-node.ts';

const START = '2027-03-01T07:59:00Z';

async function runAgainst(t: TestContext, status: number, overlap: 'allow' | 'replace', headers = {}) {
  const { clock, client } = await startRestartableNode(t, START);
  const server = createServer((_, response) => response.writeHead(status, headers).end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
  const { id } = await client().create({ schedule: '*/5 * * * *', overlap, callback: { url } });
  await clock.advance('20m');
  return { client: client(), id };
}

test('a replaced run that got 503 with Retry-After is missed', async (t) => {
  const { client, id } = await runAgainst(t, 503, 'replace', { 'retry-after': '600' });
  assert.equal((await Array.fromAsync(client.executions(id))).at(-1)?.counts_as, 'missed');
  const reasons = (await Array.fromAsync(client.missed())).map(({ reason }) => reason);
  assert.deepEqual(reasons, ['target_down']);
});

for (const status of [502, 504])
  test(`the missed list shows whether a range has a failed run (${status})`, async (t) => {
    const { client } = await runAgainst(t, status, 'allow');
    const ranges = await Array.fromAsync(client.missed());
    assert.deepEqual(
      ranges.map(({ has_failed_run }) => has_failed_run),
      [status === 504 ? true : undefined],
    );
  });

for (const error of [new Error('broken'), new RetryAfterError('10m')])
  test(`replaced jobs that throw ${error.name} count as failed, and alert once`, async (t) => {
    const { clock, client, target } = await startRestartableNode(t, START);
    const alerts: string[] = [];
    target.respond = ({ body }) => {
      alerts.push(JSON.parse(body).type);
      return 204;
    };
    const shop = client().app('shop', { mail: defineJob('mail', { run: () => Promise.reject(error) }) });
    await shop.work({ onError() {} });
    const { id } = await shop.mail.schedule(undefined, { key: 'mail', cron: '*/7 * * * *' });
    await client().update(id, { overlap: 'replace', retry: { attempts: 50 }, on_failure: { url: target.url } });
    await clock.advance('59m');
    assert.equal(alerts.length, 0);
    await clock.advance('70m');
    assert.deepEqual(alerts, ['execution.failed']);
    assert.equal((await Array.fromAsync(client().executions(id))).at(-1)?.counts_as, 'failed');
  });
