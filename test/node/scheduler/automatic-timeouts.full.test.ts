import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Task } from '../../../src/client/responses.ts';
import { dailyAt, onceAt, SendingCluster } from '../../sim/hanging/sending-cluster.ts';
import type { HostRequest } from '../../sim/hanging/simulated-hosts.ts';

const HOST = 'http://app.test';
const route = `${HOST}/report`;
const DUE_S = 5;
const MINUTELY = `${DUE_S} * * * * *`;

const workFor = (seconds: number) => () => ({ status: 200, afterMs: seconds * 1_000 });
const statusesOf = (requests: readonly HostRequest[]) => requests.map(({ status }) => status);

test('slow work starts once, whatever its limits and policies are', async () => {
  const cluster = new SendingCluster();
  await cluster.operate({ type: 'set-target', target: 'http://limited.test', concurrency: 5 });
  await cluster.send('POST', '/v1/cluster/set-limit', { name: 'database', concurrency: 5 });
  await cluster.send('POST', '/v1/cluster/set-quota', { namespace: 'shop', in_flight: 5 });
  const plan = { route, schedule: `${DUE_S} */5 * * * *`, respond: workFor(40), fields: {} };
  const tasks = [
    await cluster.create({ ...plan, route: 'http://limited.test/report' }),
    await cluster.create({ ...plan, fields: { limit: 'database' } }),
    await cluster.create({ ...plan, namespace: 'shop' }),
    await cluster.create({ ...plan, fields: { give_up_after: '1h' } }),
    await cluster.create({ ...plan, fields: { overlap: 'skip' } }),
    await cluster.create({ ...plan, fields: { overlap: 'replace' } }),
    await cluster.create({ ...plan, schedule: MINUTELY, respond: workFor(55) }),
  ];
  await cluster.runUntil(DUE_S + 58);
  assert.deepEqual(tasks.map(statusesOf), Array(tasks.length).fill([200]));
});

test('the first burst of slow tasks from createTask leaves slots for the other paths of its host', async () => {
  const cluster = new SendingCluster();
  for (let task = 0; task < 70; task += 1)
    await cluster.create({ route, schedule: dailyAt(DUE_S), respond: workFor(100) });
  const reminder = await cluster.create({ route: `${HOST}/remind`, schedule: onceAt(DUE_S + 3), respond: workFor(1) });
  await cluster.runUntil(DUE_S + 5);
  assert.deepEqual(statusesOf(reminder), [200]);
});

test('runs whose requests were lost together are retried, although their next runs are due', async () => {
  const cluster = new SendingCluster();
  const respond = (earlier: number) => (earlier === 0 ? null : { status: 200, afterMs: 2_000 });
  const tasks: (readonly HostRequest[])[] = [];
  while (tasks.length < 24) tasks.push(await cluster.create({ route, schedule: MINUTELY, respond, fields: {} }));
  await cluster.runUntil(DUE_S + 90);
  for (const requests of tasks) assert.deepEqual(statusesOf(requests), [null, 200, 200]);
});

test('a task whose requests hang until they are replaced is not healthy', async () => {
  const cluster = new SendingCluster();
  await cluster.create({ route, schedule: MINUTELY, respond: () => null, fields: { key: 'k', overlap: 'replace' } });
  await cluster.runUntil(DUE_S + 130);
  assert.notEqual(((await cluster.read('/v1/tasks/key:k')) as Task).health, 'healthy');
});

test('a run that its upstream task releases late gets its whole timeout, past the next due time', async () => {
  for (const overlap of ['allow', 'replace']) {
    const cluster = new SendingCluster();
    await cluster.create({ route, schedule: MINUTELY, respond: workFor(50), fields: { key: 'first' } });
    const fields = { after: ['first'], overlap };
    const requests = await cluster.create({ route, schedule: '@after', respond: workFor(45), fields });
    await cluster.runUntil(DUE_S + 100);
    assert.deepEqual(statusesOf(requests), [200], overlap);
  }
});
