import assert from 'node:assert/strict';
import { test } from 'node:test';
import { onceAt, SendingCluster } from '../../sim/hanging/sending-cluster.ts';

const HOST = 'http://app.test';
const SLOW = { status: 200, afterMs: 4_000 };
const FAILURE = { status: 500, afterMs: 1 };
const LATE_RETRY = { retry: { backoff: '1h', backoff_max: '1h' } };
const TIMES_OUT = { timeout: '2s', ...LATE_RETRY };
const NEW_URL = { callback: { url: `${HOST}/next`, body: 1 } };
const NEW_BODY = { callback: { url: `${HOST}/check`, body: 2 } };

async function fillSlots(cluster) {
  await cluster.operate({ type: 'set-target', target: HOST, concurrency: 1 });
  await cluster.create({ route: `${HOST}/other`, schedule: onceAt(10), respond: () => ({ ...SLOW, afterMs: 6_000 }) });
}

for (const [
  title,
  runs,
  { change = NEW_BODY, atS = 13, response = SLOW, fields = {}, setUp = undefined, voters = 1, manual = undefined },
] of [
  ['another body during the attempt', 2, {}],
  ['another URL during the attempt', 2, { change: NEW_URL, voters: 3 }],
  ['another body before the report', 2, { response: { status: 202, afterMs: 1 }, fields: { completion: 'report' } }],
  ['another body beside a manual run that failed', 2, { manual: FAILURE, fields: LATE_RETRY }],
  [
    'another body before a retry, after a manual run',
    1,
    { response: FAILURE, manual: { ...SLOW, afterMs: 1 }, fields: LATE_RETRY },
  ],
  ['another body before a retry, during a manual run', 1, { response: FAILURE, manual: SLOW, fields: LATE_RETRY }],
  ['no change', 1, { change: {} }],
  ['another name', 1, { change: { name: 'other' } }],
  ['another body after an early claim', 1, { atS: 11.9 }],
  ['another body while the run waits at its sender', 1, { setUp: fillSlots }],
  ['another body before a retry', 1, { response: FAILURE, fields: LATE_RETRY }],
  ['another body after a timeout', 2, { atS: 15, fields: TIMES_OUT }],
  ['another body after a 504', 2, { response: { status: 504, afterMs: 1 }, fields: LATE_RETRY }],
  ['another URL after a timeout', 1, { atS: 15, fields: TIMES_OUT, change: NEW_URL }],
  ['another body long after a timeout', 1, { atS: 615, fields: TIMES_OUT }],
  ['another body after a 502', 1, { response: { status: 502, afterMs: 1 }, fields: LATE_RETRY }],
])
  test(`a PUT with the same delay and ${title} ${runs === 2 ? 'schedules a follow-up' : 'keeps the due time'}`, async () => {
    const cluster = new SendingCluster({ voters });
    const requests = ['check', 'next'].map((path) =>
      cluster.hosts.serve(`${HOST}/${path}`, (earlier) => (earlier === 1 && manual) || response),
    );
    const task = { schedule: 'in 10s', callback: { url: `${HOST}/check`, body: 1 }, ...fields };
    const put = (more) => cluster.send('PUT', '/v1/tasks/key:order', { ...task, ...more });
    const readSchedule = async () => (await cluster.read('/v1/tasks/key:order')).schedule;
    await setUp?.(cluster);
    await cluster.runUntil(2);
    await put({});
    const before = await readSchedule();
    await cluster.runUntil(atS - 0.5);
    if (manual) await cluster.send('POST', '/v1/tasks/key:order/run', {});
    await cluster.runUntil(atS);
    await put(change);
    const after = await readSchedule();
    await cluster.runUntil(atS + 1);
    await put(change);
    assert.deepEqual([after !== before, await readSchedule()], [runs === 2, after]);
    await cluster.runUntil(atS + 17);
    assert.equal(new Set(requests.flat().map(({ runId }) => runId)).size, manual ? runs + 1 : runs);
  });

test('a handler that outlives its sender gets its follow-up, although it has rejected the retry as a duplicate', async () => {
  const cluster = new SendingCluster({ voters: 3 });
  const busy = { status: 503, afterMs: 1 };
  const requests = cluster.hosts.serve(`${HOST}/check`, (earlier) => (earlier === 0 ? null : busy));
  const task = { schedule: 'in 10s', callback: { url: `${HOST}/check`, body: 1 }, ...LATE_RETRY };
  await cluster.send('PUT', '/v1/tasks/key:order', task);
  await cluster.runUntil(13);
  await cluster.crashLeader();
  await cluster.runUntil(40);
  assert.deepEqual(
    requests.map(({ status }) => status),
    [null, 503],
  );
  await cluster.send('PUT', '/v1/tasks/key:order', { ...task, ...NEW_BODY });
  await cluster.runUntil(60);
  const followUps = requests.filter(({ runId }) => runId !== requests[0].runId);
  assert.deepEqual(
    followUps.map(({ startedAtMs }) => Math.round(startedAtMs / 1_000)),
    [50],
  );
});
