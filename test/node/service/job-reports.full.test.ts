import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Node } from '../../../src/node/node.ts';
import type { TaskDraft } from '../../../src/tasks/decide/command.ts';
import type { TaskId } from '../../../src/tasks/task.ts';
import {
  by,
  committedTaskIdOf,
  followerOf,
  leaderOf,
  waitUntilClusterReady,
  withCluster,
} from '../../harness/cluster-actions.ts';
import type { MemoryCluster } from '../../harness/memory-cluster.ts';
import { until } from '../../harness/wait.ts';
import { draft } from '../../tasks/scenario.ts';

/**
 * Tests of asynchronous jobs, whose targets report their own completion. In this cluster, every target responds with a
 * 2xx status.
 */
const createJob = async ({ node }: { readonly node: Node }, changes: Partial<TaskDraft> = {}): Promise<TaskId> => {
  const job = draft({ schedule: new Date().toISOString(), completion: 'report', ...changes });
  return committedTaskIdOf(await node.submit({ type: 'CreateTask', draft: job, idempotency: null }, by));
};

const report = (node: Node, { request }: MemoryCluster['sent'][number], status: 'running' | 'succeeded' | 'failed') =>
  node.report(request.executionId, request.report?.token ?? '', { status, progress: null, message: null });

const stateOf = async (cluster: MemoryCluster, taskId: TaskId): Promise<string | undefined> => {
  const read = await leaderOf(cluster).node.read('execution', { taskId, run: 1 });
  return read.ok ? read.value?.state : read.reason;
};

const sentTo = (cluster: MemoryCluster, taskId: TaskId) =>
  cluster.sent.filter(({ request }) => request.taskId === taskId);

const waitForState = (cluster: MemoryCluster, taskId: TaskId, state: string): Promise<void> =>
  until(
    async () => cluster.leader() !== undefined && (await stateOf(cluster, taskId)) === state,
    () => `run 1 is not ${state}`,
  );

test('a running job survives two failovers, and every node accepts its completion report', async () => {
  await withCluster(async (cluster) => {
    const taskId = await createJob(followerOf(cluster));
    await waitForState(cluster, taskId, 'running');
    const [sent] = sentTo(cluster, taskId);
    assert.ok(sent !== undefined);
    for (let killed = 0; killed < 2; killed += 1) {
      const { nodeId } = leaderOf(cluster);
      leaderOf(cluster).kill();
      await waitUntilClusterReady(cluster);
      const result = await report(followerOf(cluster).node, sent, 'running');
      assert.equal(result.outcome, 'taken', JSON.stringify(result));
      cluster.restart(nodeId);
      await waitUntilClusterReady(cluster);
    }
    const forged = { ...sent, request: { ...sent.request, report: { url: null, token: `1.1.${'a'.repeat(43)}` } } };
    for (const { node } of cluster.nodes()) assert.equal((await report(node, forged, 'succeeded')).outcome, 'forged');
    for (const { node } of cluster.nodes()) assert.equal((await report(node, sent, 'succeeded')).outcome, 'taken');
    assert.equal((await report(leaderOf(cluster).node, sent, 'failed')).outcome, 'late');
    assert.equal(await stateOf(cluster, taskId), 'succeeded');
    assert.equal(sentTo(cluster, taskId).length, 1);
  });
});

test('a concurrency limit counts a job until its completion is reported, also after a failover', async () => {
  await withCluster(async (cluster) => {
    const limit = { type: 'set-limit', name: 'one', limit: { concurrency: 1 } } as const;
    assert.equal((await leaderOf(cluster).node.operate(limit, by, null)).outcome, 'done');
    const first = await createJob(leaderOf(cluster), { limit: 'one' });
    await waitForState(cluster, first, 'running');
    const { nodeId } = leaderOf(cluster);
    leaderOf(cluster).kill();
    await waitUntilClusterReady(cluster);
    cluster.restart(nodeId);
    await waitUntilClusterReady(cluster);
    const second = await createJob(leaderOf(cluster), { limit: 'one' });
    const other = await createJob(leaderOf(cluster));
    await waitForState(cluster, other, 'running');
    assert.equal(sentTo(cluster, second).length, 0);
    const [sent] = sentTo(cluster, first);
    assert.ok(sent !== undefined);
    await report(followerOf(cluster).node, sent, 'succeeded');
    await waitForState(cluster, second, 'running');
  });
});

test('with overlap replace, the next run cancels a running job that holds the limit’s only slot', async () => {
  await withCluster(async (cluster) => {
    const limit = { type: 'set-limit', name: 'one', limit: { concurrency: 1 } } as const;
    await leaderOf(cluster).node.operate(limit, by, null);
    const taskId = await createJob(leaderOf(cluster), { limit: 'one', overlap: 'replace', schedule: '@every 1s' });
    await until(
      () => sentTo(cluster, taskId).length > 1,
      () => 'there is no second run',
    );
    assert.equal(await stateOf(cluster, taskId), 'cancelled');
  });
});

test('a job that misses its deadline is retried, and a report from the first attempt is then rejected as late', async () => {
  await withCluster(async (cluster) => {
    const retry = { attempts: 5, backoffMs: 10, backoffMaxMs: 10 };
    const taskId = await createJob(leaderOf(cluster), { deadlineMs: 1_000, retry });
    await until(
      () => sentTo(cluster, taskId).length > 1,
      () => 'there is no second attempt',
    );
    const [first, second] = sentTo(cluster, taskId);
    assert.ok(first !== undefined && second !== undefined);
    assert.equal((await report(leaderOf(cluster).node, first, 'succeeded')).outcome, 'late');
    assert.equal((await report(leaderOf(cluster).node, second, 'succeeded')).outcome, 'taken');
  });
});

test('frequent progress reports are rate limited to one log entry', async () => {
  await withCluster(async (cluster) => {
    const taskId = await createJob(leaderOf(cluster));
    await waitForState(cluster, taskId, 'running');
    const [sent] = sentTo(cluster, taskId);
    assert.ok(sent !== undefined);
    for (let times = 0; times < 50; times += 1)
      assert.equal((await report(leaderOf(cluster).node, sent, 'running')).outcome, 'taken');
    const written = leaderOf(cluster)
      .entries()
      .filter((entry) => entry.includes('"word"'));
    assert.equal(written.length, 1);
  });
});
