import assert from 'node:assert/strict';
import { test } from 'node:test';
import { connect, type ReceivedRun, receive } from '../../src/client/client.ts';
import { openNatsCluster } from '../harness/nats-cluster.ts';
import { until } from '../harness/wait.ts';

const RUNS = 30;
const CONCURRENCY = 3;

test('each run is delivered once while a worker connected to a follower is replaced repeatedly and the leader dies', async () => {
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
      delivery: 'at_most_once',
      callback: { url: 'xcron://shop/order' },
    } as const;
    const ids = (await Promise.all(Array.from({ length: RUNS }, () => client.create(task)))).map(({ id }) => id);
    for (let done = 3; done <= RUNS; done += 3) {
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
      async () => (await states()).every((state) => state === 'succeeded'),
      async () => `${await states()}`,
    );
    await receiver.stop();
    assert.deepEqual([...received.values()], Array(RUNS).fill(1));
  } finally {
    await cluster.close();
  }
});
