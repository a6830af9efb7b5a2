import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer as createHttpServer, type ServerResponse } from 'node:http';
import { connect, createServer, type Socket } from 'node:net';
import type { TestContext } from 'node:test';
import type { Machine } from '../../harness/chaos-cluster.ts';
import { portOf } from '../../harness/ports.ts';
import { until } from '../../harness/wait.ts';
import type { Command, Testbed } from './testbed.ts';

/** Leaves time for heartbeats on a loaded machine, but ends long before the node stops waiting for its callback. */
const LEASE_MS = 12_000;

/**
 * A node stops while it waits for a slow callback. Each worker knows only a load balancer that routes whole connections,
 * as a Kubernetes Service does, and all its connections lead to that node. Its poll, its result and its heartbeat must
 * each reach another node before the first one has exited.
 */
export async function testStoppingNode(
  t: TestContext,
  testbed: Testbed,
  commands: ReadonlyMap<string, Command>,
): Promise<void> {
  const { cluster } = testbed;
  const stopping = await startSlowCallback(t, testbed);
  let backend = stopping.machine;
  const url = await startBalancer(t, () => backend);
  const apps = await Promise.all(
    [...commands.values()].map(async (command) => {
      const queue = testbed.createQueue(t, command);
      const worker = queue.startWorker({ url, concurrency: 3 });
      const short = await queue.enqueue('/hold', { timeout: `${LEASE_MS}ms` });
      const shortJob = await worker.waitForEvent('start');
      const long = await queue.enqueue('/hold', { timeout: `${LEASE_MS}ms` });
      return { queue, worker, short, shortJob, long, longJob: await worker.waitForEvent('start', 2) };
    }),
  );

  const { node } = stopping.machine;
  backend = cluster.machines.find((machine) => machine !== stopping.machine) ?? assert.fail('no other node');
  testbed.faultyNode = stopping.machine;
  const exited = node.stop('SIGTERM');
  try {
    await testbed.waitForLeader();
    await Promise.all(
      apps.map(async ({ queue, worker, short, shortJob, long, longJob }) => {
        worker.finish(shortJob);
        const next = await queue.enqueue('/succeed', { timeout: '1m' });
        // A new leader extends the leases by itself, so only a later renewal proves that a heartbeat arrived.
        await queue.expectHeartbeat(long, Date.now() + 1_000, LEASE_MS);
        worker.finish(longJob);
        await queue.expectSingleStarts([short, long, next]);
      }),
    );
    assert.ok(node.isRunning, 'the workers moved only when the node had exited');
  } finally {
    stopping.respond();
    await exited;
    node.start();
    await cluster.waitUntilReady();
    testbed.faultyNode = null;
  }
}

/** Resolves to the node that has sent a callback, and to a function that responds to it. */
async function startSlowCallback(t: TestContext, testbed: Testbed): Promise<{ machine: Machine; respond(): void }> {
  const responses: ServerResponse[] = [];
  const target = createHttpServer((_, response) => responses.push(response));
  await once(target.listen(0, '127.0.0.1'), 'listening');
  t.after(() => target.close().closeAllConnections());
  const task = { schedule: 'now', timeout: '5m', callback: { url: `http://127.0.0.1:${portOf(target)}/` } };
  const { id } = await testbed.request('PUT', '/v1/tasks/key:slow-callback', task);
  await until(
    () => responses.length > 0,
    () => 'the callback has not arrived',
  );
  const { items } = await testbed.request('GET', `/v1/tasks/${id}/executions`);
  return { machine: testbed.cluster.machine(items[0].attempts.at(-1).node_id), respond: () => responses[0].end() };
}

/** Forwards each new connection to the current backend, and leaves existing ones alone. Resolves to its URL. */
async function startBalancer(t: TestContext, getBackend: () => Machine): Promise<string> {
  const sockets: Socket[] = [];
  const balancer = createServer((client) => {
    const upstream = connect(Number(new URL(getBackend().node.url).port), '127.0.0.1');
    client.on('error', () => upstream.destroy());
    upstream.on('error', () => client.destroy());
    client.pipe(upstream).pipe(client);
    sockets.push(client, upstream);
  });
  await once(balancer.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    balancer.close();
    for (const socket of sockets) socket.destroy();
  });
  return `http://127.0.0.1:${portOf(balancer)}`;
}
