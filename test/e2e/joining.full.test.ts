import assert from 'node:assert/strict';
import { test } from 'node:test';
import { startNatsServer } from '../../ops/tools/nats-server.ts';
import { createTask, readJson, tryCreateTask, YEARLY_TASK } from '../harness/client.ts';
import type { TestNode } from '../harness/in-process-node.ts';
import { fetchClusterStatus, openInProcessCluster } from '../harness/nats-cluster.ts';
import { openSink } from '../harness/sink.ts';
import { until } from '../harness/wait.ts';

const describeMembers = async (node: TestNode): Promise<string> =>
  (await fetchClusterStatus(node)).members
    .map(({ node_id, kind }) => `${node_id} ${kind}`)
    .sort()
    .join(', ');

test('a single node grows into a cluster and a wiped member rejoins, without losing a task', async () => {
  const cluster = await openInProcessCluster([]);
  const sink = await openSink();
  try {
    const singleNode = await cluster.start('n1', { nats_url: null });
    const created = await createTask(singleNode.url, YEARLY_TASK);
    await cluster.kill('n1', 'SIGTERM');

    const first = await cluster.start('n1');
    assert.equal(await describeMembers(first), 'n1 voter');
    await Promise.all([cluster.start('n2', { join: true }), cluster.start('w1', { role: 'worker' })]);
    await until(
      async () => (await describeMembers(first)) === 'n1 voter, n2 voter, w1 worker',
      () => describeMembers(first),
    );
    await cluster.start('n3', { join: true });
    // If only n1 knew of the change, it might not be committed yet. The quorum would then be n1 and n2, and could not
    // tolerate the loss of n1.
    for (const node of [first, cluster.node('n2'), cluster.node('n3')]) {
      await until(
        async () => (await describeMembers(node)) === 'n1 voter, n2 voter, n3 voter, w1 worker',
        () => describeMembers(node),
      );
    }

    // n1 is down for a while. The other nodes have all of its data.
    await cluster.kill('n1', 'SIGTERM');
    await cluster.leader();
    const { url } = cluster.node('n3');
    assert.equal((await readJson(`${url}/v1/tasks/${created.taskId}`)).status, 200);
    assert.equal((await readJson(`${cluster.node('w1').url}/v1/tasks/${created.taskId}`)).status, 200);
    const due = await createTask(cluster.node('w1').url, {
      schedule: new Date(Date.now() + 500).toISOString(),
      callback: { url: sink.url },
    });
    await until(
      () => sink.taskIds.has(due.taskId),
      () => 'no callback',
    );

    // After its disk is wiped, n1 is a new instance with the old node id, and regains its vote once it has caught up
    // (known bug 32).
    cluster.wipe('n1');
    const again = await cluster.start('n1', { join: true });
    await until(
      async () => (await describeMembers(again)) === 'n1 voter, n2 voter, n3 voter, w1 worker',
      () => describeMembers(again),
    );
    assert.equal((await readJson(`${again.url}/v1/tasks/${created.taskId}`)).status, 200);
  } finally {
    await cluster.close();
    await sink.close();
  }
});

test('a single node keeps working when its NATS server is unreachable at startup or fails later', async () => {
  const stoppedNats = await startNatsServer();
  await stoppedNats.kill('SIGKILL');
  const cluster = await openInProcessCluster([]);
  const sink = await openSink();
  try {
    const withoutNats = await cluster.start('n1', { nats_url: stoppedNats.url });
    const create = async (node: TestNode): Promise<void> => {
      const { taskId } = await createTask(node.url, {
        schedule: new Date(Date.now() + 200).toISOString(),
        callback: { url: sink.url },
      });
      await until(
        () => sink.taskIds.has(taskId),
        () => 'no callback',
      );
      assert.equal((await readJson(`${node.url}/readyz`)).status, 200);
    };
    await create(withoutNats);
    await cluster.kill('n1', 'SIGTERM');
    const node = await cluster.start('n1');
    await until(
      () => node.output().includes('connected to NATS'),
      () => node.output(),
    );
    await cluster.nats.kill('SIGKILL');
    await until(
      () => node.output().includes('no connection to a NATS server'),
      () => node.output(),
    );
    await create(node);
    assert.equal(await node.kill('SIGTERM'), 0);
  } finally {
    await cluster.close();
    await sink.close();
  }
});

test('a node that waits to bootstrap names the missing peers, rejects requests, and stops on SIGTERM', async () => {
  const cluster = await openInProcessCluster([]);
  const peers = { peers: 'n1,n2,n3' };
  try {
    const first = await cluster.startUntilListening('n1', peers);
    const reason = async (): Promise<string> =>
      (await readJson<{ reason: string }>(`${first.url}/readyz`)).value.reason;
    await until(async () => (await reason()) === 'waiting for n2, n3, to bootstrap cluster demo', reason);
    assert.equal((await readJson(`${first.url}/livez`)).status, 200);
    assert.equal((await tryCreateTask(first.url, YEARLY_TASK)).status, 503);
    assert.equal((await readJson(`${first.url}/v1/tasks`)).status, 503);
    assert.deepEqual((await fetchClusterStatus(first)).members, []);
    assert.equal((await fetch(`${first.url}/metrics`)).status, 200);
    await cluster.startUntilListening('n2', peers);
    await until(async () => (await reason()) === 'waiting for n3, to bootstrap cluster demo', reason);
    assert.equal(await first.kill('SIGTERM'), 0);

    // No cluster was bootstrapped. The node restarts in the same state, with the same instance id.
    await cluster.startUntilListening('n1', peers);
    await cluster.startUntilListening('n3', peers);
    await cluster.leader();
    for (const node of cluster.nodes.values()) {
      await until(
        async () => (await describeMembers(node)) === 'n1 voter, n2 voter, n3 voter',
        () => describeMembers(node),
      );
      await until(
        async () => (await readJson(`${node.url}/readyz`)).status === 200,
        () => node.output(),
      );
      await createTask(node.url, YEARLY_TASK);
    }
  } finally {
    await cluster.close();
  }
});
