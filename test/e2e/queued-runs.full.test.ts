import assert from 'node:assert/strict';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { connect } from '../../src/client/client.ts';
import type { Execution } from '../../src/client/responses.ts';
import { RECORDED_WAIT_MIN_MS } from '../../src/tasks/runs/waits.ts';
import { sendJson } from '../harness/client.ts';
import { openNatsCluster } from '../harness/nats-cluster.ts';
import { until } from '../harness/wait.ts';

test('every node reports the runs beyond the concurrency of a target as queued, also with one node dead', async (t) => {
  const cluster = await openNatsCluster(['n1', 'n2', 'n3']);
  t.after(() => cluster.close());
  const leader = await cluster.leader();
  const { url } = cluster.node(leader);
  const client = connect({ url });

  async function checkBurst(concurrency: number, runs: number, running: number): Promise<void> {
    let held: ServerResponse[] | null = [];
    const server = createServer((_, response) => void (held?.push(response) ?? response.end()));
    t.after(() => server.close().closeAllConnections());
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    const target = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    await client.setTarget(target, concurrency);
    const schedule = new Date(Date.now() + 2_000);
    const tasks = await Promise.all(
      Array.from({ length: runs }, () => client.create({ schedule, callback: { url: target } })),
    );
    await until(
      () => held?.length === running && Date.now() > schedule.getTime() + 4 * RECORDED_WAIT_MIN_MS,
      () => `${held?.length} requests are in flight`,
    );
    const readRun = async (base: string, id: string) =>
      (await sendJson<{ items: Execution[] }>('GET', `${base}/v1/tasks/${id}/executions`)).items[0];
    for (const node of cluster.nodes.values()) {
      const value = await sendJson<{ running_count: number; queued_count: number }>('GET', `${node.url}/v1/running`);
      assert.deepEqual([value.running_count, value.queued_count], [running, runs - running]);
      const statuses = await Promise.all(
        tasks.map(async ({ id }) => ((await readRun(node.url, id)) ?? (await connect(node).get(id)))?.queued),
      );
      assert.deepEqual(
        statuses.filter((status) => status !== null),
        Array(runs - running).fill({ reason: 'target_concurrency', name: target, since: schedule.toISOString() }),
      );
    }
    for (const response of held) response.end();
    held = null;
    const readAll = () => Promise.all(tasks.map(({ id }) => readRun(url, id)));
    await until(
      async () => (await readAll()).every((run) => run?.state === 'succeeded'),
      async () => JSON.stringify(await readAll()),
    );
    const waited = (await readAll()).filter((run) => run?.waits.some(({ name }) => name === target));
    assert.equal(waited.length, runs - running);
  }

  await checkBurst(2, 6, 2);
  await cluster.kill([...cluster.nodes.keys()].find((nodeId) => nodeId !== leader) as string, 'SIGTERM');
  await checkBurst(2, 6, 2);
  await checkBurst(6, 12, 6);
});
