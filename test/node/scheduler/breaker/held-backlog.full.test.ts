import assert from 'node:assert/strict';
import { test } from 'node:test';
import { onceAt, SendingCluster } from '../../../sim/hanging/sending-cluster.ts';

const HOST = 'http://app.test';
const DUE_S = 5;
/** The requests that were claimed before the window have ended by then. */
const HELD_S = 250;
/** An automatic timeout is too long to start a window. */
const SHORT = { timeout: '30s' };

/** Creates more hanging tasks than a sender can queue, so that the healthy ones behind them are late and unclaimed. */
async function createBacklog(...healthy) {
  const cluster = new SendingCluster();
  const route = `${HOST}/remind`;
  for (let task = 0; task < 400; task++)
    await cluster.create({ route, schedule: onceAt(DUE_S), respond: () => null, fields: SHORT });
  const requests = [];
  const respond = () => ({ status: 200, afterMs: 50 });
  for (const fields of healthy)
    requests.push(await cluster.create({ route, schedule: onceAt(DUE_S), respond, fields }));
  return { cluster, listStarts: () => requests.map(([first]) => first && Math.round(first.startedAtMs / 1_000)) };
}

test('a window releases a run an hour before its deadline or on request, and holds no single attempt', async () => {
  const { cluster, listStarts } = await createBacklog(
    { retry: { attempts: 1 } },
    { tags: ['urgent'] },
    { start_within: '65m' },
    { give_up_after: '66m' },
    {},
  );
  await cluster.runUntil(HELD_S);
  await cluster.send('POST', '/v1/tasks/bulk/retry', { filter: { tag: 'urgent' } });
  await cluster.runUntil(400);
  const [singleS, ...others] = listStarts();
  assert.ok(singleS < HELD_S);
  assert.deepEqual(others, [HELD_S, DUE_S + 300, DUE_S + 360, undefined]);
});

for (const [title, method, path, fields] of [
  ['target retry', 'POST', '/v1/targets/retry', {}],
  ['setting the concurrency', 'PUT', '/v1/targets', { concurrency: 64 }],
])
  test(`${title} ends a window at once`, async () => {
    const cluster = new SendingCluster();
    const batch = [];
    while (batch.length < 100)
      batch.push(
        await cluster.create({ route: `${HOST}/remind`, schedule: onceAt(DUE_S), respond: () => null, fields: SHORT }),
      );
    const countOpen = () => batch.flat().filter(({ endedAtMs }) => endedAtMs === null).length;
    await cluster.runUntil(140);
    assert.equal(countOpen(), 1);
    await cluster.send(method, path, { url: HOST, ...fields });
    await cluster.runUntil(142);
    assert.ok(countOpen() >= 10, `${countOpen()} open requests`);
  });

test('manual retries pass a window, however long they wait for a slot', async () => {
  const cluster = new SendingCluster();
  const task = {
    route: `${HOST}/remind`,
    schedule: onceAt(DUE_S),
    respond: () => null,
    fields: { ...SHORT, tags: ['all'] },
  };
  const batch = [];
  while (batch.length < 200) batch.push(await cluster.create(task));
  await cluster.runUntil(HELD_S);
  await cluster.send('POST', '/v1/tasks/bulk/retry', { filter: { tag: 'all' } });
  await cluster.runUntil(HELD_S + 220);
  const isUnsent = (requests) => requests.every(({ endedAtMs }) => endedAtMs !== null && endedAtMs < HELD_S * 1_000);
  assert.equal(batch.filter(isUnsent).length, 0);
});

test('a window holds a late run that has not failed, but not one that is only seconds late', async () => {
  const { cluster } = await createBacklog({ tags: ['late'], start_within: '65m' });
  const respond = () => ({ status: 200, afterMs: 50 });
  await cluster.runUntil(HELD_S);
  const recent = await cluster.create({ route: `${HOST}/remind`, schedule: onceAt(HELD_S - 5), respond });
  await cluster.runUntil(HELD_S + 1);
  assert.equal(recent.length, 1);
  await cluster.runUntil(400);
  const { items } = await cluster.read('/v1/executions?tag=late');
  const [{ failures, waits }] = items;
  assert.equal(failures, 0);
  assert.ok(waits.some(({ reason }) => reason === 'retry_budget'));
});
