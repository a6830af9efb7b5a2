import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, defineJob } from '../../src/client/client.ts';
import { movableClock, startNode } from '../../src/embedded/embedded.ts';
import { until } from '../harness/wait.ts';

const MAIL = { app: 'shop', job: 'mail' };

async function start(t) {
  const clock = movableClock('2027-03-10T12:00:00Z');
  const node = await startNode({ clock });
  t.after(node.stop);
  const { client } = node;
  const list = async (filter, from = client) => (await Array.fromAsync(from.list(filter))).map(({ id }) => id);
  return { clock, node, client, list };
}

test('cancelling a job type leaves its schedules, similar names and other namespaces alone', async (t) => {
  const { node, client, list } = await start(t);
  const eu = connect({ url: node.url, namespace: 'eu' });
  await client.enqueue(MAIL);
  await client.enqueue({ ...MAIL, delay: '1h', url: 'http://127.0.0.1:9/jobs' });
  await client.enqueue({ ...MAIL, key: 'customer-1', cron: '@daily' });
  const digest = await client.enqueue({ ...MAIL, job: 'mail-digest' });
  await eu.enqueue({ ...MAIL, group: 'acme' });
  for (const [filter, matched] of [
    [{ group: 'acme' }, 0],
    [{ queued: true }, 3],
  ])
    assert.equal((await client.cancelAll(filter, { dryRun: true })).matched, matched);
  assert.equal((await client.cancelAll(MAIL)).done, 2);
  assert.equal((await client.pauseAll({ ...MAIL, schedules: false }, { dryRun: true })).matched, 1);
  assert.equal((await client.cancelAll({ ...MAIL, schedules: true })).done, 1);
  assert.equal((await eu.cancelAll(MAIL)).done, 1);
  assert.deepEqual(await list({ state: 'scheduled' }), [digest.id]);
  await assert.rejects(client.cancelAll({ schedules: true }), /requires app, job or group/);
});

test('lists and bulk actions select the same tasks by group and creation time', async (t) => {
  const { clock, client, list } = await start(t);
  const ids = [];
  for (const group of ['a', 'b', 'a']) {
    ids.push((await client.enqueue({ ...MAIL, group, delay: '1d' })).id);
    await clock.advance('1h');
  }
  const second = (await client.get(ids[1])).created_at;
  for (const [filter, expected] of [
    [{ group: 'a' }, [ids[0], ids[2]]],
    [{ created_from: second }, [ids[1], ids[2]]],
    [{ created_to: second }, [ids[0]]],
    [{ ...MAIL, group: 'a', created_from: second }, [ids[2]]],
  ]) {
    assert.deepEqual(await list(filter), expected);
    assert.equal((await client.cancelAll(filter, { dryRun: true })).matched, expected.length);
  }
  await assert.rejects(client.cancelAll({ created_from: 'yesterday' }), /filter\/created_from/);
});

test('queued jobs include those that wait for a retry, but no running jobs, finished jobs or schedules', async (t) => {
  const released = Promise.withResolvers();
  t.after(released.resolve);
  const { client, list } = await start(t);
  let isRunning = false;
  async function run({ data: kind }) {
    if (kind === 'fails') throw new Error('no connection');
    if (kind !== 'runs') return;
    isRunning = true;
    await released.promise;
  }
  const shop = client.app('shop', { mail: defineJob('mail', { run, retry: { backoff: '1h', backoff_max: '1h' } }) });
  await shop.work({ concurrency: 4, onError() {} });
  const ids = [];
  for (const data of ['runs', 'ends', 'fails']) ids.push((await client.enqueue({ ...MAIL, data })).id);
  const delayed = await client.enqueue({ ...MAIL, delay: '1h' });
  await client.enqueue({ ...MAIL, key: 'customer-1', cron: '@daily' });
  const lastRunOf = async (id) => (await client.get(id)).last_run;
  await until(
    async () => isRunning && (await lastRunOf(ids[1]))?.state === 'succeeded',
    () => 'no job has succeeded',
  );
  await until(
    async () => (await lastRunOf(ids[2]))?.state === 'waiting',
    () => 'no job has failed',
  );
  assert.deepEqual(await list({ queued: true }), [ids[2], delayed.id]);
  assert.deepEqual(await list({ queued: true, order: 'next' }), [delayed.id]);
  assert.equal((await client.cancelAll({ ...MAIL, queued: true })).done, 2);
  assert.equal((await client.get(ids[0])).state, 'scheduled');
  released.resolve();
});
