import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { startPolledCluster } from '../../service/polled-cluster.ts';

/** I17, and `misfire: skip` for the schedules of workers. The clock starts at midnight. */

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

async function start(t: TestContext, fields: object) {
  const served = await startPolledCluster(t, ['n1']);
  const { clock, request, create, poll, loseLeader } = served;
  const id = await create({
    schedule: '0 1 * * *',
    start_within: '5m',
    description: '/etc/crontab:7',
    on_failure: { url: 'http://127.0.0.1:9000/alerts', format: 'chat' },
    ...fields,
  });
  const list = async (path: string) => (await request('GET', path)).json.items;
  /** Restarts the node at a time of the first day. No worker is connected at first. */
  async function bootAt(atMs: number): Promise<void> {
    await clock.jump(Date.UTC(2027, 0, 1) + atMs - clock.nowMs());
    await loseLeader();
    await clock.advance(2_000);
  }
  return {
    ...served,
    id,
    bootAt,
    takeAll: async () =>
      (await poll({ take: 10, concurrency: 10, waitMs: 2_000 })).jobs.map(({ headers }) =>
        headers['xcron-scheduled-at']?.slice(11, 16),
      ),
    listMissed: async () =>
      (await list('/v1/missed')).map(
        ({ from, through, reason }) => `${from.slice(11, 16)} ${through.slice(11, 16)} ${reason}`,
      ),
    listAlerts: async () => (await list('/v1/tasks?tag=xcron:notice')).map(({ callback }) => callback.body.text),
  };
}

test('a run starts late within its deadline, once', async (t) => {
  const { bootAt, takeAll, listMissed, listAlerts } = await start(t, { timeout: '1m' });
  await bootAt(HOUR_MS + 4 * MINUTE_MS);
  assert.deepEqual([await takeAll(), await takeAll(), await listMissed(), await listAlerts()], [['01:00'], [], [], []]);
});

for (const fields of [{ delivery: 'at_most_once' }, { retry: { attempts: 3 } }, { overlap: 'queue' }])
  test(`a run that is past its deadline is missed, and alerts: ${JSON.stringify(fields)}`, async (t) => {
    const { id, bootAt, takeAll, listMissed, listAlerts } = await start(t, fields);
    await bootAt(HOUR_MS + 6 * MINUTE_MS);
    assert.deepEqual([await takeAll(), await listMissed()], [[], ['01:00 01:00 no_sender']]);
    assert.deepEqual(await listAlerts(), [
      `Task ${id} (/etc/crontab:7) has failed: given_up: the run was missed, because it could not start within 5m\nTime: 2027-01-01 01:06:00.000 UTC`,
    ]);
  });

test('missed runs alert even if a later one is still in time', async (t) => {
  const { bootAt, takeAll, listMissed, listAlerts } = await start(t, { schedule: '@hourly' });
  await bootAt(9 * HOUR_MS + 3 * MINUTE_MS);
  assert.deepEqual([await takeAll(), await listMissed()], [['09:00'], ['01:00 08:00 no_sender']]);
  assert.equal((await listAlerts()).length, 1);
});

test('a run that waits for a worker is missed at its deadline', async (t) => {
  const { clock, listMissed, listAlerts } = await start(t, { schedule: 'in 1s', start_within: '20s' });
  await clock.advance(19_000);
  assert.deepEqual(await listAlerts(), []);
  await clock.advance(4_000);
  assert.deepEqual(await listMissed(), ['00:00 00:00 target_down']);
  assert.equal((await listAlerts()).length, 1);
});

test('the deadline does not limit a retry', async (t) => {
  const { clock, take, poll, toResult } = await start(t, { schedule: 'in 1s', start_within: '5s' });
  await poll({ results: [{ ...toResult(await take(), 503), retryAfterMs: 20_000 }] });
  await clock.advance(15_000);
  assert.equal((await take()).headers['xcron-attempt'], '2');
});

test('the deadline does not count the wait for an earlier run under overlap: queue', async (t) => {
  const fields = { schedule: '*/20 * * * * *', start_within: '5s', overlap: 'queue' };
  const { clock, take, work, poll, toResult, takeAll, listAlerts } = await start(t, fields);
  await clock.advance(15_000);
  const job = await take();
  await work(job, 30_000);
  await poll({ results: [toResult(job)] });
  assert.deepEqual([await takeAll(), await listAlerts()], [['00:00'], []]);
});

for (const schedule of ['0 1 * * *', '2027-01-01T01:00:00Z'])
  test(`misfire: skip applies to downtime, although no worker is connected at boot: ${schedule}`, async (t) => {
    const { bootAt, takeAll, listMissed } = await start(t, { schedule, misfire: 'skip', start_within: null });
    await bootAt(9 * HOUR_MS);
    assert.deepEqual(await takeAll(), []);
    assert.match((await listMissed()).join(), /^01:00 \S+ no_sender$/);
  });

test('misfire: skip applies to downtime if the workers had left before it', async (t) => {
  const { clock, create, request, bootAt, poll } = await start(t, { misfire: 'skip', start_within: null });
  await create({ callback: { url: 'xcron://mail/other' } });
  await clock.advance(40_000);
  await bootAt(9 * HOUR_MS);
  const { jobs } = await poll({ take: 10, concurrency: 10, waitMs: 2_000 });
  assert.deepEqual(
    jobs.map(({ path }) => path),
    ['/other'],
  );
  assert.equal((await request('GET', '/v1/missed')).json.items[0]?.reason, 'no_sender');
});

test('misfire: skip keeps a run that waited for its worker before a restart (I16)', async (t) => {
  const { clock, bootAt, takeAll } = await start(t, { schedule: '1 0 * * *', misfire: 'skip', start_within: null });
  await clock.advance(2 * MINUTE_MS);
  await bootAt(3 * MINUTE_MS);
  assert.deepEqual(await takeAll(), ['00:01']);
});

test('a run that was lost with its machine does not extend the deadline of the next one', async (t) => {
  const fields = { schedule: '1,59 0 * * *', overlap: 'queue', delivery: 'at_most_once' };
  const { clock, take, work, bootAt, takeAll, listMissed } = await start(t, fields);
  await clock.advance(55_000);
  await work(await take(), 3_000);
  await bootAt(9 * HOUR_MS);
  await clock.advance(20_000);
  assert.deepEqual([await takeAll(), await listMissed()], [[], ['00:59 00:59 no_sender']]);
});

test('a missed run replaces no running one', async (t) => {
  const fields = { schedule: '1,30 0 * * *', overlap: 'replace', timeout: '1h' };
  const { clock, take, work, bootAt, listMissed } = await start(t, fields);
  await clock.advance(55_000);
  const job = await take();
  await work(job, 3_000);
  await bootAt(40 * MINUTE_MS);
  assert.deepEqual([await work(job, 3_000), await listMissed()], [false, ['00:30 00:30 no_sender']]);
});
