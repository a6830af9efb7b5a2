import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, type ReceivedRun, receive } from '../../src/client/client.ts';
import { openNatsCluster } from './nats-cluster.ts';
import { until } from './node-process.ts';

const RUNS = 30;
const CONCURRENCY = 3;

test('no run is delivered twice while a worker connected to a follower is replaced repeatedly and the leader dies', async () => {
  const cluster = await openNatsCluster(['n1', 'n2', 'n3']);
  try {
    const leader = await cluster.leader();
    const [follower = ''] = [...cluster.nodes.keys()].filter((nodeId) => nodeId !== leader);
    const { url } = cluster.node(follower);
    const client = connect({ url });
    const received = new Map<string, number>();
    const work = ({ taskId }: ReceivedRun) => void received.set(taskId, (received.get(taskId) ?? 0) + 1);
    const startReceiver = () => receive({ url, name: 'shop', concurrency: CONCURRENCY }, work);
    let receiver = startReceiver();
    const schedule = new Date(Date.now() + 1_000);
    const task = {
      schedule,
      timeout: '10s',
      delivery: 'at_most_once',
      callback: { url: 'xcron://shop/order' },
    } as const;
    const ids = (await Promise.all(Array.from({ length: RUNS }, () => client.create(task)))).map(({ id }) => id);
    for (let done = 3; done <= RUNS - 2 * CONCURRENCY; done += 3) {
      await until(
        () => received.size >= done,
        () => `${received.size} of ${RUNS}`,
      );
      const next = startReceiver();
      if (done === 9) await cluster.kill(leader, 'SIGKILL');
      await receiver.stop();
      receiver = next;
    }
    const states = async () => Promise.all(ids.map(async (id) => (await client.get(id))?.last_run?.state));
    await until(
      async () => (await states()).every((state) => state === 'succeeded' || state === 'unknown'),
      async () => `${await states()}`,
    );
    await receiver.stop();
    assert.deepEqual(new Set(received.values()), new Set([1]));
    // The leader's claims for the free slots of the two workers may die with it, before any handler starts.
    assert.ok(received.size >= RUNS - 2 * CONCURRENCY, `${received.size} of ${RUNS}`);
    assert.deepEqual(
      await states(),
      ids.map((id) => (received.has(id) ? 'succeeded' : 'unknown')),
    );
  } finally {
    await cluster.close();
  }
});
