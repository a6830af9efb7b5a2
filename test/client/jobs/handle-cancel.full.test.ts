import assert from 'node:assert/strict';
import { once } from 'node:events';
import { test } from 'node:test';
import { connect, defineJob, type JobRun } from '../../../src/client/client.ts';
import { movableClock, startNode } from '../../../src/embedded/embedded.ts';
import { DISTANT_CRON } from '../../harness/schedules.ts';

test('a handle cancels only the job of its call', async (t) => {
  const { url, stop } = await startNode({ dataDir: null, settings: { insecure_open: true }, log() {} });
  const client = connect({ url, namespace: 'tenant' });
  let started = Promise.withResolvers<AbortSignal>();
  const released = Promise.withResolvers<void>();
  const shop = client.app('shop', {
    mail: defineJob('mail', {
      async run({ data, signal }: JobRun<number>) {
        started.resolve(signal);
        await Promise.race([released.promise, once(signal, 'abort')]);
        return data;
      },
    }),
  });
  const worker = await shop.work({ onError() {} });
  t.after(() => worker.stop({ timeout: 0 }).finally(stop));
  const { mail } = shop;
  const later = (data: number, key: string) => mail.schedule(data, { key, at: '2099-01-01T00:00:00Z' });
  const post = async (path: string, body: object, headers = {}) => {
    const init = { method: 'POST', headers: { 'content-type': 'application/json', ...headers } };
    return (await fetch(`${url}/v1${path}`, { ...init, body: JSON.stringify(body) })).json();
  };

  await t.test('a job without a run', async () => {
    const job = await mail.schedule(1, { delay: '1h' });
    assert.deepEqual(await post(`/namespaces/other/jobs/${job.id}/cancel`, {}), { cancelled: false });
    assert.deepEqual([await job.cancel(), await job.cancel()], [true, false]);
    await assert.rejects(job.result(), { state: 'cancelled' });
  });

  await t.test('a key that is replaced, merged, paused and reused', async () => {
    const [first, merged, last] = await Promise.all([later(1, 'a'), later(2, 'a'), later(3, 'a')]);
    await client.pause(last.id);
    assert.deepEqual([await first.cancel(), await merged.cancel(), await last.cancel()], [false, false, true]);
    const reused = await later(3, 'a');
    assert.deepEqual([await last.cancel(), await reused.cancel()], [false, true]);
  });

  await t.test('duplicates', async () => {
    for (const options of [{ key: 'b', ifExists: 'keep' }, { idempotencyKey: 'b' }] as const) {
      const first = await mail.schedule(1, { delay: '1h', ...options });
      const dropped = await mail.schedule(1, { delay: '1h', ...options });
      assert.deepEqual([await dropped.cancel(), await first.cancel()], [false, true]);
    }
  });

  await t.test('a schedule, and a job that has become one', async () => {
    const edited = await mail.schedule(1, { delay: '1h' });
    await client.update(edited.id, { schedule: DISTANT_CRON });
    for (const job of [edited, await mail.schedule(1, { key: 'c', cron: DISTANT_CRON })])
      assert.deepEqual([await job.cancel(), (await client.get(job.id))?.state], [false, 'scheduled']);
  });

  await t.test('retried requests', async () => {
    const enqueue = async (data: number) => {
      const job = { app: 'shop', job: 'mail', key: 'd', delay: '1h', data, request_id: `call-${data}` };
      return (await post('/jobs', { jobs: [job] })).items[0];
    };
    await enqueue(1);
    const { id, version } = await enqueue(2);
    const path = `/jobs/${id}/cancel`;
    assert.deepEqual(await post(path, { version: (await enqueue(1)).version }), { cancelled: false });
    assert.equal((await post(path, {})).code, 'validation_failed');
    const headers = { 'xcron-request-id': crypto.randomUUID() };
    assert.deepEqual(await post(path, { version }, headers), { cancelled: true });
    assert.deepEqual(await post(path, { version }, { ...headers, 'xcron-request-retry': 'true' }), { cancelled: true });
  });

  await t.test('a running job', async () => {
    const job = await mail.enqueue(1, { key: 'e' });
    const aborted = once(await started.promise, 'abort');
    assert.equal(await job.cancel(), true);
    await aborted;
  });

  await t.test('a call for an instant that is running', async () => {
    const at = new Date().toISOString();
    for (const data of [1, 2]) {
      started = Promise.withResolvers();
      const key = `instant-${data}`;
      await mail.schedule(1, { key, at });
      const aborted = once(await started.promise, 'abort');
      const second = await mail.schedule(data, { key, at });
      const repeated = await mail.schedule(data, { key, at });
      assert.deepEqual([await second.cancel(), await repeated.cancel()], [data === 1, false]);
      if (data === 2) assert.equal(await (await mail.schedule(1, { key, at })).cancel(), true);
      await aborted;
    }
  });

  await t.test('a follow-up', async () => {
    started = Promise.withResolvers();
    const running = await mail.enqueue(1, { key: 'f' });
    await started.promise;
    const followUp = await mail.enqueue(2, { key: 'f' });
    assert.deepEqual([await running.cancel(), await followUp.cancel()], [false, true]);
    released.resolve();
    assert.equal(await running.result(), 1);
    await assert.rejects(followUp.result(), { state: 'cancelled' });
  });
});

test('a handler on a movable clock gets its signal', async (t) => {
  const { client, stop } = await startNode({ log() {}, clock: movableClock() });
  t.after(stop);
  let started = Promise.withResolvers<AbortSignal>();
  const hang = defineJob('hang', {
    async run({ signal }) {
      started.resolve(signal);
      await once(signal, 'abort');
    },
  });
  const shop = client.app('shop', { hang });
  await shop.work({ onError() {} });
  for (const isByHandle of [true, false]) {
    started = Promise.withResolvers();
    const job = await shop.hang.enqueue();
    const aborted = once(await started.promise, 'abort');
    await (isByHandle ? job.cancel() : client.cancelRun({ task_id: job.id, run: 1 }));
    await aborted;
    await assert.rejects(job.result(), { state: 'cancelled' });
  }
});

test('a call that replaces the payload of a waiting retry can cancel it', async (t) => {
  const clock = movableClock('2027-01-31T08:00:00Z');
  const { client, stop } = await startNode({ log() {}, clock });
  t.after(stop);
  const run = t.mock.fn((_run: JobRun<number>) => Promise.reject(new Error('unavailable')));
  const shop = client.app('shop', { fail: defineJob('fail', { run }) });
  await shop.work({ onError() {} });
  const options = { key: 'a', at: '2027-01-31T09:00:00Z' };
  await shop.fail.schedule(1, options);
  await clock.advance(options.at);
  assert.equal(run.mock.callCount(), 1);
  assert.equal(await (await shop.fail.schedule(2, options)).cancel(), true);
});
