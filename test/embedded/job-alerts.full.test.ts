import assert from 'node:assert/strict';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { hostname } from 'node:os';
import { json } from 'node:stream/consumers';
import { test } from 'node:test';
import { defineJob, type JobRun } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { runCliInProcess } from '../cli/cli-harness.ts';
import { until } from '../harness/wait.ts';

const waitFor = (condition: () => boolean | Promise<boolean>) => until(condition, () => String(condition), 50_000);
const onError = (): void => {};

test('100 jobs that throw one error send one chat message, and later one with the count', async (t) => {
  const texts: string[] = [];
  const chat = createServer(async (request, response) => {
    texts.push(((await json(request)) as { text: string }).text);
    response.end();
  });
  await new Promise<void>((resolve) => chat.listen(0, '127.0.0.1', resolve));
  t.after(() => void chat.close());
  const clock = movableClock('2027-03-10T12:00:00Z');
  const node = await startNode({ clock });
  t.after(node.stop);
  const mail = defineJob('mail', {
    retry: { attempts: 1 },
    on_failure: { url: `http://127.0.0.1:${(chat.address() as AddressInfo).port}/`, format: 'chat' },
    run: (_: JobRun<number>) => Promise.reject(new TypeError('to is undefined')),
  });
  const shop = node.client.app('shop', { mail });
  await (await shop.work({ concurrency: 20, onError })).ready;
  await shop.mail.enqueueMany(Array.from({ length: 100 }, (_, data) => ({ data })));
  await clock.advance('4m');
  const link = `\nTime: 2027-03-10 12:00:00.000 UTC\n<${node.url}/#/failed?target=xcron%3A%2F%2Fshop&amp;job=mail|Show the runs>`;
  assert.deepEqual(texts.splice(0), [`Task shop:mail has failed: TypeError: to is undefined${link}`]);
  await clock.advance('20m');
  assert.deepEqual(texts, [
    `100 jobs of type shop:mail have failed since 2027-03-10 12:00 UTC. The latest: TypeError: to is undefined${link}`,
  ]);
});

test('only a failed attempt records its worker, also if its lease has expired', async (t) => {
  const node = await startNode({ dataDir: null, settings: { insecure_open: true } });
  t.after(node.stop);
  const { client, url } = node;
  const attemptsOf = async (id: string) => (await Array.fromAsync(client.executions(id)))[0]?.attempts ?? [];
  const flaky = defineJob('flaky', {
    retry: { attempts: 2, backoff: '1s' },
    run: ({ attempt }: JobRun) => (attempt === 1 ? Promise.reject(new TypeError('broken')) : undefined),
  });
  const shop = client.app('shop', { flaky });
  await shop.work({ onError });
  const job = await shop.flaky.enqueue();
  await job.result();
  const workers = (await attemptsOf(job.id)).filter(({ result }) => result !== 'withheld').map(({ worker }) => worker);
  assert.deepEqual(workers, [{ host: hostname(), pid: process.pid }, undefined]);
  const history = ['task', 'history', job.id, '--server', url];
  assert.ok((await runCliInProcess(history, {}, 80)).err.includes(`ran on ${hostname()} (pid ${process.pid})`));
  assert.doesNotMatch((await runCliInProcess(history)).err, /ran on/);

  const abandoned = defineJob('abandoned', { retry: { attempts: 1 }, timeout: '1s', run() {} });
  const { id } = await client.app('other', { abandoned }).abandoned.enqueue();
  let polls = 0;
  await waitFor(async () => {
    const poll = { id: `w-${++polls}`, worker: 'w', take: 1, wait_ms: 1_000, identity: { host: 'web-1' } };
    const headers = { 'content-type': 'application/json' };
    const response = await fetch(`${url}/v1/receivers/other/poll`, {
      method: 'POST',
      headers,
      body: JSON.stringify(poll),
    });
    assert.equal(response.status, 200, await response.text());
    return (await attemptsOf(id)).at(-1)?.result === 'failed';
  });
  const expired = (await attemptsOf(id)).at(-1);
  assert.deepEqual([expired?.error, expired?.worker], ['job_silent', { host: 'web-1', pid: null }]);
});
