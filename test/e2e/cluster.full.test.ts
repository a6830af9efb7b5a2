import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readdirSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, test } from 'node:test';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { removeOwn } from '../../ops/tools/remove-own.mjs';
import { CONNECT_TIMEOUT_MS } from '../../src/transport/limits.ts';
import { createTask, readJson, sendJson, tryCreateTask, YEARLY_TASK } from '../harness/client.ts';
import { fetchClusterStatus, type NatsCluster, openNatsCluster } from '../harness/nats-cluster.ts';
import { type NodeProcess, startNodeProcess } from '../harness/node-process.ts';
import { openSink, type Sink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';
import { adminParityTests } from './admin-parity.ts';
import { CRASH_ON_EVENT, dependencyFailoverTests } from './dependency-failover.ts';
import { eventStreamTests } from './event-stream.ts';
import { CLUSTER_SECRET, unauthorizedClientTests } from './unauthorized-nats-client.ts';

/**
 * Three processes on a real nats-server, started as in the README. All tests share these processes and run in sequence.
 */
describe('three nodes over NATS', () => {
  let cluster: NatsCluster;
  let sink: Sink;
  before(async () => {
    sink = await openSink();
    const environment = { XCRON_CLUSTER_SECRET: CLUSTER_SECRET, ...CRASH_ON_EVENT };
    cluster = await openNatsCluster(['n1', 'n2', 'n3'], environment, ['--nats-events']);
  });
  after(async () => {
    await cluster?.close();
    await sink?.close();
  });

  describe('the same operations through HTTP, the CLI and NATS', () => adminParityTests(() => cluster));
  describe('events through the CLI and over NATS', () => eventStreamTests(() => cluster));
  describe('unauthorized clients on the NATS server', () => unauthorizedClientTests(() => cluster));

  test('a task created on any node is immediately readable on every other node', async () => {
    const nodes = [...cluster.nodes.values()];
    for (const node of nodes) {
      const { taskId } = await createTask(node.url, YEARLY_TASK);
      for (const other of nodes) assert.equal((await readJson(`${other.url}/v1/tasks/${taskId}`)).status, 200);
    }
    const views = await Promise.all(nodes.map(fetchClusterStatus));
    assert.equal(new Set(views.map(({ cluster_id }) => cluster_id)).size, 1);
  });

  test('every node reports the URL, replication progress and liveness of every member', async () => {
    const urls = Object.fromEntries([...cluster.nodes].map(([nodeId, { url }]) => [nodeId, url]));
    for (const node of cluster.nodes.values()) {
      await until(
        async () => {
          const { members, leader_id } = await fetchClusterStatus(node);
          return members.every(
            ({ node_id, kind, role, http_url, match_index, lag_ms, alive }) =>
              kind === 'voter' &&
              http_url === urls[node_id] &&
              (match_index ?? 0) > 0 &&
              lag_ms !== null &&
              alive &&
              role === (node_id === leader_id ? 'leader' : 'follower'),
          );
        },
        async () => JSON.stringify(await fetchClusterStatus(node)),
      );
    }
  });

  test('a node has enough libuv threads for its sender’s concurrent DNS lookups', async () => {
    // libuv starts all its threads when the first is needed, such as for a DNS lookup. Only half of them may run
    // lookups.
    const nodes = [...cluster.nodes.values()];
    const threads = () => nodes.map(({ pid }) => readdirSync(`/proc/${pid}/task`).length);
    const named = await openSink();
    const callback = { url: named.url.replace('127.0.0.1', 'localhost') };
    const created: string[] = [];
    await until(
      async () => {
        created.push((await createTask(nodes[0]?.url ?? '', { schedule: new Date().toISOString(), callback })).taskId);
        return threads().every((count) => count >= 32);
      },
      () => `the nodes have ${threads().join(', ')} threads`,
    );
    await until(
      () => created.every((taskId) => named.taskIds.has(taskId)),
      () => 'not every callback has arrived',
    );
    await named.close();
  });

  test('a task whose callback targets any node of the cluster is rejected', async () => {
    for (const node of cluster.nodes.values()) {
      for (const { url } of cluster.nodes.values()) {
        const task = { ...YEARLY_TASK, callback: { url: `${url}/xcron/createTask` } };
        await until(
          async () => (await tryCreateTask(node.url, task)).status === 422,
          async () => `${node.url} takes a task that calls ${url}`,
        );
      }
    }
  });

  test('a revoked token is rejected by every node, including one that was suspended during the revocation', async () => {
    const [first, suspended] = [...cluster.nodes.values()];
    assert.ok(first !== undefined && suspended !== undefined);
    const { token } = await sendJson('POST', `${first.url}/v1/tokens`, { name: 'ci', role: 'viewer' });
    const headers = { authorization: `Bearer ${token}` };
    const use = async ({ url }: NodeProcess) => (await fetch(`${url}/v1/tasks`, { headers })).status;
    const useAll = () => Promise.all([...cluster.nodes.values()].map(use));
    // On a busy machine, a node may have to find its leader first.
    const waitForStatus = (status: number) =>
      until(
        async () => (await useAll()).every((one) => one === status),
        async () => `${await useAll()}`,
      );
    await waitForStatus(200);
    process.kill(suspended.pid, 'SIGSTOP');
    try {
      const revoke = async () => (await fetch(`${first.url}/v1/tokens/ci`, { method: 'DELETE' })).status;
      await until(
        async () => [200, 404].includes(await revoke()),
        () => 'it is not revoked',
      );
      const used = useAll();
      process.kill(suspended.pid, 'SIGCONT');
      assert.ok(!(await used).includes(200));
      await waitForStatus(401);
    } finally {
      process.kill(suspended.pid, 'SIGCONT');
    }
  });

  test('a callback is sent once when the leader is killed before its due time, and the node rejoins', async () => {
    const leader = await cluster.leader();
    const dueAtMs = Math.ceil(Date.now() / 1_000) * 1_000 + 1_000;
    const schedule = new Date(dueAtMs).toISOString();
    const { taskId } = await createTask(cluster.node(leader).url, {
      schedule,
      callback: { url: sink.url, body: { hello: 'cluster' } },
    });
    await cluster.kill(leader, 'SIGKILL');
    await until(
      () => sink.taskIds.has(taskId),
      () => 'no callback',
    );
    assert.deepEqual(
      sink.received.map(({ body, scheduledAtMs }) => ({ body, scheduledAtMs })),
      [{ body: '{"hello":"cluster"}', scheduledAtMs: dueAtMs }],
    );
    for (const node of cluster.nodes.values()) {
      const aliveOf = async () =>
        (await fetchClusterStatus(node)).members.map(({ node_id, alive }) => [node_id, alive]);
      await until(
        async () => (await aliveOf()).every(([nodeId, alive]) => alive === (nodeId !== leader)),
        async () => JSON.stringify(await aliveOf()),
      );
    }
    const restarted = await cluster.start(leader);
    assert.equal((await readJson(`${restarted.url}/v1/tasks/${taskId}`)).status, 200);
  });

  describe('tasks with `after`', () => dependencyFailoverTests(() => cluster));

  test('with two of three nodes down, writes fail promptly and stale reads work until a quorum returns', async () => {
    const leader = await cluster.leader();
    const { taskId } = await createTask(cluster.node(leader).url, YEARLY_TASK);
    const [survivor = '', other = ''] = [...cluster.nodes.keys()].filter((nodeId) => nodeId !== leader);
    const { url } = cluster.node(survivor);
    assert.equal((await readJson(`${url}/v1/tasks/${taskId}`)).status, 200);
    await Promise.all([cluster.kill(leader, 'SIGKILL'), cluster.kill(other, 'SIGKILL')]);
    await until(
      async () =>
        (await readJson<{ reason: string | null }>(`${url}/readyz`)).value.reason?.startsWith(
          'waiting for a leader: ',
        ) === true,
      () => 'the survivor still believes in its leader',
    );

    const refused = await fetch(`${url}/v1/tasks`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify(YEARLY_TASK),
    });
    assert.equal(refused.status, 503);
    assert.ok(Number(refused.headers.get('retry-after')) > 0);
    // A write that had waited for its deadline would have an unknown outcome instead.
    assert.equal(((await refused.json()) as { code: string }).code, 'no_leader');
    assert.equal((await readJson(`${url}/v1/tasks/${taskId}`)).status, 503);
    const stale = await readJson<{ id: string }>(`${url}/v1/tasks/${taskId}?consistency=stale`);
    assert.deepEqual([stale.status, stale.value.id], [200, taskId]);

    await cluster.start(other);
    await cluster.leader();
    await createTask(url, YEARLY_TASK);
    assert.equal((await readJson(`${url}/v1/tasks/${taskId}`)).status, 200);
    await cluster.start(leader);
  });
});

test('a node exits on SIGTERM even after a NATS connection attempt has timed out', async () => {
  const nats = await startNatsServer();
  const directory = mkdtempSync(join(tmpdir(), 'xcron-slow-nats-'));
  // The proxy delays the first connections for longer than the client's connect timeout.
  const delayTimers: NodeJS.Timeout[] = [];
  const proxy = createServer((socket) => {
    const upstream = connect(nats.port, '127.0.0.1');
    for (const end of [socket, upstream]) end.on('error', () => {});
    socket.pipe(upstream);
    if (delayTimers.length >= 2) upstream.pipe(socket);
    else delayTimers.push(setTimeout(() => upstream.pipe(socket), CONNECT_TIMEOUT_MS + 200));
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const { port } = proxy.address() as AddressInfo;
  try {
    const node = await startNodeProcess(directory, { flags: ['--nats-url', `nats://127.0.0.1:${port}`] });
    await until(
      () => node.output().includes('connected to NATS'),
      () => node.output(),
    );
    assert.equal(await node.kill('SIGTERM'), 0);
  } finally {
    proxy.close();
    await nats.kill('SIGKILL');
    removeOwn(directory);
  }
});
