import assert from 'node:assert/strict';
import { test } from 'node:test';
import { onceAt, SendingCluster } from '../../sim/hanging/sending-cluster.ts';

const HOST = 'http://app.test';
const TASKS = 130;

test('retries that wait at the sender count as queued, not as in flight', async () => {
  const cluster = new SendingCluster();
  const batch = [];
  while (batch.length < TASKS)
    batch.push(
      await cluster.create({
        route: `${HOST}/remind`,
        schedule: onceAt(5),
        respond: () => null,
        fields: { timeout: '30s' },
      }),
    );
  await cluster.operate({ type: 'set-target', target: HOST, concurrency: 50 });
  await cluster.runUntil(50);
  const [{ in_flight, queued }] = (await cluster.read('/v1/targets/stats')).items;
  assert.equal(in_flight, batch.flat().filter(({ endedAtMs }) => endedAtMs === null).length);
  assert.equal(queued, TASKS - in_flight);
});
